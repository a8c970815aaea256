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

#include "support/lease_driver.h"
#include "support/notify_stub.h"
#include "support/text.h"

TEST_SUITE_BEGIN("run.service_manager");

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

/// A run of which the service manager is told; nothing of it runs.
struct Told {
  explicit Told(const Config& options, const std::map<std::string, std::string>& more = {})
      : run({.lease = lease_config(1), .supervision = {}}, draw) {
    environment = more;
    environment["NOTIFY_SOCKET"] = stub.address();
    manager = std::make_unique<ServiceManager>(options, run, get_env);
  }

  void input(const core::RunInput& what) { manager->on_input(what, now); }
  void effect(const core::RunEffect& what) { manager->on_effect(what, now); }
  /// Lets time pass up to `end`, as the loop does: waking up when it is asked to.
  std::size_t wake_until(TimePoint end) {
    std::size_t wakes = 0;
    for (; manager->wakeup() <= end; ++wakes) {
      now = std::max(now, manager->wakeup());
      manager->tick(now);
    }
    now = end;
    return wakes;
  }
  /// What has come since the last call.
  std::string said() {
    std::string all;
    for (; read < stub.notices().size(); ++read) all += stub.notices()[read].text + "|";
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
  options.lock.wait = wait;
  return options;
}

TEST_CASE("who waits says so at once, and asks for twice the time until it asks again") {
  Told told(options(Duration::infinite()));
  told.input(core::Begin{});
  CHECK(told.wake_until(told.now) == 1);
  const std::string first = told.said();
  CHECK(contains(first, "STATUS=waiting for the lock "));
  CHECK(contains(first, "EXTEND_TIMEOUT_USEC=20000000"));
  CHECK(!contains(first, "READY"));
  CHECK(told.wake_until(told.now + Duration::seconds(9)) == 0);
  CHECK(told.wake_until(told.now + Duration::seconds(21)) == 3);
  told.said();
  told.input(core::Started{});
  CHECK(contains(told.said(), "READY=1\nSTATUS="));
  CHECK(told.manager->wakeup().is_never());
}

TEST_CASE("who does not wait asks for no time, and who gives up is never ready") {
  Told told(options());
  told.input(core::Begin{});
  CHECK(told.manager->wakeup().is_never());
  told.effect(core::GaveUp{core::Refusal::held});
  const std::string said = told.said();
  CHECK(contains(said, "STATUS="));
  CHECK(!contains(said, "READY"));
  CHECK(!contains(said, "STOPPING"));
}

TEST_CASE("a mere part of a service says nothing for it, unless it is told to") {
  for (const bool main : {true, false}) {
    for (const bool given : {true, false}) {
      Config some = options();
      some.job.notify_given = given;
      Told told(some, {{"SYSTEMD_EXEC_PID", main ? std::to_string(::getpid()) : "1"}});
      told.input(core::Begin{});
      told.input(core::Started{});
      CHECK(contains(told.said(), "READY=1") == (main || given));
    }
  }
}

TEST_CASE("no name breaks out of its line") {
  Told told(options());
  told.input(core::Begin{});
  told.input(core::Started{});
  const std::string said = told.said();
  CHECK(std::count(said.begin(), said.end(), '\n') == 1);
}

TEST_CASE("STOPPING is said once, with time, for what is final, and not for a signal passed on") {
  const std::vector<core::RunInput> inputs{core::StopLineCrossed{}, core::GuardDied{},
                                           core::CommandEnded{}};
  for (std::size_t i = 0; i < inputs.size() + 2; ++i) {
    CAPTURE(i);
    Told told(options());
    told.input(core::Begin{});
    told.input(core::Started{});
    told.effect(core::Forward{.signal = SIGTERM, .to = core::Recipient::job});
    told.effect(core::StopJob{.kill = told.now, .signal = false});
    CHECK(!contains(told.said(), "STOPPING"));
    if (i < inputs.size()) told.input(inputs[i]);
    if (i == inputs.size()) told.effect(core::Lost{core::Loss::gone});
    if (i > inputs.size()) told.effect(core::StopJob{.kill = told.now, .signal = true});
    // What ends at once behind COMMAND is not worth it.
    if (i == 2) CHECK(told.said() == "");
    told.wake_until(told.now + Duration::seconds(1));
    const std::string said = told.said();
    CHECK(contains(said, "STOPPING=1\n"));
    CHECK(contains(said, "EXTEND_TIMEOUT_USEC="));
    told.input(core::CommandEnded{});
    CHECK(!contains(told.said(), "STOPPING"));
    // What has left processes behind may take long: more time, again and again.
    told.wake_until(told.now + Duration::seconds(25));
    CHECK(contains(told.said(), "EXTEND_TIMEOUT_USEC="));
  }
}

TEST_CASE("the watchdog is answered in less than its time, by what wakes us anyway if it can be") {
  const std::string self = std::to_string(::getpid());
  for (const std::string& pid : {std::string(), self}) {
    std::map<std::string, std::string> set{{"WATCHDOG_USEC", "30000000"}};
    if (!pid.empty()) set["WATCHDOG_PID"] = pid;
    Told told(options(), set);
    told.input(core::Begin{});
    told.input(core::Started{});
    told.said();
    // Left alone it wakes up for it every half of the time.
    CHECK(told.wake_until(told.now + Duration::seconds(150)) == 10);
    told.said();
    // Woken for a renewal every ten seconds it never asks to be woken up.
    for (int i = 0; i < 12; ++i) {
      CHECK(told.wake_until(told.now + Duration::seconds(10)) == 0);
      told.manager->tick(told.now);
      CHECK(told.said() == "WATCHDOG=1|");
    }
  }
}

TEST_CASE("a watchdog that is somebody else's, or nonsense, is not answered") {
  for (const auto& [usec, pid] : std::vector<std::pair<std::string, std::string>>{
           {"30000000", "1"}, {"0", ""}, {"-5", ""}, {"soon", ""}, {"", ""}}) {
    std::map<std::string, std::string> set{{"WATCHDOG_USEC", usec}};
    if (!pid.empty()) set["WATCHDOG_PID"] = pid;
    Told told(options(), set);
    told.input(core::Begin{});
    told.input(core::Started{});
    CHECK(told.manager->wakeup().is_never());
  }
}

TEST_CASE("with child and off nothing is said") {
  for (const Notify notify : {Notify::child, Notify::off}) {
    Config quiet = options(Duration::infinite());
    quiet.job.notify = notify;
    Told told(quiet, {{"WATCHDOG_USEC", "1000"}});
    told.input(core::Begin{});
    told.input(core::Started{});
    told.input(core::CommandEnded{});
    CHECK(told.manager->wakeup().is_never());
    CHECK(told.said().empty());
  }
}

}  // namespace
}  // namespace redlock::test
