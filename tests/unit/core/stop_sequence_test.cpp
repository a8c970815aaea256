#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

#include "core/stop_sequence.h"
#include "support/drivers/supervision_driver.h"

namespace redlock::core {
namespace {

const Deadlines kLater{.stop = kT0 + Duration::seconds(10), .kill = kT0 + Duration::seconds(12)};

using Effects = StopEffects;
using E = StopEffect;

StopSequence schedule() {
  return StopSequence(ms(500), ms(2000));
}

TEST_CASE("nothing happens before the stop deadline") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, GuardTick{kLater}).empty());
  CHECK(f.wakeup(kLater) == kLater.stop);
  CHECK(f.step(kLater.stop - Duration::nanoseconds(1), GuardTick{kLater}).empty());
}

TEST_CASE("the tree is signalled once at the stop deadline and killed from the kill deadline") {
  StopSequence f = schedule();
  CHECK(f.step(kLater.stop, GuardTick{kLater}) == Effects{E::report_stop_deadline, E::signal_tree});
  CHECK(f.step(kLater.stop + ms(1), GuardTick{kLater}).empty());
  CHECK(f.wakeup(kLater) == kLater.kill);
  CHECK(f.step(kLater.kill, GuardTick{kLater}) == Effects{E::kill_tree});
  TimePoint now = kLater.kill;
  for (int round = 0; round < 100; ++round) {
    now = f.wakeup(kLater);
    CHECK(f.step(now, GuardTick{kLater}) == Effects{E::kill_tree});
  }
  CHECK(f.step(now, TreeStatus{true, true, true}) == Effects{E::finish});
  CHECK(f.wakeup(kLater).is_never());
}

TEST_CASE("the next round of SIGKILL is delayed by the duration of the previous one") {
  StopSequence f = schedule();
  CHECK(f.step(kLater.kill, GuardTick{kLater}) == Effects{E::report_stop_deadline, E::kill_tree});
  CHECK(f.step(kLater.kill + ms(30), TreeStatus{true, false, false}).empty());
  CHECK(f.wakeup(kLater) == kLater.kill + ms(60));
  // A second status report does not add to the delay.
  CHECK(f.step(kLater.kill + ms(50), TreeStatus{true, false, false}).empty());
  CHECK(f.wakeup(kLater) == kLater.kill + ms(60));
}

TEST_CASE("a kill lead time advances SIGKILL and extends the kill timeout") {
  StopSequence f = schedule();
  CHECK(f.step(kLater.stop, GuardTick{kLater}) == Effects{E::report_stop_deadline, E::signal_tree});
  CHECK(f.step(kLater.stop, KillLeadTime{ms(700)}).empty());
  CHECK(f.wakeup(kLater) == kLater.kill - ms(700));
  CHECK(f.step(kLater.kill - ms(700), GuardTick{kLater}) == Effects{E::kill_tree});
  TimePoint now = kLater.kill;
  Effects last;
  while (f.state() == StopSequence::State::killing) {
    now = f.wakeup(kLater);
    last = f.step(now, GuardTick{kLater});
  }
  CHECK(last == Effects{E::report_survivors});
  CHECK(now == kLater.kill - ms(700) + ms(2000) + ms(1400));
}

TEST_CASE("a guard that wakes after the kill deadline kills immediately") {
  StopSequence f = schedule();
  CHECK(f.step(kLater.kill + ms(5), GuardTick{kLater}) ==
        Effects{E::report_stop_deadline, E::kill_tree});
}

TEST_CASE("after the stop deadline, neither a renewal nor COMMAND's exit prevents the kill") {
  StopSequence f = schedule();
  static_cast<void>(f.step(kLater.stop, GuardTick{kLater}));
  const Deadlines renewed{.stop = kLater.stop + Duration::seconds(60),
                          .kill = kLater.kill + Duration::seconds(60)};
  CHECK(f.step(kLater.stop + ms(1), TreeStatus{true, true, false}).empty());
  CHECK(f.wakeup(renewed) == kLater.kill);
  CHECK(f.step(kLater.kill, GuardTick{renewed}) == Effects{E::kill_tree});
}

