// Mutual exclusion: at most one COMMAND runs at a time, and no lock remains afterwards.
#include <doctest/doctest.h>

#include <algorithm>

#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

/// Starts contenders for one lock and keeps the winner running until all others have exited. Checks
/// that exactly one ran and that the others exited with status `conflict`.
void check_single_winner(const std::vector<std::string>& options, milliseconds interval,
                         int conflict) {
  constexpr std::size_t kContenders = 12;
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (std::size_t i = 0; i < kContenders; ++i) {
    const std::string name = std::to_string(i);
    runs.push_back(
        probe_job(server, options,
                  {"enter", log, name, "await", dir.file("go"), "leave", log, name, "exit", "11"})
            .start());
    sleep_for(interval);
  }
  const auto running = [&runs] {
    return std::count_if(runs.begin(), runs.end(), [](Run& run) { return !run.ended(); });
  };
  CHECK(wait_until([&running] { return running() <= 1; }));
  CHECK(wait_until([&log] { return count(read_log(log), "enter") == 1; }));
  touch(dir.file("go"));

  std::size_t winners = 0;
  for (Run& run : runs) {
    if (run.wait().termination == exit_with(11)) {
      ++winners;
      continue;
    }
    CHECK_EXIT(run.wait(), exit_with(conflict));
  }
  CHECK(winners == 1);
  CHECK_SAFETY(count(read_log(log), "enter") <= 1);
  CHECK(count(read_log(log), "enter") == 1);
  CHECK(only_records_left(server));
  CHECK(server.pttl(kJobFence) == -1);
}

TEST_CASE("exactly one of 12 simultaneous contenders runs and the others exit 75") {
  check_single_winner({}, milliseconds(0), 75);
}

TEST_CASE("exactly one of 12 contenders started 100 ms apart runs and the others exit 75") {
  check_single_winner({"-n"}, milliseconds(100), 75);
}

TEST_CASE("with -E 0, contenders that do not acquire the lock exit 0") {
  check_single_winner({"-E", "0"}, milliseconds(0), 0);
}

TEST_CASE("with --conflict-exit-code 42, contenders that do not acquire the lock exit 42") {
  check_single_winner({"--conflict-exit-code", "42"}, milliseconds(0), 42);
}

TEST_CASE("12 waiters all run without overlap") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (int i = 0; i < 12; ++i) {
    const std::string name = std::to_string(i);
    runs.push_back(probe_job(server, {"-w", "60s"},
                             {"enter", log, name, "beat", log, name, "20", "leave", log, name})
                       .start());
  }
  for (Run& run : runs) CHECK_EXIT(run.wait(milliseconds(60'000)), exit_with(0));
  CHECK(count(read_log(log), "leave") == 12);
  CHECK(overlap(read_log(log)) == "");
  CHECK(only_records_left(server));
}

TEST_CASE("a job that runs for four times the TTL holds the lock throughout") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run holder = probe_job(server, {"--ttl", "1s"},
                         {"enter", log, "holder", "beat-until", log, "holder", dir.file("go"),
                          "leave", log, "holder", "exit", "11"})
                   .start();
  REQUIRE(wait_until([&log] { return count(read_log(log), "enter") == 1; }));
  const auto token = server.get(kJobKey);
  REQUIRE(token);
  const Stopwatch watch;
  for (int attempt = 0; watch.elapsed() < milliseconds(4'000); ++attempt) {
    const std::string name = "rival" + std::to_string(attempt);
    CHECK_EXIT(probe_job(server, {"--ttl", "5s", "-n"}, {"enter", log, name}).run(), exit_with(75));
    CHECK(server.get(kJobKey) == token);
    sleep_for(milliseconds(50));
  }
  CHECK(!holder.ended());
  touch(dir.file("go"));
  CHECK_EXIT(holder.wait(), exit_with(11));
  CHECK(count(read_log(log), "enter") == 1);
  CHECK(overlap(read_log(log)) == "");
  CHECK(only_records_left(server));
}

TEST_CASE("a lock expires after all of its holder's processes are killed") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  {
    const Run crashed =
        probe_job(server, {"--ttl", "1s"}, {"enter", log, "a", "beat-forever", log, "a"}).start();
    REQUIRE(wait_until([&log] { return count(read_log(log), "beat", "a") > 0; }));
  }  // kills all processes of the run at once
  CHECK(server.exists(kJobKey));
  CHECK_EXIT(probe_job(server, {"-w", "30s"}, {"enter", log, "b"}).run(), exit_with(0));
  CHECK(overlap(read_log(log)) == "");
}

TEST_CASE("jobs with different names do not exclude each other") {
  RedisServer server;
  const TempDir dir;
  Run first = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  CHECK_EXIT(redlock(server, {"other", "true"}).run(), exit_with(0));
  touch(dir.file("go"));
  CHECK_EXIT(first.wait(), exit_with(0));
}

TEST_CASE("the same name in a different database is a different lock") {
  RedisServer server;
  const TempDir dir;
  Run first = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  CHECK_EXIT(redlock({"-r", server.url("", "/3"), "job", "true"}).run(), exit_with(0));
  CHECK_EXIT(redlock({"-r", server.url("", "/0"), "job", "true"}).run(), exit_with(75));
  touch(dir.file("go"));
  CHECK_EXIT(first.wait(), exit_with(0));
}

TEST_CASE("an expiring key set by another program counts as held and is not modified") {
  RedisServer server;
  server.set_px("job", "0123456789abcdef", 60'000);
  CHECK_REFUSED(redlock(server, {"--prefix", "", "job", "true"}).run());
  CHECK(server.get("job") == "0123456789abcdef");
  CHECK(server.pttl("job") > 30'000);
}

}  // namespace
}  // namespace redlock::test
