// Waiting for a lock: timeouts, cost and interruption.
#include <doctest/doctest.h>
#include <signal.h>
#include <unistd.h>

#include <array>
#include <regex>

#include "e2e/virtual_time.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

/// A lock that a job holds until the file `go` exists. No renewal adds to the requests.
struct Held {
  RedisServer server;
  TempDir dir;
  std::string go = dir.file("go");
  Run holder = probe_job(server, kNoRenewal, {"touch", dir.file("in"), "await", go}).start();

  Held() {
    REQUIRE(wait_until([this] { return exists(dir.file("in")); }));
    server.reset_counters();
  }
  void wait_for_request() {
    REQUIRE(wait_until([this] { return server.script_calls() > 0; }));
  }
  void end() {
    touch(go);
    CHECK_EXIT(holder.wait(), exit_with(0));
    CHECK(only_records_left(server));
  }
};

std::string this_host() {
  std::array<char, 256> name{};
  ::gethostname(name.data(), name.size() - 1);
  return name.data();
}

TEST_CASE("a held lock is reported with the holder's host, pid, age and remaining lease") {
  Held held;
  const ProcessResult result = redlock(held.server, {"job", "true"}).run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(result.out == "");
  const std::regex line("redlock-run: job: " + phrase::kHeldBy +
                        "(\\S+) \\(pid (\\d+)\\) for (less than )?([0-9hms.]+), "
                        "lease ends in ([0-9hms.]+)\n");
  std::smatch part;
  REQUIRE_MESSAGE(std::regex_match(result.err, part, line), result.err);
  CHECK(part[1] == this_host());
  CHECK(part[2] == std::to_string(held.holder.pid()));
  held.end();
}