TEST_CASE("an earlier kill deadline overrides a longer grace period") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, StopTree{.kill = kT0 + Duration::seconds(30)}).empty());
  CHECK(f.wakeup(kLater) == kLater.stop);
  CHECK(f.step(kLater.stop, GuardTick{kLater}) == Effects{E::report_stop_deadline, E::signal_tree});
  CHECK(f.step(kLater.kill, GuardTick{kLater}) == Effects{E::kill_tree});
}

TEST_CASE("a further stop request never postpones the kill") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, StopTree{.kill = kT0 + ms(300)}).empty());
  CHECK(f.step(kT0 + ms(100), StopTree{.kill = kT0 + ms(400)}).empty());
  CHECK(f.step(kT0 + ms(200), RunnerGone{}) == Effects{E::signal_tree});
  CHECK(f.wakeup(kLater) == kT0 + ms(300));
}

TEST_CASE("after a stop request, a non-empty tree is killed when the grace period ends") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, StopTree{.kill = kT0 + ms(300)}).empty());
  CHECK(f.step(kT0 + ms(100), TreeStatus{true, true, false}).empty());
  CHECK(f.step(kT0 + ms(300), GuardTick{kLater}) == Effects{E::kill_tree});
}

TEST_CASE("--max-run signals the tree once, and kills it after the grace period") {
  const TimePoint limit = kT0 + ms(100);
  StopSequence f(ms(500), ms(2000), Leftover::wait, limit);
  CHECK(f.wakeup(kLater) == limit);
  CHECK(f.step(limit - ms(1), GuardTick{kLater}).empty());
  CHECK(f.step(limit, GuardTick{kLater}) == Effects{E::report_max_run, E::signal_tree});
  CHECK(f.step(limit + ms(499), GuardTick{kLater}).empty());
  CHECK(f.step(limit + ms(500), GuardTick{kLater}) == Effects{E::kill_tree});
}

TEST_CASE("--max-run does not apply to a job that is being stopped, or to released leftovers") {
  const std::vector<StopInput> inputs{GuardTick{{.stop = kT0}}, RunnerGone{},
                                      TreeStatus{.main_ended = true}};
  for (const StopInput& input : inputs) {
    CAPTURE(input.index());
    StopSequence f(ms(500), ms(2000), Leftover::release, kT0 + ms(1));
    static_cast<void>(f.step(kT0, input));
    CHECK(f.step(kT0 + ms(1), GuardTick{kLater}).empty());
  }
}

TEST_CASE("with a zero grace period no signal precedes SIGKILL") {
  StopSequence f(Duration(), ms(2000), Leftover::wait, kT0);
  CHECK(f.step(kT0, GuardTick{kLater}) == Effects{E::report_max_run, E::kill_tree});
  StopSequence gone(Duration(), ms(2000));
  CHECK(gone.step(kT0, RunnerGone{}).empty());
  CHECK(gone.step(kT0, GuardTick{kLater}) == Effects{E::kill_tree});
}

TEST_CASE("the grace period after a forwarded signal sends no second signal") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, StopTree{.kill = kT0 + ms(300)}).empty());
  CHECK(f.step(kT0 + ms(300), GuardTick{kLater}) == Effects{E::kill_tree});
}

TEST_CASE("if the runner dies, the tree is signalled and then killed by the earlier deadline") {
  SUBCASE("grace") {
    StopSequence f = schedule();
    CHECK(f.step(kT0, RunnerGone{}) == Effects{E::signal_tree});
    CHECK(f.wakeup(kLater) == kT0 + ms(500));
    CHECK(f.step(kT0 + ms(500), GuardTick{kLater}) == Effects{E::kill_tree});
  }
  SUBCASE("lease") {
    StopSequence f = schedule();
    const Deadlines soon{.stop = kT0 + ms(100), .kill = kT0 + ms(200)};
    CHECK(f.step(kT0, RunnerGone{}) == Effects{E::signal_tree});
    CHECK(f.step(kT0 + ms(100), GuardTick{soon}) ==
          Effects{E::report_stop_deadline, E::signal_tree});
    CHECK(f.step(kT0 + ms(200), GuardTick{soon}) == Effects{E::kill_tree});
  }
}

TEST_CASE("a normal exit waits for the job, but not for processes that left it") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, TreeStatus{false, false, false}).empty());
  CHECK(f.step(kT0, TreeStatus{true, false, false}).empty());
  CHECK(f.step(kT0, TreeStatus{true, true, false}) == Effects{E::finish});
}

