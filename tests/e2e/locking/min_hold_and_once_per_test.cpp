// Locks that are retained after the holder exits: --min-hold and --once-per.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

TEST_CASE("with --min-hold, one of 20 sequential starts runs the job and none blocks") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const TempDir dir;
    const std::string log = dir.file("log");
    int ran = 0;
    for (int i = 0; i < 20; ++i) {
      const std::string number = std::to_string(i);
      const ProcessResult result =
          probe_job(quorum, {"--min-hold", "2m"}, {"enter", log, number, "beat", log, number, "50"})
              .run();
      CHECK(result.elapsed < milliseconds(60'000));
      const bool won = result.termination == exit_with(0);
      ran += won ? 1 : 0;
      if (!won) CHECK_EXIT(result, exit_with(75));
    }
    CHECK(ran == 1);
    CHECK_SAFETY(count(read_log(log), "enter") <= 1);
    CHECK(count(read_log(log), "enter") == 1);
    const std::string kept = quorum.majority_value(kJobKey);
    CHECK(kept.ends_with('+'));
  }
}

TEST_CASE("--once-per retains the lock and reports the run after a success, but not a failure") {
  RedisServer server;
  const auto run = [&](const std::vector<std::string>& actions) {
    return probe_job(server, {"--once-per", "1h"}, actions).run();
  };
  CHECK_EXIT(run({"exit", "3"}), exit_with(3));
  CHECK(only_records_left(server));
  CHECK_EXIT(run({}), exit_with(0));
  const long long left = server.pttl(kJobKey);
  CHECK(left > 3'200'000);
  CHECK(left <= 3'240'001);  // 0.9 of an hour
  const ProcessResult skipped = run({});
  CHECK_REFUSED(skipped);
  CHECK(contains(skipped.err, "job: ran on "));
  CHECK(contains(skipped.err, ", free again in 5"));
}

TEST_CASE("--once-per retains the lock if the server is briefly unresponsive when the job exits") {
  RedisServer server;
  const TempDir dir;
  Run run =
      probe_job(server, {"--once-per", "1h"}, {"touch", dir.file("in"), "await", dir.file("go")})
          .start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  server.pause();
  touch(dir.file("go"));
  sleep_for(milliseconds(4'000));  // longer than the timeout of an ordinary release
  server.resume();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(server.pttl(kJobKey) > 3'000'000);
}

TEST_CASE("a job that fails to start or is terminated by a signal does not retain the lock") {
  RedisServer server;
  const TempDir dir;
  // Only exec, after the lock is acquired, detects a script that is its own interpreter.
  const std::string script = dir.write("script", "#!" + dir.file("script") + "\n", 0755);
  CHECK_EXIT(redlock(server, {"--once-per", "1h", "--min-hold", "1h", "job", script}).run(),
             exit_with(126));
  CHECK(only_records_left(server));
  const std::string ready = dir.file("ready");
  Run run = probe_job(server, {"--once-per", "1h"}, {"touch", ready, "await", "/never"}).start();
  REQUIRE(wait_until([&] { return exists(ready); }));
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  CHECK(only_records_left(server));
}

TEST_CASE("an out-of-memory server retains a lock, and a waiter acquires it when it expires") {
  RedisServer server;
  const TempDir dir;
  const std::string go = dir.file("go");
  Run first = probe_job(server, {"--min-hold", "3s"}, {"await", go}).start();
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  const std::int64_t taken = boottime_ns();
  Run next = probe_job(server, {"-w", "20s"}, {"exit", "6"}).start();
  // The waiter has seen a TTL of 30 s and is notified of the shorter one when the job exits.
  REQUIRE(wait_until([&] { return server.exists("{lock:job}:waiters"); }));
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  touch(go);
  CHECK_EXIT(first.wait(), exit_with(0));
  CHECK(server.pttl(kJobKey) > 0);
  server.command({"CONFIG", "SET", "maxmemory", "0"});
  const ProcessResult& result = next.wait();
  CHECK_EXIT(result, exit_with(6));
  CHECK(boottime_ns() - taken > 2'500'000'000);
  CHECK(result.elapsed < milliseconds(5'000));
}

}  // namespace
}  // namespace redlock::test
