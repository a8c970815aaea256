// What a run leaves to the others: a lock that stays taken, or none where there was none.
#include <doctest/doctest.h>

#include <csignal>

#include "support/supervision_driver.h"

TEST_SUITE_BEGIN("core.keep");

namespace redlock::core {
namespace {

SupervisionConfig keeping(Duration min_hold, Duration once_per) {
  SupervisionConfig c = config();
  c.min_hold = min_hold;
  c.once_per = once_per;
  return c;
}

/// Until when the lock stays taken after a COMMAND of 2 s that ended so, counted from the grant.
Duration kept(const SupervisionConfig& c, const CommandStatus& status) {
  Driver d = running(c);
  d.now = d.now + ms(2'000);
  static_cast<void>(d.step(CommandEnded{status}));
  const auto effects = d.step(JobOver{});
  REQUIRE(find<GiveBack>(effects) != nullptr);
  const TimePoint until = find<GiveBack>(effects)->keep_until;
  return until <= d.now ? Duration() : until - kT0;
}

TEST_CASE(
    "the least time counts from the grant, however COMMAND ended; the period for a success only") {
  const SupervisionConfig least = keeping(ms(10'000), {});
  const SupervisionConfig period = keeping({}, ms(60'000));
  const SupervisionConfig both = keeping(ms(10'000), ms(60'000));
  const CommandStatus good{};
  const CommandStatus bad{.value = 1};
  const CommandStatus killed{.signalled = true, .value = 0};
  CHECK(kept(least, good) == ms(10'000));
  CHECK(kept(least, bad) == ms(10'000));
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
    return find<GiveBack>(d.step(JobOver{}))->limit;
  };
  const SupervisionConfig period = keeping({}, ms(60'000));
  CHECK(limit(period, false) == ms(10'000));
  CHECK(limit(config(), false) == ms(2'000));
  CHECK(limit(config(), false, ms(25'000)) == ms(25'000));
  CHECK(limit(period, true, ms(25'000)) == ms(1'000));
}

TEST_CASE("a COMMAND that never ran keeps nothing taken") {
  Driver d(keeping(ms(10'000), ms(60'000)));
  static_cast<void>(d.step(granted()));
  CHECK(find<GiveBack>(d.step(ExecFailed{2}))->keep_until == TimePoint::past());
}

SupervisionConfig unlocked() {
  SupervisionConfig c = config();
  c.runs_unlocked = true;
  return c;
}

TEST_CASE("without servers COMMAND runs if it may, has no deadlines, and gives nothing back") {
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
    const auto end = d.step(JobOver{});
    REQUIRE(find<Finish>(end) != nullptr);
    CHECK(find<Finish>(end)->verdict.ending == Ending::command_exited);
    CHECK(find<Finish>(end)->verdict.value == 3);
    CHECK(find<GiveBack>(end) == nullptr);
  }
}

TEST_CASE("a lock that is held, and a list that is wrong, are no reason to run without one") {
  for (const Refusal why : {Refusal::held, Refusal::contended, Refusal::misconfigured}) {
    Driver d(unlocked());
    const auto effects = d.step(GaveUp{why});
    CHECK(find<Spawn>(effects) == nullptr);
    CHECK(find<Finish>(effects) != nullptr);
  }
}

TEST_CASE("a release after a stop signal is not retried until the lease ends") {
  Driver d = running();
  static_cast<void>(d.step(SignalArrived{.number = SIGTERM}));
  static_cast<void>(d.step(CommandEnded{{.signalled = true, .value = SIGTERM}}));
  CHECK(find<GiveBack>(d.step(JobOver{}))->limit == ms(2'000));
}

}  // namespace
}  // namespace redlock::core

TEST_SUITE_END();
