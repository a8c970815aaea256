// The release reaches the current master, and --min-hold outlives a killed holder.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

/// A job under the lock "job" that has started, and succeeds at finish().
struct RunningJob {
  explicit RunningJob(Launch launch)
      : run(launch.args({"job", probe(), "touch", dir.file("in"), "await", dir.file("go")})
                .start()) {
    run.run_until([this] { return exists(dir.file("in")); });
  }
  void finish() const { touch(dir.file("go")); }

  TempDir dir;
  Run run;
};

void check_success_is_recorded(const RedisServer& server) {
  CHECK_EXIT(redlock(server, {"--history", "job", "--within", "1h"}).run(), exit_with(0));
}

TEST_CASE("the release is retried across a server restart, until a second signal") {
  RedisServer server({.persistent = true});
  RunningJob job(redlock(server, {"--ttl", "5m"}));
  server.stop();
  job.finish();
  job.run.run_until([&] { return contains(job.run.err(), "retrying the release"); });
  job.run.signal(SIGTERM);
  SUBCASE("the server restarts") {
    server.restart();
    CHECK_EXIT(job.run.wait(), exit_with(0));
    CHECK(only_records_left(server));
    check_success_is_recorded(server);
  }
  SUBCASE("a second signal") {
    job.run.signal(SIGINT);
    CHECK_EXIT(job.run.wait(), exit_with(0));
    CHECK(contains(job.run.err(), phrase::kNotReleased));
  }
}

TEST_CASE("a lock that cannot be kept after a restart without data is reported, even with -q") {
  RedisServer server;
  RunningJob job(redlock(server, {"-q", "--once-per", "1d"}));
  server.command({"CLIENT", "PAUSE", "60000", "WRITE"});
  job.finish();
  job.run.run_until([&] { return server.info("clients", "blocked_clients") == "1"; });
  server.kill9();
  server.restart_empty();
  CHECK_EXIT(job.run.wait(), exit_with(0));
  CHECK(contains(job.run.err(), "is not retained"));
}

TEST_CASE("the release reaches the new master of a manual failover") {
  SentinelGroup group({.replicas = 1});
  RedisServer& promoted = group.server(1);
  RunningJob job(redlock({"-r", group.url(), "--ttl", "2m", "--once-per", "1d"}));
  REQUIRE(wait_until([&] { return promoted.exists(kJobKey); }));
  REQUIRE(wait_until([&] {
    return group.sentinel(2).command({"SENTINEL", "FAILOVER", SentinelGroup::kName}).text == "OK";
  }));
  REQUIRE(wait_until([&] { return promoted.info("replication", "role") == "master"; }));
  SUBCASE("before the Sentinels report the new master") {}
  SUBCASE("after the Sentinels report the new master") {
    group.wait_for_agreement(promoted);
  }
  job.finish();
  CHECK_EXIT(job.run.wait(), exit_with(0));
  CHECK(!contains(job.run.err(), "is not retained"));
  CHECK(promoted.pttl(kJobKey) > 3'600'000);
  check_success_is_recorded(promoted);
}

TEST_CASE("--min-hold outlives a killed holder") {
  for (const std::size_t servers : {1U, 3U}) {
    for (const bool nested : {false, true}) {
      CAPTURE(servers);
      CAPTURE(nested);
      Quorum quorum(servers);
      Launch launch = redlock(quorum, {"--ttl", "3s", "--min-hold", "10m"});
      if (nested) launch.args({"job", binary()}).args(quorum.arguments());
      RunningJob job(launch);
      job.run.signal(SIGKILL);
      job.run.wait();
      REQUIRE(wait_until([&] {
        std::size_t kept = 0;
        for (std::size_t i = 0; i < servers; ++i) {
          if (quorum[i].pttl(kJobKey) > 500'000) ++kept;
        }
        return kept >= quorum.majority();
      }));
      CHECK_REFUSED(redlock(quorum, {"job", "true"}).run());
    }
  }
}

TEST_CASE("--min-hold costs no extra request on one server") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"--min-hold", "10m", "job", "true"}).run(), exit_with(0));
  CHECK(server.script_calls() == 2);
}

TEST_CASE("a nested run warns that it ignores a cooldown from the environment") {
  RedisServer server;
  const ProcessResult result = redlock(server, {"job", binary(), "-r", server.url(), "job", "true"})
                                   .env("REDLOCK_RUN_ONCE_PER", "1d")
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.err, "--once-per has no effect in a nested run"));
}

}  // namespace
}  // namespace redlock::test
