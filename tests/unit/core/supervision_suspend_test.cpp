// Suspension by the terminal or by a signal, while COMMAND runs and while waiting for the lock.
#include <doctest/doctest.h>
#include <signal.h>

#include "core/supervision.h"
#include "support/drivers/lease_driver.h"
#include "support/drivers/supervision_driver.h"

namespace redlock::core {
namespace {

using test::LeaseDriver;
using test::only;

constexpr SignalArrived kContinued{.number = SIGCONT};

SupervisionConfig on_terminal() {
  SupervisionConfig c = config();
  c.shares_terminal = true;
  return c;
}

TEST_CASE("when the terminal stops COMMAND, the runner renews and stops with the same signal") {
  for (const int signal : {SIGTSTP, SIGTTIN, SIGTTOU, SIGSTOP}) {
    CAPTURE(signal);
    Driver d = running(on_terminal());
    CHECK(effect_names(d.step(CommandSuspended{signal})) == "renew");
    CHECK(effect_names(d.after(ms(1))).empty());
    const auto effects = d.step(Extended{kValid + ms(500)});
    CHECK(effect_names(effects) == "publish suspend");
    REQUIRE(find<SuspendSelf>(effects));
    CHECK(find<SuspendSelf>(effects)->signal == signal);
    CHECK(effect_names(d.step(Resumed{})) == "renew");
  }
}

TEST_CASE("suspension waits at most 200 ms for the renewal") {
  Driver d = running(on_terminal());
  static_cast<void>(d.step(CommandSuspended{SIGTSTP}));
  CHECK(d.s.wakeup() == kT0 + ms(200));
  CHECK(effect_names(d.after(ms(199))).empty());
  CHECK(effect_names(d.after(ms(1))) == "suspend");
  CHECK(effect_names(d.after(ms(1))).empty());
}

TEST_CASE("stopping a COMMAND that has its own process group does not suspend the runner") {
  Driver d = running();
  CHECK(effect_names(d.step(CommandSuspended{SIGTSTP})).empty());
  CHECK(effect_names(d.step(Extended{kValid + ms(500)})) == "publish");
}

TEST_CASE("a suspension can be cancelled while it waits for the renewal") {
  SUBCASE("continued") {
    Driver d = running(on_terminal());
    static_cast<void>(d.step(CommandSuspended{SIGTSTP}));
    CHECK(effect_names(d.step(CommandContinued{})).empty());
    CHECK(effect_names(d.step(Extended{kValid + ms(500)})) == "publish");
  }
  SUBCASE("stop deadline reached") {
    Driver d = running(on_terminal());
    static_cast<void>(d.step(CommandSuspended{SIGTSTP}));
    static_cast<void>(d.step(StopDeadlineReached{}));
    CHECK(effect_names(d.after(ms(200))).empty());
  }
  SUBCASE("job ended") {
    Driver d = running(on_terminal());
    static_cast<void>(d.step(CommandSuspended{SIGTSTP}));
    static_cast<void>(d.step(CommandEnded{{.signalled = true, .value = SIGKILL}}));
    CHECK(effect_names(d.step(ProcessesEnded{})) == "release");
    CHECK(effect_names(d.after(ms(200))).empty());
    CHECK(d.s.wakeup().is_never());
  }
}

TEST_CASE("CONT triggers a renewal and then continues a stopped COMMAND") {
  Driver d = running();
  static_cast<void>(d.step(CommandSuspended{SIGSTOP}));
  CHECK(effect_names(d.step(kContinued)) == "renew");
  const auto effects = d.step(Extended{kValid + ms(500)});
  CHECK(effect_names(effects) == "publish forward");
  REQUIRE(find<Forward>(effects));
  CHECK(find<Forward>(effects)->signal == SIGCONT);
  CHECK(find<Forward>(effects)->to == Recipient::main);

  Driver not_stopped = running();
  CHECK(effect_names(not_stopped.step(kContinued)) == "renew");
  CHECK(effect_names(not_stopped.step(Extended{kValid + ms(500)})) == "publish");

  Driver lost = running();
  static_cast<void>(lost.step(CommandSuspended{SIGSTOP}));
  static_cast<void>(lost.step(Lost{Loss::gone}));
  CHECK(effect_names(lost.step(kContinued)).empty());
}

TEST_CASE("a CONT from the job or from its terminal is not forwarded") {
  for (const bool from_tree : {false, true}) {
    Driver d = running();
    static_cast<void>(d.step(CommandSuspended{SIGSTOP}));
    static_cast<void>(d.step(
        SignalArrived{.number = SIGCONT, .from_kernel = !from_tree, .from_tree = from_tree}));
    CHECK(effect_names(d.step(Extended{kValid + ms(500)})) == "publish");
  }
}

TEST_CASE("TSTP while waiting suspends the lease, stops the runner, and retries on resume") {
  Driver d;
  CHECK(effect_names(d.step(SignalArrived{.number = SIGTSTP, .from_kernel = true})) ==
        "suspend_lease");
  CHECK(effect_names(d.after(ms(5))).empty());
  const auto effects = d.step(Suspended{});
  CHECK(effect_names(effects) == "suspend");
  CHECK(find<SuspendSelf>(effects)->signal == SIGTSTP);
  CHECK(effect_names(d.step(Resumed{})) == "retry");
}

TEST_CASE("a CONT before the runner stops cancels the suspension") {
  Driver d;
  static_cast<void>(d.step(SignalArrived{.number = SIGTSTP}));
  CHECK(effect_names(d.step(kContinued)).empty());
  CHECK(effect_names(d.step(Suspended{})) == "retry");
}

TEST_CASE("a suspended lease has released its keys and sends no requests") {
  LeaseDriver d(test::lease_config(1, Duration::infinite()));
  d.begin();
  CHECK_FALSE(only<Suspended>(d.step(Suspend{ms(1000)})));
  CHECK(d.pending_count(0) == 2);
  d.grant(0);  // late: the lock was free
  CHECK(d.pending(0)->kind == RequestKind::release);
  CHECK(only<Suspended>(d.reply(0, ReplyCode::granted)));
  CHECK(d.lease.wakeup().is_never());
  d.after(Duration::seconds(100));
  CHECK(d.pending_count(0) == 0);
  d.step(TryAgain{});
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::acquire);
  CHECK(d.pending(0)->attempt == Attempt(2));
}

TEST_CASE("suspension between two attempts completes immediately") {
  LeaseDriver d(test::lease_config(1, Duration::infinite()));
  d.begin();
  d.held(0, Duration::seconds(2));
  REQUIRE(d.lease.state() == Lease::State::backing_off);
  CHECK(only<Suspended>(d.step(Suspend{ms(1000)})));
  CHECK(d.lease.wakeup().is_never());
}

TEST_CASE("an unresponsive server delays suspension only until the timeout") {
  LeaseDriver d(test::lease_config(1, Duration::infinite()));
  d.begin();
  static_cast<void>(d.step(Suspend{ms(1000)}));
  CHECK_FALSE(only<Suspended>(d.after(ms(999))));
  CHECK(only<Suspended>(d.after(ms(1))));
}

TEST_CASE("time spent suspended counts towards --wait") {
  LeaseDriver d(test::lease_config(1, Duration::seconds(10)));
  d.begin();
  d.held(0, Duration::seconds(2));
  REQUIRE(only<Suspended>(d.step(Suspend{ms(1000)})));
  d.now = d.now + Duration::seconds(11);
  const auto gave_up = only<GaveUp>(d.step(TryAgain{}));
  REQUIRE(gave_up);
  // The holder's lease may have ended long ago.
  CHECK(gave_up->why == Refusal::unavailable);
}

TEST_CASE("a buffered reply still counts if --wait expired while the process was stopped") {
  LeaseDriver d(test::lease_config(1, Duration::seconds(10)));
  d.begin();
  d.after(Duration::seconds(11));
  REQUIRE(d.lease.state() == Lease::State::rolling_back);
  const auto gave_up = only<GaveUp>(d.held(0, Duration::seconds(2)));
  REQUIRE(gave_up);
  CHECK(gave_up->why == Refusal::held);
}

TEST_CASE("RenewNow renews immediately, subject to the minimum interval between rounds") {
  LeaseDriver d(test::lease_config());
  d.begin();
  REQUIRE(only<Granted>(d.grant(0)));
  d.after(ms(500));
  CHECK(d.pending_count(0) == 0);
  d.step(RenewNow{});
  REQUIRE(d.pending(0));
  CHECK(d.pending(0)->kind == RequestKind::renew);
  CHECK(only<Extended>(d.grant(0)));
  d.step(RenewNow{});
  CHECK(d.pending_count(0) == 0);
  d.after(ms(100));
  CHECK(d.pending_count(0) == 1);
}

}  // namespace
}  // namespace redlock::core
