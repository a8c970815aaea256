// The wait queue: each waiter acquires the lock promptly and in order, even if other waiters fail.
#include <doctest/doctest.h>
#include <signal.h>

#include <deque>
#include <string>
#include <vector>

#include "support/jobs/job_log.h"
#include "support/network/proxy.h"
#include "support/program/lock_run.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

const std::string kJobWaitQueueKey = "{lock:job}:waiters";

/// A holder that runs until the file `go` exists, and waiters whose jobs log when they run.
struct WaitQueueFixture {
  RedisServer server;
  TempDir dir;
  std::string go = dir.file("go");
  std::string log = dir.file("log");
  Run holder = probe_job(server, {}, {"touch", dir.file("in"), "await", go}).start();
  std::deque<Run> waiters;

  WaitQueueFixture() {
    REQUIRE(wait_until([this] { return exists(dir.file("in")); }));
  }
  std::size_t length() {
    return static_cast<std::size_t>(server.command({"ZCARD", kJobWaitQueueKey}).integer);
  }
  /// Starts a waiter and returns once it is queued.
  Run& join(const std::string& wait = "60s") {
    const std::size_t before = length();
    const std::string name = std::to_string(waiters.size());
    waiters.push_back(
        probe_job(server, {"-w", wait}, {"enter", log, name, "leave", log, name}).start());
    REQUIRE(wait_until([this, before] { return length() > before; }));
    return waiters.back();
  }
  /// Lets the holder exit; returns the time from then until the job of waiter `i` starts.
  milliseconds hand_over_to(std::size_t i) {
    touch(go);
    CHECK_EXIT(holder.wait(), exit_with(0));
    const std::int64_t end = boottime_ns();
    const std::string name = std::to_string(i);
    REQUIRE(wait_until([this, &name] { return entry_time(read_log(log), name) > 0; }));
    return milliseconds((entry_time(read_log(log), name) - end) / 1'000'000);
  }
};

TEST_CASE("waiters acquire the lock in FIFO order, and the queue is removed afterwards") {
  WaitQueueFixture queue;
  for (int i = 0; i < 8; ++i) queue.join();
  queue.hand_over_to(0);
  for (Run& waiter : queue.waiters) CHECK_EXIT(waiter.wait(), exit_with(0));
  const JobLog log = read_log(queue.log);
  CHECK(overlap(log) == "");
  CHECK(fencing_violation(log) == "");
  for (int i = 1; i < 8; ++i) {
    CHECK(entry_time(log, std::to_string(i)) > entry_time(log, std::to_string(i - 1)));
  }
  CHECK(only_records_left(queue.server));
}

TEST_CASE("a high-latency waiter is not starved by low-latency contenders") {
  WaitQueueFixture queue;
  Proxy network(queue.server.port());
  network.delay(milliseconds(20));
  Run far = redlock({"-w", "60s", "-r", network.url(), "job", "true"}).start();
  REQUIRE(wait_until([&queue] { return queue.length() == 1; }));
  touch(queue.go);
  int contenders = 0;
  for (; contenders < 50 && !far.ended(); ++contenders) {
    CHECK_EXIT(redlock(queue.server, {"-w", "60s", "job", "true"}).run(), exit_with(0));
  }
  CHECK(contenders < 10);
  CHECK_EXIT(far.wait(), exit_with(0));
}

TEST_CASE("the number of requests per run does not depend on the number of waiters") {
  const auto requests_for = [](int waiters) {
    WaitQueueFixture queue;
    queue.server.reset_counters();
    for (int i = 0; i < waiters; ++i) queue.join();
    queue.hand_over_to(0);
    for (Run& waiter : queue.waiters) CHECK_EXIT(waiter.wait(), exit_with(0));
    return static_cast<double>(queue.server.script_calls()) / waiters;
  };
  // First attempt, enqueue, acquire after the notification, and release. Occasionally a
  // notification races with another request.
  CHECK(requests_for(3) <= 6);
  CHECK(requests_for(24) <= 6);
}