TEST_CASE("processes that survive SIGKILL are reported after the kill timeout") {
  StopSequence f = schedule();
  static_cast<void>(f.step(kLater.kill, GuardTick{kLater}));
  const TimePoint limit = kLater.kill + ms(2000);
  CHECK(f.step(limit - ms(1), GuardTick{kLater}) == Effects{E::kill_tree});
  CHECK(f.step(limit, GuardTick{kLater}) == Effects{E::report_survivors});
  CHECK(f.state() == StopSequence::State::watching);
}

/// COMMAND has exited, but another process of the job remains.
constexpr TreeStatus kLeftovers{.main_ended = true};

TEST_CASE("waiting for leftovers is reported once, after one second") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, kLeftovers).empty());
  CHECK(f.step(kT0 + ms(999), kLeftovers).empty());
  CHECK(f.step(kT0 + ms(1000), kLeftovers) == Effects{E::report_leftovers});
  CHECK(f.step(kT0 + ms(1500), kLeftovers).empty());
  CHECK(f.step(kT0 + ms(1600), TreeStatus{true, true, false}) == Effects{E::finish});
}

TEST_CASE("Leftover::kill sends the stop signal, then repeats SIGKILL after the grace period") {
  StopSequence f(ms(500), ms(2000), Leftover::kill);
  CHECK(f.step(kT0, kLeftovers).empty());
  CHECK(f.step(kT0 + ms(10), kLeftovers) == Effects{E::report_leftovers, E::signal_leftovers});
  CHECK(f.wakeup(kLater) == kT0 + ms(510));
  CHECK(f.step(kT0 + ms(509), GuardTick{kLater}).empty());
  CHECK(f.step(kT0 + ms(510), GuardTick{kLater}) == Effects{E::kill_leftovers});
  CHECK(f.step(kT0 + ms(510), kLeftovers).empty());
  CHECK(f.wakeup(kLater) > kT0 + ms(510));
  CHECK(f.step(f.wakeup(kLater), GuardTick{kLater}) == Effects{E::kill_leftovers});
  CHECK(f.spares_daemons());
  // Daemons may keep running.
  CHECK(f.step(kT0 + ms(520), TreeStatus{true, true, false}) == Effects{E::finish});
}

TEST_CASE("EndLeftovers terminates leftovers that are being waited for") {
  StopSequence f = schedule();
  CHECK(f.step(kT0, EndLeftovers{}).empty());  // COMMAND runs
  static_cast<void>(f.step(kT0, kLeftovers));
  CHECK(f.step(kT0 + ms(5), EndLeftovers{}) == Effects{E::signal_leftovers});
  CHECK(f.step(kT0 + ms(6), EndLeftovers{}).empty());
  CHECK(f.state() == StopSequence::State::ending_leftovers);
  CHECK(f.step(kT0 + ms(7), TreeStatus{true, true, false}) == Effects{E::finish});
}

TEST_CASE("leftovers that exit in the grace period are not killed; zero grace skips the signal") {
  StopSequence f(ms(500), ms(2000), Leftover::kill);
  static_cast<void>(f.step(kT0, kLeftovers));
  static_cast<void>(f.step(kT0 + ms(10), kLeftovers));
  CHECK(f.step(kT0 + ms(100), TreeStatus{true, true, true}) == Effects{E::finish});
  StopSequence no_grace(Duration(), ms(2000), Leftover::kill);
  static_cast<void>(no_grace.step(kT0, kLeftovers));
  CHECK(no_grace.step(kT0 + ms(10), kLeftovers) == Effects{E::report_leftovers});
  CHECK(no_grace.step(kT0 + ms(10), GuardTick{kLater}) == Effects{E::kill_leftovers});
}

TEST_CASE("leftovers that survive SIGKILL are reported after the kill timeout") {
  StopSequence f(ms(500), ms(2000), Leftover::kill);
  static_cast<void>(f.step(kT0, kLeftovers));
  static_cast<void>(f.step(kT0 + ms(10), kLeftovers));
  static_cast<void>(f.step(kT0 + ms(510), GuardTick{kLater}));
  CHECK(f.step(kT0 + ms(2509), GuardTick{kLater}) == Effects{E::kill_leftovers});
  CHECK(f.step(kT0 + ms(2510), GuardTick{kLater}) == Effects{E::report_survivors});
}

