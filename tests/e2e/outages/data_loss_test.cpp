// The effects of a server losing a lock or restoring a stale one, as redlock-run-limits(7) states.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

/// A job that ignores SIGTERM, and a contender that starts after the server has restarted.
struct EmptyRestartScenario {
  RedisServer server;
  TempDir dir;
  std::string log = dir.file("log");
  std::int64_t restarted = 0;

  /// Starts the holder, restarts the server without its data and waits for both runs to exit.
  explicit EmptyRestartScenario(const std::vector<std::string>& options) {
    Run holder = probe_job(server, options,
                           {"ignore", "15", "enter", log, "first", "beat-forever", log, "first"})
                     .start();
    REQUIRE_MESSAGE(wait_until([this] { return count(read_log(log), "beat") > 0; }), holder.err());
    server.kill9();
    server.restart_empty();
    restarted = boottime_ns();
    CHECK_EXIT(
        probe_job(server, options, {"enter", log, "second", "beat", log, "second", "300"}).run(),
        exit_with(0));
    CHECK_EXIT(holder.wait(), exit_with(122));
  }
};

TEST_CASE("an empty restart of a single server allows an overlap of about the grace period") {
  allow_concurrent_jobs(2);
  const EmptyRestartScenario scenario(
      {"--ttl", "2m", "--node-timeout", "19s", "-k", "3s", "-w", "30s"});
  const JobLog log = read_log(scenario.log);
  CHECK(overlap(log) != "");
  CHECK(last_activity_time(log, "first") > entry_time(log, "second"));
  // The broken connection reveals the loss long before the renewal that is due after 20 s.
  CHECK(last_activity_time(log, "first") < scenario.restarted + 10'000'000'000);
  CHECK(fencing_violation(log) == "");
}

TEST_CASE("--min-uptime equal to the TTL prevents an overlap after an empty restart") {
  const EmptyRestartScenario scenario({"--ttl", "2s", "--min-uptime", "2s", "-w", "30s"});
  CHECK(overlap(read_log(scenario.log)) == "");
  CHECK(fencing_violation(read_log(scenario.log)) == "");
}

TEST_CASE("a full server evicts the lock with volatile-lru but not with noeviction") {
  for (const std::string policy : {"volatile-lru", "noeviction"}) {
    CAPTURE(policy);
    RedisServer server({.arguments = {"--maxmemory", "8mb", "--maxmemory-policy", policy}});
    const TempDir dir;
    Run run = probe_job(server, kNoRenewal, {"await", dir.file("go")}).start();
    REQUIRE(wait_until([&server] { return server.exists(kJobKey); }));
    // Write more non-expiring data than maxmemory allows.
    for (int i = 0; i < 100; ++i) {
      server.command({"SET", "data" + std::to_string(i), std::string(100'000, 'x')});
    }
    CHECK(server.exists(kJobKey) == (policy == "noeviction"));
    CHECK(server.exists(kJobFence));
    touch(dir.file("go"));
    CHECK_EXIT(run.wait(), exit_with(0));
  }
}

TEST_CASE("a restart from an old snapshot can restore a released lock until its TTL expires") {
  RedisServer server;
  const ProcessResult first = redlock(server, {"--ttl", "1h", "job", "redis-cli", "-p",
                                               std::to_string(server.port()), "save"})
                                  .run();
  CHECK_EXIT(first, exit_with(0));
  CHECK(only_records_left(server));
  server.kill9();
  server.restart();
  CHECK_REFUSED(redlock(server, {"job", "true"}).run());

  CHECK(server.pttl(kJobKey) > 0);
  CHECK(server.pttl(kJobKey) <= 3'600'000);
  server.command({"PEXPIRE", kJobKey, "500"});
  CHECK_EXIT(redlock(server, {"-w", "20s", "job", "true"}).run(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
