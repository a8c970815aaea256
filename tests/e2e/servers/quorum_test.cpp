// Locks on several servers: acquisition, exclusion, release, and the errors for a failed quorum.
#include <doctest/doctest.h>

#include <algorithm>

#include "support/jobs/job_log.h"
#include "support/jobs/quorum_job.h"
#include "support/network/proxy.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// Checks that a run exits with `code` and a one-line message without starting COMMAND.
ProcessResult refused(const Quorum& quorum, const std::vector<std::string>& options, int code) {
  const TempDir dir;
  const ProcessResult result = probe_job(quorum, options, {"touch", dir.file("ran")}).run();
  CHECK_EXIT(result, exit_with(code));
  CHECK(!exists(dir.file("ran")));
  CHECK(result.err.find("redlock-run: ") == 0);
  CHECK(lines_of(result.err).size() == 1);
  return result;
}

void check_acquire_and_release(std::size_t servers) {
  QuorumJob job(servers);
  Run holder = job.start({});
  const std::string token = job.token();
  REQUIRE(token != "");
  CHECK(job.wait_for_token_on_all(token));
  const std::string fence = std::to_string(read_log(job.log).front().fence);
  CHECK(job.quorum.count(kJobFence, fence) == servers);
  refused(job.quorum, {}, 75);
  CHECK(job.quorum.count(kJobKey, token) == servers);
  job.check_completes(holder);
  CHECK(holder.wait().err == "");
  CHECK(job.quorum.only_records_left());
  CHECK(job.quorum.count(kJobFence) == servers);
  CHECK_EXIT(redlock(job.quorum, {"job", "true"}).run(), exit_with(0));
}

TEST_CASE("a lock on 3 servers has the same tokens on each, is exclusive and is released") {
  check_acquire_and_release(3);
}

TEST_CASE("a lock on 5 servers has the same tokens on each, is exclusive and is released") {
  check_acquire_and_release(5);
}

