// Keeping the lock after a run (--min-hold, --once-per), and running without a lock.
#include <doctest/doctest.h>

#include <csignal>

#include "support/drivers/supervision_driver.h"

namespace redlock::core {
namespace {

SupervisionConfig keeping(Duration min_hold, Duration once_per) {
  SupervisionConfig c = config();
  c.min_hold = min_hold;
  c.once_per = once_per;
  return c;
}

/// How long after the grant the lock stays taken if COMMAND ends with `status` after 2 s.
Duration kept(const SupervisionConfig& c, const CommandStatus& status) {
  Driver d = running(c);
  d.now = d.now + ms(2'000);
  static_cast<void>(d.step(CommandEnded{status}));
  const auto effects = d.step(ProcessesEnded{});
  REQUIRE(find<Release>(effects) != nullptr);
  const TimePoint until = find<Release>(effects)->keep_until;
  return until <= d.now ? Duration() : until - kT0;
}

TEST_CASE("--min-hold applies to every result and --once-per only to success, from the grant") {
  const SupervisionConfig hold_only = keeping(ms(10'000), {});
  const SupervisionConfig period = keeping({}, ms(60'000));
  const SupervisionConfig both = keeping(ms(10'000), ms(60'000));
  const CommandStatus good{};
  const CommandStatus bad{.value = 1};
  const CommandStatus killed{.signalled = true, .value = 0};
  CHECK(kept(hold_only, good) == ms(10'000));
  CHECK(kept(hold_only, bad) == ms(10'000));
  CHECK(kept(period, good) == ms(54'000));
  CHECK(kept(period, bad) == Duration());
  CHECK(kept(period, killed) == Duration());
  CHECK(kept(both, good) == ms(54'000));
  CHECK(kept(both, bad) == ms(10'000));
  CHECK(kept(config(), good) == Duration());
}

TEST_CASE("a release is retried until the lease ends, and for a kept lock at least 10 s") {
  const auto limit = [](const SupervisionConfig& c, bool lost, Duration left = ms(1'500)) {
    Driver d = running(c);
    static_cast<void>(d.step(Extended{d.now + left}));
    if (lost) static_cast<void>(d.step(Lost{Loss::gone}));
    static_cast<void>(d.step(CommandEnded{{.value = 0}}));
    return find<Release>(d.step(ProcessesEnded{}))->limit;
  };
  const SupervisionConfig period = keeping({}, ms(60'000));
  CHECK(limit(period, false) == ms(10'000));
  CHECK(limit(config(), false) == ms(2'000));
  CHECK(limit(config(), false, ms(25'000)) == ms(25'000));
  CHECK(limit(period, true, ms(25'000)) == ms(1'000));
}

TEST_CASE("the lock is not kept if COMMAND never ran") {
  Driver d(keeping(ms(10'000), ms(60'000)));
  static_cast<void>(d.step(granted()));
  CHECK(find<Release>(d.step(ExecFailed{2}))->keep_until == TimePoint::past());
}

SupervisionConfig unlocked() {
  SupervisionConfig c = config();
  c.runs_unlocked = true;
  return c;
}

TEST_CASE("an unlocked run has no deadlines and sends no release") {
  for (const Refusal why : {Refusal::unavailable, Refusal::denied}) {
    Driver d(unlocked());
    const auto effects = d.step(GaveUp{why});
    const Spawn* const spawn = find<Spawn>(effects);
    REQUIRE(spawn != nullptr);
    CHECK(spawn->attempt == Attempt());
    CHECK(spawn->deadlines == Deadlines());
    static_cast<void>(d.step(Started{}));
    CHECK(d.s.wakeup().is_never());
    static_cast<void>(d.step(CommandEnded{{.value = 3}}));
    const auto end = d.step(ProcessesEnded{});
    REQUIRE(find<Finish>(end) != nullptr);
    CHECK(find<Finish>(end)->verdict.ending == Ending::command_exited);
    CHECK(find<Finish>(end)->verdict.value == 3);
    CHECK(find<Release>(end) == nullptr);
  }
}

TEST_CASE("a held lock or an invalid server list never causes an unlocked run") {
  for (const Refusal why : {Refusal::held, Refusal::contended, Refusal::misconfigured}) {
    Driver d(unlocked());
    const auto effects = d.step(GaveUp{why});
    CHECK(find<Spawn>(effects) == nullptr);
    CHECK(find<Finish>(effects) != nullptr);
  }
}

TEST_CASE("a late run does not start without the lock, even if only the guard finds it late") {
  Driver late(unlocked());
  CHECK(effect_names(late.step(GaveUp{.why = Refusal::unavailable, .late = true})) == "finish");

  Driver declined(unlocked());
  CHECK(effect_names(declined.step(GaveUp{Refusal::denied})) == "spawn");
  const auto effects = declined.step(StartDeclined{});
  REQUIRE(effect_names(effects) == "finish");
  CHECK(find<Finish>(effects)->verdict.ending == Ending::denied);
}

TEST_CASE("a release after a stop signal is not retried until the lease ends") {
  Driver d = running();
  static_cast<void>(d.step(SignalArrived{.number = SIGTERM}));
  static_cast<void>(d.step(CommandEnded{{.signalled = true, .value = SIGTERM}}));
  CHECK(find<Release>(d.step(ProcessesEnded{}))->limit == ms(2'000));
}

}  // namespace
}  // namespace redlock::core