TEST_CASE("the whole tree is killed if the lease ends while leftovers are being stopped") {
  StopSequence f(ms(500), ms(2000), Leftover::kill);
  static_cast<void>(f.step(kT0, kLeftovers));
  static_cast<void>(f.step(kT0 + ms(10), kLeftovers));
  const Deadlines now{.stop = kT0 + ms(20), .kill = kT0 + ms(120)};
  CHECK(f.step(kT0 + ms(20), GuardTick{now}) == Effects{E::report_stop_deadline, E::signal_tree});
  CHECK(f.step(kT0 + ms(30), TreeStatus{true, true, false}).empty());
  CHECK(f.step(kT0 + ms(120), GuardTick{now}) == Effects{E::kill_tree});
}

TEST_CASE("Leftover::release does not wait for leftovers") {
  StopSequence f(ms(500), ms(2000), Leftover::release);
  CHECK(f.step(kT0, kLeftovers).empty());
  CHECK(f.step(kT0 + ms(10), kLeftovers) == Effects{E::report_leftovers, E::finish});
}

TEST_CASE("Leftover::release waits for the grace period if a signal has stopped the job") {
  StopSequence f(ms(500), ms(2000), Leftover::release);
  CHECK(f.step(kT0 - ms(1), JobStopped{.until = kT0 + ms(1)}).empty());
  CHECK(f.wakeup(kLater) == kLater.stop);
  CHECK(f.step(kT0, kLeftovers).empty());
  CHECK(f.wakeup(kLater) == kT0 + ms(500));
  CHECK(f.step(kT0 + ms(499), kLeftovers).empty());

  CHECK(StopSequence(f).step(kT0 + ms(499), TreeStatus{true, true, true}) == Effects{E::finish});
  CHECK(f.step(kT0 + ms(500), kLeftovers) == Effects{E::report_leftovers, E::finish});
}

TEST_CASE("a job that outlives a HUP is not stopped") {
  StopSequence f(ms(500), ms(2000), Leftover::release);
  CHECK(f.step(kT0 - ms(1), JobStopped{.until = kT0}).empty());
  CHECK(f.is_stopped(kT0 - ms(1)));
  CHECK(f.step(kT0, kLeftovers).empty());
  CHECK(!f.is_stopped(kT0));
  CHECK(f.step(kT0 + ms(10), kLeftovers) == Effects{E::report_leftovers, E::finish});
}

constexpr TreeStatus kOnlyDaemons{.main_ended = true, .leftovers_ended = true};

TEST_CASE("no process is left running before the runner has confirmed COMMAND's exit") {
  for (const TreeStatus& confirmed : {kOnlyDaemons, kLeftovers}) {
    TreeStatus unconfirmed = confirmed;
    unconfirmed.awaits_runner = true;

    StopSequence f(ms(500), ms(2000), Leftover::release);
    CHECK(f.step(kT0, unconfirmed).empty());
    CHECK(f.step(kT0 + ms(100), unconfirmed).empty());
    static_cast<void>(f.step(kT0 + ms(100), confirmed));
    CHECK(f.state() == StopSequence::State::over);
  }
  CHECK(schedule().step(kT0, TreeStatus{true, true, true, true}) == Effects{E::finish});
}

TEST_CASE("Leftover::kill does not wait for the runner, and signals what a late stop adds") {
  StopSequence f(ms(500), ms(2000), Leftover::kill);
  const TreeStatus unconfirmed{.main_ended = true, .awaits_runner = true};
  CHECK(f.step(kT0, unconfirmed).empty());
  CHECK(f.step(kT0 + ms(10), unconfirmed) == Effects{E::report_leftovers, E::signal_leftovers});
  CHECK(f.step(kT0 + ms(20), JobStopped{}) == Effects{E::signal_leftovers});
}