TEST_CASE("12 waiters on 3 servers all run without overlap, with increasing fencing tokens") {
  Quorum quorum(3);
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (int i = 0; i < 12; ++i) {
    const std::string name = std::to_string(i);
    runs.push_back(probe_job(quorum, {"-w", "60s"},
                             {"enter", log, name, "beat", log, name, "20", "leave", log, name})
                       .start());
  }
  for (Run& run : runs) CHECK_EXIT(run.wait(milliseconds(60'000)), exit_with(0));
  CHECK(count(read_log(log), "leave") == 12);
  CHECK(overlap(read_log(log)) == "");
  CHECK(fencing_violation(read_log(log)) == "");
  CHECK(quorum.only_records_left());
}

TEST_CASE("if a majority is down, the run exits 69 in bounded time and lists each server's error") {
  Quorum quorum(5);
  quorum.each(0, 2, [](RedisServer& server) { server.kill9(); });
  quorum[2].pause();
  const ProcessResult result = refused(quorum, {"--ttl", "3s", "--connect-timeout", "1s"}, 69);
  CHECK(result.elapsed < milliseconds(6'000));
  for (std::size_t i = 0; i < 3; ++i) CHECK(contains(result.err, quorum[i].name()));
  CHECK(contains(result.err, "refused"));
  CHECK(contains(result.err, phrase::kNoReply));
  quorum[2].resume();
  CHECK(wait_until([&quorum] { return quorum[2].other_clients() == 0; }));
  quorum.each(2, 5, [](RedisServer& server) { CHECK(only_records_left(server)); });
}

TEST_CASE("if a majority hangs, the run exits 69 in bounded time and leaves no lock on it") {
  Quorum quorum(5);
  quorum.each(0, 3, [](RedisServer& server) { server.pause(); });
  CHECK(refused(quorum, {"--ttl", "3s", "--connect-timeout", "1s"}, 69).elapsed <
        milliseconds(6'000));
  quorum.each(0, 3, [](RedisServer& server) { server.resume(); });
  quorum.each(0, 3, [](RedisServer& server) {
    CHECK(wait_until([&server] { return server.other_clients() == 0; }));
  });
  CHECK(quorum.only_records_left());
}

TEST_CASE("a waiter retries while a majority is down and acquires the lock after it recovers") {
  Quorum quorum(3);
  quorum.each(0, 2, [](RedisServer& server) { server.kill9(); });
  Run waiter = redlock(quorum, {"-w", "60s", "job", "true"}).start();
  REQUIRE(wait_until([&quorum] { return quorum[2].script_calls() > 1; }));
  quorum.each(0, 2, [](RedisServer& server) { server.restart(); });
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(quorum.only_records_left());
}

TEST_CASE("if another client holds a majority, the run exits 75 and preserves its keys") {
  Quorum quorum(5);
  quorum.each(0, 3, [](RedisServer& server) { server.set_px(kJobKey, "other", 60'000); });
  const ProcessResult result = refused(quorum, {}, 75);
  CHECK_REFUSED(result);
  CHECK(contains(result.err, "held"));
  CHECK(quorum.count(kJobKey, "other") == 3);
  CHECK(quorum.count(kJobKey) == 3);
}

TEST_CASE("a split vote is an error even with -q -E 0, and other clients' keys are preserved") {
  Quorum quorum(3);
  quorum[0].set_px(kJobKey, "one", 60'000);
  quorum[1].set_px(kJobKey, "two", 60'000);
  for (const char* limit : {"--connect-timeout", "-w"}) {
    const ProcessResult result =
        refused(quorum, {"-q", "-E", "0", "--on-error", "run", limit, "1s"}, 69);
    CHECK(contains(result.err, "split vote"));
  }
  CHECK(quorum[0].get(kJobKey) == "one");
  CHECK(quorum[1].get(kJobKey) == "two");
  CHECK(!quorum[2].exists(kJobKey));
}

TEST_CASE("the lock is acquired with one warning if a minority is down") {
  Quorum quorum(5);
  quorum.each(1, 3, [](RedisServer& server) { server.kill9(); });
  const ProcessResult result = redlock(quorum, {"job", "true"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(lines_of(result.err).size() == 1);
  CHECK(contains(result.err, quorum[1].name()));
  CHECK(contains(result.err, quorum[2].name()));
}

/// The duration of a successful run of `true` under the lock.
milliseconds time_of(const Quorum& quorum) {
  const ProcessResult result = redlock(quorum, {"--ttl", "20s", "job", "true"}).run();
  CHECK_EXIT(result, exit_with(0));
  return result.elapsed;
}

/// Neither acquire nor release may wait for unresponsive servers: the median run takes at most
/// about twice as long as on healthy servers, far less than the --node-timeout of 1 s.
void check_no_added_latency(const Quorum& healthy, const Quorum& degraded) {
  std::vector<milliseconds> with;
  std::vector<milliseconds> without;
  for (int round = 0; round < 9; ++round) {
    without.push_back(time_of(healthy));
    with.push_back(time_of(degraded));
  }
  const auto median = [](std::vector<milliseconds>& times) {
    std::nth_element(times.begin(), times.begin() + 4, times.end());
    return times[4].count();
  };
  CAPTURE(median(with));
  CAPTURE(median(without));
  CHECK(median(with) <= 2 * median(without) + 5);
}

TEST_CASE("an unresponsive minority delays neither acquisition nor release") {
  Quorum healthy(5);
  Quorum degraded(5);
  degraded.each(0, 2, [](RedisServer& server) { server.pause(); });
  check_no_added_latency(healthy, degraded);
  degraded.each(0, 2, [](RedisServer& server) { server.resume(); });
  degraded.each(0, 2, [](RedisServer& server) {
    CHECK(wait_until([&server] { return server.other_clients() == 0; }));
  });
  CHECK(degraded.only_records_left());
}

TEST_CASE("the report of a short run does not wait for an unresponsive minority") {
  Quorum quorum(3);
  quorum.each(0, 2, [](RedisServer& server) { server.set_px(kJobKey, "other", 3'600'000); });
  quorum[2].pause();

  // Each of these timeouts is longer than that of the test.
  const std::vector<std::string> options{
      "-q", "--once-for", "x", "--ttl", "1h", "--node-timeout", "2m", "--connect-timeout", "10m"};
  CHECK(contains(refused(quorum, options, 75).err, phrase::kWasSkipped));
  const ProcessResult repeated = probe_job(quorum, options, {"exit", "0"}).run();
  CHECK_EXIT(repeated, exit_with(75));
  CHECK(repeated.err == "");
}

TEST_CASE("a black-holed minority delays neither acquisition nor release") {
  Quorum healthy(5);
  Quorum degraded(5);
  Proxy first(degraded[0].port());
  Proxy last(degraded[4].port());
  degraded.set_url(0, first.url());
  degraded.set_url(4, last.url());
  first.drop_all();
  last.freeze();
  check_no_added_latency(healthy, degraded);
  last.pass();
  CHECK(wait_until([&degraded] { return degraded[4].other_clients() == 0; }));
  CHECK(degraded.only_records_left());
}

}  // namespace
}  // namespace redlock::test
