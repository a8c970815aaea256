#include "run/service_manager.h"

#include <doctest/doctest.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/base/text.h"
#include "support/drivers/lease_driver.h"
#include "support/system/notify_stub.h"

namespace redlock::test {
namespace {

using config::Config;
using config::Notify;
using run::ServiceManager;

std::map<std::string, std::string> environment;

const char* get_env(const char* name) {
  const auto found = environment.find(name);
  return found == environment.end() ? nullptr : found->second.c_str();
}

/// A ServiceManager with a stub socket and a simulated clock.
struct NotifyFixture {
  explicit NotifyFixture(const Config& options, const std::map<std::string, std::string>& more = {})
      : run({.lease = lease_config(1), .supervision = {}}, draw) {
    environment = more;
    environment["NOTIFY_SOCKET"] = stub.address();
    manager = std::make_unique<ServiceManager>(options, run, get_env);
  }

  void input(const core::RunInput& what) { manager->on_input(what, now); }
  void effect(const core::RunEffect& what) { manager->on_effect(what, now); }
  /// Advances the clock to `end` like the event loop; returns the number of wakeups.
  std::size_t wake_until(TimePoint end) {
    std::size_t wakes = 0;
    for (; manager->wakeup() <= end; ++wakes) {
      now = std::max(now, manager->wakeup());
      manager->tick(now);
    }
    now = end;
    return wakes;
  }
  /// The notifications since the last call.
  std::string sent() {
    std::string all;
    for (; read < stub.notifications().size(); ++read) all += stub.notifications()[read].text + "|";
    return all;
  }

