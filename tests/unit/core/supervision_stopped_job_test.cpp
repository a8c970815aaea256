// The result of a job that a signal has stopped, and the wait for the work that it leaves.
#include <doctest/doctest.h>

#include <csignal>
#include <vector>

#include "support/supervision_driver.h"

namespace redlock::core::stopped_job {
namespace {

using Inputs = std::vector<SupervisionInput>;

const SignalArrived kTerm{.number = SIGTERM};
const SignalArrived kHangup{.number = SIGHUP};
const CommandEnded kExit0;
const ProcessesEnded kStepsRemain{.has_steps = true};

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
      CHECK(release.keep_until <= d.now);
    }
  }
}

TEST_CASE("other signals, and those of the job itself, do not fail an attempt") {
  for (const SignalArrived& signal :
       {kHangup, {.number = SIGUSR1}, {.number = SIGTERM, .from_tree = true}})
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

TEST_CASE("steps are awaited only if a recent signal from outside has ended COMMAND") {
  const auto is_awaited = [](const Inputs& signals, Duration delay, CommandStatus status) {
    Driver d = running();
    static_cast<void>(feed(d, signals));
    d.now = d.now + delay;
    static_cast<void>(feed(d, {CommandEnded{status}, kStepsRemain}));
    return d.s.state() == State::watching;
  };
  const CommandStatus terminated{.signalled = true, .value = SIGTERM};

  CHECK(is_awaited({kTerm}, ms(0), terminated));
  CHECK(is_awaited({kHangup}, ms(9'999), {.value = 1}));
  CHECK(!is_awaited({kHangup}, ms(10'000), {.value = 1}));
  CHECK(!is_awaited({}, ms(0), {}));
  CHECK(!is_awaited({SignalArrived{.number = SIGTERM, .from_tree = true}}, ms(0), terminated));
  for (const int crash : {SIGKILL, SIGSEGV})
    CHECK(!is_awaited({kHangup}, ms(0), {.signalled = true, .value = crash}));
}

TEST_CASE("a TERM during the wait for leftover processes also cancels the wait for steps") {
  Driver d = running();
  CHECK(effect_names(feed(d, {kHangup, kExit0, kTerm, kStepsRemain})) == "release");
}

TEST_CASE("the wait for steps sends no signal, whatever ends it") {
  const std::pair<SupervisionInput, Ending> rows[] = {{kTerm, Ending::command_killed},
                                                      {Lost{Loss::gone}, Ending::lost},
                                                      {Lost{Loss::expired}, Ending::lost},
                                                      {GuardDied{}, Ending::lost}};
  for (const auto& [input, ending] : rows) {
    Driver d = in_state(State::watching);
    CHECK(feed(d, {kHangup}).empty());
    CHECK(feed(d, {SignalArrived{.number = SIGUSR1}}).empty());

    const SupervisionEffects effects = d.step(input);
    CHECK(effect_names(effects) == "remains release");
    CHECK(release_in(effects).end.value().verdict.ending == ending);
  }
}

TEST_CASE("--max-run ends the wait for steps") {
  SupervisionConfig c = config();
  c.max_run = ms(1000);
  Driver d = running(c);
  CHECK(effect_names(feed(d, {kHangup, kExit0, kStepsRemain})) == "remains");
  CHECK(d.s.wakeup() == kT0 + ms(1000));
  CHECK(release_in(d.after(ms(1000))).end.value().verdict.ending == Ending::max_run);
}

TEST_CASE("after --max-run, the lease is kept for survivors, and released once they have exited") {
  Driver d = running();
  CHECK(effect_names(feed(d, {MaxRunReached{}, Unkillable{.is_watched = true}})) == "remains");

  // The guard is not overdue, although SIGKILL was due long ago.
  static_cast<void>(d.step(Extended{kT0 + Duration::seconds(3600)}));
  CHECK(d.after(Duration::seconds(60)).empty());
  CHECK(d.after(Duration::seconds(60)).empty());

  const Release release = release_in(feed(d, {kExit0, ProcessesEnded{}}));
  CHECK(release.end.value().verdict.ending == Ending::survivors);
  CHECK(release.keep_until <= d.now);
}

TEST_CASE("in all other cases, the lock of survivors is left to expire") {
  const Unkillable watched{.is_watched = true};
  for (const Inputs& inputs : {Inputs{watched},
                               {MaxRunReached{}, Unkillable{}},
                               {kTerm, MaxRunReached{}, watched},
                               {MaxRunReached{}, StopDeadlineReached{}, watched},
                               {MaxRunReached{}, watched, kTerm},
                               {MaxRunReached{}, watched, Lost{Loss::gone}}}) {
    Driver d = running();
    const Release release = release_in(feed(d, inputs));
    CHECK(release.end.value().verdict.ending == Ending::survivors);
    CHECK(release.keep_until.is_never());
  }
}

}  // namespace
}  // namespace redlock::core::stopped_job