TEST_CASE("survivors of SIGKILL are watched, unless they are daemons or the runner has died") {
  const auto state_after = [](const TreeStatus& status, bool has_runner) {
    StopSequence f(ms(500), ms(2000), Leftover::wait, kT0 + ms(100));
    static_cast<void>(f.step(kT0 + ms(100), GuardTick{kLater}));
    CHECK(f.step(kT0 + ms(600), GuardTick{kLater}) == Effects{E::kill_tree});
    CHECK(f.step(kT0 + ms(600), status).empty());
    if (!has_runner) CHECK(f.step(kT0 + ms(600), RunnerGone{}).empty());
    CHECK(f.step(kT0 + ms(2600), GuardTick{kLater}) == Effects{E::report_survivors});
    return f.state();
  };
  CHECK(state_after(TreeStatus{}, true) == StopSequence::State::watching);
  CHECK(state_after(kLeftovers, true) == StopSequence::State::watching);
  CHECK(state_after(kOnlyDaemons, true) == StopSequence::State::over);
  CHECK(state_after(TreeStatus{}, false) == StopSequence::State::over);
}

TEST_CASE("the stop schedule follows its transition table for every state and input") {
  const auto prepared = [](StopSequence::State state) {
    StopSequence f(ms(500), ms(2000), Leftover::kill);
    switch (state) {
      case StopSequence::State::guarding:
        break;
      case StopSequence::State::ending_leftovers:
        static_cast<void>(f.step(kT0 - ms(10), kLeftovers));
        static_cast<void>(f.step(kT0, kLeftovers));
        break;
      case StopSequence::State::stopping:
        static_cast<void>(f.step(kT0, StopTree{.kill = kT0 + Duration::seconds(5)}));
        break;
      case StopSequence::State::killing:
        static_cast<void>(f.step(kT0, GuardTick{{.stop = kT0, .kill = kT0}}));
        break;
      case StopSequence::State::watching:
        static_cast<void>(f.step(kT0 - ms(2000), GuardTick{{.stop = kT0, .kill = kT0 - ms(2000)}}));
        static_cast<void>(f.step(kT0, GuardTick{kLater}));
        break;
      case StopSequence::State::over:
        static_cast<void>(f.step(kT0, TreeStatus{true, true, true}));
        break;
    }
    REQUIRE(f.state() == state);
    return f;
  };
  const std::vector<StopInput> inputs = {GuardTick{kLater},
                                         GuardTick{{.stop = kT0, .kill = kT0 + ms(1)}},
                                         GuardTick{{.stop = kT0, .kill = kT0}},
                                         StopTree{.kill = kT0 + ms(10)},
                                         RunnerGone{},
                                         TreeStatus{false, false, false},
                                         TreeStatus{true, false, false},
                                         TreeStatus{true, true, false},
                                         TreeStatus{true, true, true}};
  using S = StopSequence::State;
  // The next state for each input. Rows: guarding, ending_leftovers, stopping, killing, watching,
  // over.
  const std::vector<std::vector<S>> after = {
      {S::guarding, S::stopping, S::killing, S::stopping, S::stopping, S::guarding, S::guarding,
       S::over, S::over},
      {S::ending_leftovers, S::stopping, S::killing, S::stopping, S::stopping, S::ending_leftovers,
       S::ending_leftovers, S::over, S::over},
      {S::stopping, S::stopping, S::killing, S::stopping, S::stopping, S::stopping, S::stopping,
       S::stopping, S::over},
      {S::killing, S::killing, S::killing, S::killing, S::killing, S::killing, S::killing,
       S::killing, S::over},
      {S::watching, S::watching, S::watching, S::watching, S::over, S::watching, S::watching,
       S::over, S::over},
      {S::over, S::over, S::over, S::over, S::over, S::over, S::over, S::over, S::over}};
  const std::vector<S> states = {S::guarding, S::ending_leftovers, S::stopping,
                                 S::killing,  S::watching,         S::over};
  for (std::size_t s = 0; s < states.size(); ++s) {
    for (std::size_t i = 0; i < inputs.size(); ++i) {
      CAPTURE(s);
      CAPTURE(i);
      StopSequence f = prepared(states[s]);
      const Effects effects = f.step(kT0, inputs[i]);
      CHECK(f.state() == after[s][i]);
      if (states[s] == S::over || f.state() == S::watching) CHECK(effects.empty());
      const bool finished = std::count(effects.begin(), effects.end(), E::finish) > 0;
      CHECK(finished == (states[s] != S::over && f.state() == S::over));
    }
  }
}

}  // namespace
}  // namespace redlock::core