TEST_CASE("-w D times out after D with status 75") {
  Held held;
  const ProcessResult result = redlock(held.server, {"-w", "1.5s", "job", "true"}).run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(result.elapsed >= milliseconds(1'500));
  CHECK(result.elapsed < milliseconds(4'000));
  CHECK(contains(result.err, phrase::kHeldBy));
  held.end();
}

TEST_CASE("-w D with -E N times out with status N") {
  Held held;
  CHECK_EXIT(redlock(held.server, {"-w", "300ms", "-E", "3", "job", "true"}).run(), exit_with(3));
  held.end();
}

TEST_CASE("-w 0 sends one request and does not wait, like -n") {
  Held held;
  const ProcessResult result = redlock(held.server, {"-w", "0", "job", "true"}).run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(held.server.script_calls() == 1);
  held.end();
}

TEST_CASE("-n sends one request for a held lock and leaves nothing to clean up") {
  Held held;
  CHECK_EXIT(redlock(held.server, {"-n", "job", "true"}).run(), exit_with(75));
  CHECK(held.server.script_calls() == 1);
  held.end();
}

TEST_CASE("a waiter acquires the lock soon after its release") {
  Held held;
  Run waiter = redlock(held.server, {"-w", "inf", "job", "sh", "-c", "exit 7"}).start();
  held.wait_for_request();
  touch(held.go);
  CHECK_EXIT(held.holder.wait(), exit_with(0));
  const Stopwatch released;
  CHECK_EXIT(waiter.wait(), exit_with(7));
  CHECK(released.elapsed() < milliseconds(5'000));
  CHECK(only_records_left(held.server));
}

TEST_CASE("a waiter acquires the lock soon after the holder's lease expires, and not before") {
  RedisServer server;
  server.set_px(kJobKey, "gone-holder", 1'500);
  const ProcessResult result = redlock(server, {"-w", "30s", "job", "sh", "-c", "exit 7"}).run();
  CHECK_EXIT(result, exit_with(7));
  CHECK(result.elapsed >= milliseconds(1'300));
  CHECK(result.elapsed < milliseconds(5'000));
}

TEST_CASE("a signal while waiting terminates the runner, and COMMAND never starts") {
  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGQUIT}) {
    CAPTURE(number);
    Held held;
    const auto token = held.server.get(kJobKey);
    Run waiter =
        redlock(held.server, {"-w", "60s", "job", "touch", held.dir.file("started")}).start();
    held.wait_for_request();
    waiter.signal(number);
    const Stopwatch since;
    CHECK_EXIT(waiter.wait(), killed_by(number));
    CHECK(since.elapsed() < milliseconds(2'000));
    CHECK(held.server.get(kJobKey) == token);
    held.end();
    CHECK(!exists(held.dir.file("started")));
  }
}

TEST_CASE("a signal that the caller ignores does not interrupt the wait") {
  Held held;
  Run waiter =
      redlock(held.server, {"-w", "60s", "job", "sh", "-c", "exit 7"}).ignoring(SIGHUP).start();
  held.wait_for_request();
  waiter.signal(SIGHUP);
  CHECK(holds_for(milliseconds(200), [&waiter] { return !waiter.ended(); }));
  touch(held.go);
  CHECK_EXIT(waiter.wait(), exit_with(7));
}

TEST_CASE("waiting uses little CPU time and few requests") {
  Held held;
  const ProcessResult result = redlock(held.server, {"-w", "4s", "job", "true"}).run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(result.cpu < milliseconds(1'000));
  // The polling interval starts at tenths of a second and increases.
  CHECK(held.server.script_calls() <= 40);
  held.end();
}

TEST_CASE("a key of another type is reported as held in a foreign format and is not modified") {
  RedisServer server;
  server.command({"RPUSH", kJobKey, "x"});
  const ProcessResult result = redlock(server, {"job", "true"}).run();
  CHECK_REFUSED(result);
  CHECK(result.err.find("redlock-run: job: ") == 0);
  CHECK(contains(result.err, "unknown format"));
  CHECK_REFUSED(redlock(server, {"-w", "500ms", "job", "true"}).run());
  CHECK(server.command({"LLEN", kJobKey}).integer == 1);
  CHECK(server.keys() == std::vector<std::string>{kJobKey});
}

TEST_CASE("a key without a TTL is reported as never expiring and is not modified") {
  RedisServer server;
  server.set(kJobKey, "some-other-program");
  const ProcessResult result = redlock(server, {"job", "true"}).run();
  CHECK_REFUSED(result);
  CHECK(std::regex_search(
      result.err,
      std::regex("never expires|no expiry|without (an )?(expiry|ttl)", std::regex::icase)));
  const ProcessResult quiet = redlock(server, {"-q", "-E", "0", "job", "true"}).run();
  CHECK_EXIT(quiet, exit_with(0));
  CHECK(contains(quiet.err, "redlock-run: job: "));
  CHECK(server.get(kJobKey) == "some-other-program");
  CHECK(server.pttl(kJobKey) == -1);
}

TEST_CASE("a server that starts during the wait is used") {
  const ReservedPort port;
  Run waiter = redlock({"-r", "redis://127.0.0.1:" + std::to_string(port.number()), "-w", "60s",
                        "job", "sh", "-c", "exit 7"})
                   .start();
  CHECK(holds_for(milliseconds(500), [&waiter] { return !waiter.ended(); }));
  RedisServer server({.port = port.number()});
  CHECK_EXIT(waiter.wait(), exit_with(7));
  CHECK(only_records_left(server));
}

TEST_CASE("the wait times out with status 69 if the server stays unreachable") {
  const ReservedPort port;
  const ProcessResult result = redlock({"-r", "redis://127.0.0.1:" + std::to_string(port.number()),
                                        "-w", "1s", "job", "true"})
                                   .run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(result.elapsed >= milliseconds(1'000));
  CHECK(result.elapsed < milliseconds(5'000));
}

TEST_CASE("a waiter survives a server restart and acquires the lock") {
  RedisServer server;
  server.set_px(kJobKey, "holder", 60'000);
  server.reset_counters();
  Run waiter = redlock(server, {"-w", "60s", "job", "sh", "-c", "exit 7"}).start();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  server.kill9();
  server.restart();
  CHECK_EXIT(waiter.wait(), exit_with(7));
}

TEST_CASE("a scheduled run waits only until the next occurrence is due") {
  Held held;
  VirtualTime time(held.server);
  // A run that starts within 5 s of a scheduled time already belongs to that time.
  time.advance_to(50);
  const ProcessResult result = time.run({"--schedule", "* * * * *", "-w", "inf", "job", "true"});
  CHECK_EXIT(result, exit_with(75));
  CHECK_MESSAGE(contains(result.err, "the next occurrence is due"), result.err);
}

}  // namespace
}  // namespace redlock::test