  NotifyStub stub;
  core::Random draw = [] { return std::uint64_t{0}; };
  core::Run run;
  std::unique_ptr<ServiceManager> manager;
  TimePoint now = kStart;
  std::size_t read = 0;
};

Config options(Duration wait = Duration()) {
  Config options;
  options.lock.name = LockName("night\nly");
  options.lock.timing = lease_config(1).timing;
  options.lock.limits.lock = test::waiting(wait);
  return options;
}

TEST_CASE("a waiter reports its status immediately and extends the timeout periodically") {
  NotifyFixture fixture(options(Duration::infinite()));
  fixture.input(core::Begin{});
  CHECK(fixture.wake_until(fixture.now) == 1);
  const std::string first = fixture.sent();
  CHECK(contains(first, "STATUS=waiting for the lock "));
  CHECK(contains(first, "EXTEND_TIMEOUT_USEC=20000000"));
  CHECK(!contains(first, "READY"));
  CHECK(fixture.wake_until(fixture.now + Duration::seconds(9)) == 0);
  CHECK(fixture.wake_until(fixture.now + Duration::seconds(21)) == 3);
  fixture.sent();
  fixture.input(core::Started{});
  CHECK(contains(fixture.sent(), "READY=1\nSTATUS="));
  CHECK(fixture.manager->wakeup().is_never());
}

TEST_CASE("a run that gives up without waiting sends no timeout extension and no READY") {
  NotifyFixture fixture(options());
  fixture.input(core::Begin{});
  CHECK(fixture.manager->wakeup().is_never());
  fixture.effect(core::GaveUp{core::Refusal::held});
  const std::string sent = fixture.sent();
  CHECK(contains(sent, "STATUS="));
  CHECK(!contains(sent, "READY"));
  CHECK(!contains(sent, "STOPPING"));
}

TEST_CASE("a subprocess or a reload of a service notifies only with an explicit --notify") {
  for (const char* const variable : {"SYSTEMD_EXEC_PID", "MAINPID"}) {
    for (const bool main : {true, false}) {
      for (const bool given : {true, false}) {
        Config settings = options();
        settings.tree.notify_given = given;
        NotifyFixture fixture(settings, {{variable, main ? std::to_string(::getpid()) : "1"}});
        fixture.input(core::Begin{});
        fixture.input(core::Started{});
        CHECK(contains(fixture.sent(), "READY=1") == (main || given));
      }
    }
  }
}

TEST_CASE("a newline in the lock name cannot inject a notification") {
  NotifyFixture fixture(options());
  fixture.input(core::Begin{});
  fixture.input(core::Started{});
  const std::string sent = fixture.sent();
  CHECK(std::count(sent.begin(), sent.end(), '\n') == 1);
}

TEST_CASE("STOPPING is sent once with a timeout extension, but not for a forwarded signal") {
  const std::vector<core::RunInput> inputs{core::StopDeadlineReached{}, core::GuardDied{},
                                           core::MaxRunReached{}};
  for (std::size_t i = 0; i <= inputs.size(); ++i) {
    CAPTURE(i);
    NotifyFixture fixture(options());
    fixture.input(core::Begin{});
    fixture.input(core::Started{});
    fixture.effect(core::Forward{.signal = SIGTERM, .to = core::Recipient::session});
    fixture.effect(core::StopTree{.kill = fixture.now});
    CHECK(!contains(fixture.sent(), "STOPPING"));
    if (i < inputs.size()) fixture.input(inputs[i]);
    if (i == inputs.size()) fixture.effect(core::Lost{core::Loss::gone});
    const std::string sent = fixture.sent();
    CHECK(contains(sent, "STOPPING=1\n"));
    CHECK(contains(sent, "EXTEND_TIMEOUT_USEC="));

    // COMMAND's exit neither replaces the reason in the status nor ends the extensions.
    fixture.input(core::CommandEnded{});
    fixture.wake_until(fixture.now + Duration::seconds(25));
    CHECK(fixture.sent() == "EXTEND_TIMEOUT_USEC=20000000|EXTEND_TIMEOUT_USEC=20000000|");
  }
}

TEST_CASE("COMMAND's exit extends the timeout only once, and does not send STOPPING") {
  Config settings = options(Duration::infinite());
  std::string microseconds;
  SUBCASE("by 20 seconds") {
    microseconds = "20000000";
  }
  SUBCASE("by enough for a long --kill-after") {
    settings.lock.timing.kill_after = Duration::seconds(60);
    settings.lock.timing.kill_margin = Duration::seconds(2);
    microseconds = "72000000";
  }
  NotifyFixture fixture(settings);
  fixture.input(core::Begin{});
  fixture.input(core::Started{});
  fixture.sent();

  fixture.input(core::CommandEnded{});
  fixture.wake_until(fixture.now + Duration::milliseconds(999));
  CHECK(fixture.sent() == "");
  fixture.wake_until(fixture.now + Duration::milliseconds(1));
  CHECK(fixture.sent() == "STATUS=COMMAND has ended\nEXTEND_TIMEOUT_USEC=" + microseconds + "|");
  fixture.wake_until(fixture.now + Duration::seconds(3600));
  CHECK(fixture.sent() == "");

  // --max-run also applies to leftover processes.
  fixture.input(core::MaxRunReached{});
  CHECK(contains(fixture.sent(), "STOPPING=1\n"));
}

TEST_CASE("watchdog notifications are sent in time and share existing wakeups") {
  const std::string self = std::to_string(::getpid());
  for (const std::string& pid : {std::string(), self}) {
    std::map<std::string, std::string> set{{"WATCHDOG_USEC", "30000000"}};
    if (!pid.empty()) set["WATCHDOG_PID"] = pid;
    NotifyFixture fixture(options(), set);
    fixture.input(core::Begin{});
    fixture.input(core::Started{});
    fixture.sent();
    // Without other events, it wakes up twice per watchdog timeout.
    CHECK(fixture.wake_until(fixture.now + Duration::seconds(150)) == 10);
    fixture.sent();
    // With a renewal every ten seconds, it needs no wakeups of its own.
    for (int i = 0; i < 12; ++i) {
      CHECK(fixture.wake_until(fixture.now + Duration::seconds(10)) == 0);
      fixture.manager->tick(fixture.now);
      CHECK(fixture.sent() == "WATCHDOG=1|");
    }
  }
}

TEST_CASE("a watchdog that is invalid or for another process is ignored") {
  for (const auto& [usec, pid] : std::vector<std::pair<std::string, std::string>>{
           {"30000000", "1"}, {"0", ""}, {"-5", ""}, {"soon", ""}, {"", ""}}) {
    std::map<std::string, std::string> set{{"WATCHDOG_USEC", usec}};
    if (!pid.empty()) set["WATCHDOG_PID"] = pid;
    NotifyFixture fixture(options(), set);
    fixture.input(core::Begin{});
    fixture.input(core::Started{});
    CHECK(fixture.manager->wakeup().is_never());
  }
}

TEST_CASE("--notify child and off send no notifications") {
  for (const Notify notify : {Notify::child, Notify::off}) {
    Config quiet = options(Duration::infinite());
    quiet.tree.notify = notify;
    NotifyFixture fixture(quiet, {{"WATCHDOG_USEC", "1000"}});
    fixture.input(core::Begin{});
    fixture.input(core::Started{});
    fixture.input(core::CommandEnded{});
    CHECK(fixture.manager->wakeup().is_never());
    CHECK(fixture.sent().empty());
  }
}

}  // namespace
}  // namespace redlock::test
