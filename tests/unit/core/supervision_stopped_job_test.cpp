// The result of a job that a signal has stopped, its leftover processes, and its survivors.
#include <doctest/doctest.h>

#include <csignal>
#include <utility>
#include <vector>

#include "support/drivers/supervision_driver.h"

namespace redlock::core::stopped_job {
namespace {

using Inputs = std::vector<SupervisionInput>;

const SignalArrived kTerm{.number = SIGTERM};
const SignalArrived kHup{.number = SIGHUP};
const SignalArrived kHangup{.number = SIGHUP, .has_terminal = true};
const SignalArrived kCaughtHangup{.number = SIGHUP, .has_terminal = true, .is_caught = true};
const CommandEnded kExit0;
const Survivors kWatched{.is_watched = true};

/// Returns the effects of the last input.
SupervisionEffects feed(Driver& d, const Inputs& inputs) {
  SupervisionEffects effects;
  for (const SupervisionInput& input : inputs) effects = d.step(input);
  return effects;
}

Release release_in(const SupervisionEffects& effects) {
  const Release* const release = find<Release>(effects);
  REQUIRE(release != nullptr);
  return *release;
}

Driver attempt() {
  SupervisionConfig c = config();
  c.fails_if_stopped = true;
  c.once_per = Duration::seconds(3600);
  return running(c);
}

Verdict result_of_attempt(const Inputs& inputs) {
  Driver d = attempt();
  static_cast<void>(feed(d, inputs));
  return release_in(d.step(ProcessesEnded{})).end.value().verdict;
}

TEST_CASE("status 0 after TERM, INT or QUIT counts as that signal, and starts no cooldown") {
  for (const int number : {SIGTERM, SIGINT, SIGQUIT}) {
    const SignalArrived sent{.number = number};
    const SignalArrived typed{.number = number, .from_kernel = true, .delivered_to_command = true};
    for (const Inputs& inputs : {Inputs{sent, kExit0}, {typed, kExit0}, {kExit0, sent}}) {
      Driver d = attempt();
      static_cast<void>(feed(d, inputs));
      const Release release = release_in(d.step(ProcessesEnded{}));
      CHECK(release.end.value().verdict.ending == Ending::command_killed);
      CHECK(release.end.value().verdict.value == number);
      CHECK(release.end.value().verdict.is_stopped_attempt);
      CHECK(release.keep_until <= d.now);
    }
  }
}

TEST_CASE("other signals, and those of the job itself, do not fail an attempt") {
  for (const SignalArrived& signal :
       {kHup, {.number = SIGUSR1}, {.number = SIGTERM, .from_tree = true}})
    CHECK(result_of_attempt({signal, kExit0}).is_success());
}

TEST_CASE("a stopped attempt keeps any other status, and a plain run keeps 0") {
  const Verdict failure = result_of_attempt({kTerm, CommandEnded{{.value = 3}}});
  CHECK(failure.ending == Ending::command_exited);
  CHECK(failure.value == 3);

  Driver d = running();
  CHECK(release_in(feed(d, {kTerm, kExit0, ProcessesEnded{}})).end.value().verdict.is_success());
}

TEST_CASE("a signal that is read after the end is a stop only if it was pending before") {
  for (const bool was_pending : {false, true}) {
    Driver d = attempt();
    d.now = kT0 + ms(20);
    const ProcessesEnded ended{.at = kT0 + ms(10), .had_pending_signal = was_pending};
    const Verdict verdict = release_in(feed(d, {kTerm, kExit0, ended})).end.value().verdict;
    CHECK(verdict.is_success() == !was_pending);
    CHECK(is_routine(verdict) == !was_pending);
  }
}

TEST_CASE("a hangup fails an attempt if COMMAND catches it, or the job ends within 10s") {
  const auto fails = [](const Inputs& first, Duration delay, const Inputs& then) {
    SupervisionConfig c = config();
    c.fails_if_stopped = true;
    Driver d = running(c);
    static_cast<void>(d.step(Extended{kT0 + Duration::seconds(3600)}));
    static_cast<void>(feed(d, first));
    d.now = d.now + delay;
    const Verdict verdict = release_in(feed(d, then)).end.value().verdict;
    CHECK(verdict.value == (verdict.is_stopped_attempt ? SIGHUP : 0));
    return verdict.is_stopped_attempt;
  };
  const ProcessesEnded end;

  CHECK(fails({kHangup}, ms(9'999), {kExit0, end}));
  CHECK(!fails({kHangup}, ms(10'000), {kExit0, end}));
  CHECK(fails({SignalArrived{.number = SIGHUP, .from_kernel = true}}, ms(0), {kExit0, end}));
  CHECK(fails({kCaughtHangup, kHangup}, ms(60'000), {kExit0, end}));
  CHECK(!fails({SignalArrived{.number = SIGHUP, .is_caught = true}}, ms(0), {kExit0, end}));
  CHECK(fails({kHup, kHangup}, ms(0), {kExit0, end}));
  CHECK(fails({kHangup, kExit0, kHangup}, ms(60'000), {kHup, end}));
  CHECK(fails({kExit0, kHangup}, ms(9'999), {end}));
  CHECK(!fails({kExit0, kHangup}, ms(10'000), {end}));

  // A delayed runner uses the guard's times, also if further signals have followed the end.
  const Inputs earlier{CommandEnded{{}, kT0 + ms(1)}, ProcessesEnded{.at = kT0 + ms(2)}};
  CHECK(fails({kHangup}, ms(60'000), earlier));
  CHECK(fails({kHangup}, ms(5), {kHangup, earlier[0], earlier[1]}));
  CHECK(fails({kHangup}, ms(5), {kTerm, earlier[0], earlier[1]}));
  CHECK(!fails({}, ms(5), {kHangup, earlier[0], earlier[1]}));
}

TEST_CASE("the guard learns of a stop before the signal is forwarded") {
  const std::pair<SignalArrived, TimePoint> rows[] = {{kTerm, TimePoint::never()},
                                                      {kHup, kT0 + ms(10'000)}};
  for (const auto& [signal, until] : rows) {
    for (const Inputs& inputs : {Inputs{signal}, {kExit0, signal}}) {
      Driver d = running();
      const SupervisionEffects effects = feed(d, inputs);
      REQUIRE(effect_names(effects) == "record forward");
      CHECK(find<JobStopped>(effects)->until == until);
    }
  }
}

TEST_CASE("only a further TERM, INT or QUIT goes to leftover processes in other sessions") {
  const std::pair<Inputs, Recipient> rows[] = {{{kExit0, kTerm}, Recipient::session},
                                               {{kTerm, kTerm}, Recipient::session},
                                               {{kTerm, kExit0, kTerm}, Recipient::leftovers},
                                               {{kHup, kExit0, kTerm}, Recipient::leftovers},
                                               {{kHup, kExit0, kHup}, Recipient::session}};
  for (const auto& [inputs, recipient] : rows) {
    Driver d = running();
    const SupervisionEffects effects = feed(d, inputs);
    REQUIRE(find<Forward>(effects) != nullptr);
    CHECK(find<Forward>(effects)->to == recipient);
  }
}

TEST_CASE("with --leftover release, the processes of a stopped job get no further signal") {
  SupervisionConfig c = config();
  c.leftover = Leftover::release;
  c.shares_terminal = true;
  const SignalArrived typed{.number = SIGINT, .from_kernel = true, .delivered_to_command = true};
  for (const SignalArrived& signal : {kTerm, kHangup, typed}) {
    Driver d = running(c);
    CHECK(effect_names(feed(d, {signal, kExit0, signal})).empty());
  }
}

TEST_CASE("after --max-run, the run stores its result and the keeper holds the lock") {
  Driver d = running();
  d.now = kT0 + ms(700);
  CHECK(effect_names(feed(d, {kTerm, MaxRunReached{}, kWatched})) == "keeper");

  Driver keeper = d;
  d.now = d.now + ms(5);
  const Release first = release_in(d.step(KeeperStarted{}));
  CHECK(first.end.value().verdict.ending == Ending::survivors);
  CHECK(first.keep_until.is_never());

  // The guard is not overdue, although SIGKILL was due long ago.
  static_cast<void>(keeper.step(Extended{kT0 + Duration::seconds(3600)}));
  CHECK(keeper.after(Duration::seconds(60)).empty());
  CHECK(keeper.after(Duration::seconds(60)).empty());
  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGTSTP, SIGUSR1})
    CHECK(keeper.step(SignalArrived{.number = number}).empty());

  const Release last = release_in(feed(keeper, {kExit0, ProcessesEnded{}}));
  CHECK(last.end.value().verdict.ending == Ending::survivors);
  CHECK(last.end.value().took == first.end.value().took);
  CHECK(last.keep_until <= keeper.now);
}

TEST_CASE("in all other cases, the lock of survivors is left to expire, and nothing is signalled") {
  for (const Inputs& inputs : {Inputs{kWatched},
                               {MaxRunReached{}, Survivors{}},
                               {MaxRunReached{}, StopDeadlineReached{}, kWatched},
                               {MaxRunReached{}, kWatched, GuardDied{}},
                               {MaxRunReached{}, kWatched, Lost{Loss::gone}}}) {
    Driver d = running();
    const SupervisionEffects effects = feed(d, inputs);
    CHECK(effect_names(effects) == "leave release");
    CHECK(release_in(effects).end.value().verdict.ending == Ending::survivors);
    CHECK(release_in(effects).keep_until.is_never());
  }
}

}  // namespace
}  // namespace redlock::core::stopped_job