TEST_CASE("a queued waiter sends no requests") {
  WaitQueueFixture queue;
  Run& waiter = queue.join();
  queue.server.reset_counters();
  CHECK(holds_for(milliseconds(3'000), [&waiter] { return !waiter.ended(); }));
  CHECK(queue.server.script_calls() == 0);
  queue.hand_over_to(0);
  CHECK_EXIT(waiter.wait(), exit_with(0));
}

TEST_CASE("a stopped or killed waiter delays the next one only briefly") {
  WaitQueueFixture queue;
  const int signal = [] {
    int chosen = SIGSTOP;
    SUBCASE("stopped") {}
    SUBCASE("killed") {
      chosen = SIGKILL;
    }
    return chosen;
  }();
  Run& first = queue.join();
  queue.join();
  first.signal(signal);
  CHECK(queue.hand_over_to(1) < milliseconds(5'000));
  CHECK_EXIT(queue.waiters[1].wait(), exit_with(0));
  first.signal(SIGCONT);
  CHECK_EXIT(first.wait(), signal == SIGSTOP ? exit_with(0) : killed_by(SIGKILL));
  CHECK(overlap(read_log(queue.log)) == "");
  CHECK(only_records_left(queue.server));
}

TEST_CASE("several stopped waiters delay the last one in the queue only briefly") {
  WaitQueueFixture queue;
  for (int i = 0; i < 5; ++i) queue.join();
  for (std::size_t i = 0; i < 4; ++i) queue.waiters[i].signal(SIGSTOP);
  CHECK(queue.hand_over_to(4) < milliseconds(4'000));
  for (std::size_t i = 0; i < 4; ++i) queue.waiters[i].signal(SIGCONT);
  for (Run& waiter : queue.waiters) CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(overlap(read_log(queue.log)) == "");
}

TEST_CASE("a waiter that aborts leaves the queue before it exits") {
  WaitQueueFixture queue;
  SUBCASE("on a signal") {
    Run& waiter = queue.join();
    waiter.signal(SIGTERM);
    CHECK_EXIT(waiter.wait(), killed_by(SIGTERM));
  }
  SUBCASE("on timeout") {
    CHECK_EXIT(queue.join("1s").wait(), exit_with(75));
  }
  CHECK(queue.length() == 0);
  queue.join();
  queue.hand_over_to(queue.waiters.size() - 1);
}

TEST_CASE("a waiter still acquires the lock after a disconnect or a loss of server state") {
  WaitQueueFixture queue;
  Run& waiter = queue.join();
  SUBCASE("disconnected") {
    queue.server.disconnect_clients();
    REQUIRE(wait_until([&queue] { return queue.server.other_clients() > 0; }));
  }
  SUBCASE("FLUSHALL") {
    queue.server.command({"FLUSHALL"});
  }
  SUBCASE("SCRIPT FLUSH") {
    queue.server.command({"SCRIPT", "FLUSH"});
  }
  SUBCASE("restarted") {
    queue.server.kill9();
    queue.server.restart_empty();
  }
  touch(queue.go);
  CHECK_EXIT(waiter.wait(milliseconds(60'000)), exit_with(0));
}

TEST_CASE("a waiter falls back to polling when Pub/Sub is denied, and -v logs it") {
  RedisServer server;
  REQUIRE(server
              .command({"ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@all", "-subscribe",
                        "resetchannels"})
              .text == "OK");
  server.set_px(kJobKey, "somebody", 1'500);
  const ProcessResult result =
      redlock({"-v", "-w", "60s", "-r", server.url("ann:pw"), "job", "true"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.err, "cannot send release notifications"));
  CHECK(contains(result.err, "+subscribe"));
  CHECK(!contains(result.err, "pw"));
}

TEST_CASE("a waiter soon detects that another program's lock was deleted before its expiry") {
  RedisServer server;
  server.set_px(kJobKey, "somebody", 100'000);
  Run waiter = redlock(server, {"-w", "60s", "job", "true"}).start();
  REQUIRE(wait_until([&server] { return server.exists(kJobWaitQueueKey); }));
  server.del(kJobKey);
  const Stopwatch watch;
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(watch.elapsed() < milliseconds(8'000));
}

TEST_CASE("every waiter acquires the lock on 5 servers, even if 2 are unresponsive") {
  Quorum quorum(5);
  SUBCASE("all servers healthy") {}
  SUBCASE("two servers unresponsive") {
    quorum.each(3, 5, [](RedisServer& server) { server.pause(); });
  }
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (int i = 0; i < 12; ++i) {
    const std::string name = std::to_string(i);
    runs.push_back(
        probe_job(quorum, {"-w", "60s"}, {"enter", log, name, "leave", log, name}).start());
  }
  for (Run& run : runs) CHECK_EXIT(run.wait(milliseconds(60'000)), exit_with(0));
  CHECK(overlap(read_log(log)) == "");
  CHECK(fencing_violation(read_log(log)) == "");
  quorum.each(3, 5, [](RedisServer& server) { server.resume(); });
}

}  // namespace
}  // namespace redlock::test
