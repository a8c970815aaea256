// --on-lost: the handling of a lease that is lost while COMMAND runs.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// A job that runs until end() is called, then exits 11.
struct BlockingJob {
  TempDir dir;

  template <class Servers>
  Run start(const Servers& servers, const std::vector<std::string>& options) {
    Run run = probe_job(servers, options,
                        {"touch", dir.file("in"), "await", dir.file("go"), "exit", "11"})
                  .start();
    REQUIRE(wait_until([this] { return exists(dir.file("in")); }));
    return run;
  }
  void end(Run& run) {
    touch(dir.file("go"));
    CHECK_EXIT(run.wait(), exit_with(11));
  }
};

TEST_CASE("retake: a deleted key is reacquired with a higher fencing token, which is logged") {
  RedisServer server;
  BlockingJob job;
  Run run = job.start(server, {"--ttl", "1s", "--on-lost", "retake"});
  const std::string token = server.get(kJobKey).value_or("");
  const long long fence = std::stoll(server.get(kJobFence).value_or("0"));
  for (int i = 1; i <= 2; ++i) {
    server.del(kJobKey);
    REQUIRE(wait_until([&] { return server.get(kJobKey) == token; }));
    CHECK(std::stoll(server.get(kJobFence).value_or("0")) == fence + i);
  }
  job.end(run);
  CHECK(contains(run.err(), "reacquired with fencing token " + std::to_string(fence + 1)));
  CHECK(only_records_left(server));
}

TEST_CASE("retake: the key is restored after an empty restart of all of 1 or 3 servers") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{3}}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    BlockingJob job;
    Run run = job.start(quorum, {"--ttl", "5s", "--on-lost", "retake"});
    const std::string token = quorum.majority_value(kJobKey);
    quorum.each(0, servers, [](RedisServer& server) { server.kill9(); });
    quorum.each(0, servers, [](RedisServer& server) { server.restart_empty(); });
    CHECK(wait_until([&] { return quorum.count(kJobKey, token) == servers; }));
    job.end(run);
    CHECK(quorum.only_records_left());
  }
}

TEST_CASE("retake: if another client now holds the lock, it keeps it and COMMAND is stopped") {
  RedisServer server;
  BlockingJob job;
  Run run = job.start(server, {"--ttl", "1s", "--on-lost", "retake"});
  server.set_px(kJobKey, "somebody", 60'000);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(server.get(kJobKey) == "somebody");
}

TEST_CASE("retake: COMMAND is stopped if another run held the lock in the meantime") {
  RedisServer server;
  BlockingJob job;
  Run run = job.start(server, {"--ttl", "6s", "--on-lost", "retake"});
  server.del(kJobKey);
  CHECK_EXIT(probe_job(server, {}, {}).run(), exit_with(0));
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK_MESSAGE(!contains(run.err(), "overloaded"), run.err());
  CHECK(only_records_left(server));
}

TEST_CASE("retake: COMMAND is still stopped if the server remains unresponsive") {
  RedisServer server;
  BlockingJob job;
  Run run = job.start(server, {"--ttl", "2s", "--on-lost", "retake"});
  server.pause();
  CHECK_EXIT(run.wait(), exit_with(122));
  server.resume();
}

TEST_CASE("warn: COMMAND continues after one warning, and its exit status is propagated") {
  RedisServer server;
  for (const bool unresponsive : {false, true}) {
    CAPTURE(unresponsive);
    BlockingJob job;
    Run run = job.start(server, {"--ttl", "1s", "--on-lost", "warn"});
    if (unresponsive) {
      server.pause();
    } else {
      server.set_px(kJobKey, "somebody", 60'000);
    }
    const auto lines = [&run] {
      const std::string output = run.err();
      return std::count(output.begin(), output.end(), '\n');
    };
    REQUIRE(wait_until([&run] { return contains(run.err(), phrase::kLeaseLost + ": "); }));
    CHECK(contains(run.err(), "other hosts may start it"));
    if (unresponsive) server.resume();
    job.end(run);
    CHECK(lines() == 1);
    if (!unresponsive) CHECK(server.get(kJobKey) == "somebody");
    server.del(kJobKey);
  }
}

TEST_CASE("warn: --max-run and a killed runner still terminate the job") {
  RedisServer server;
  CHECK_EXIT(probe_job(server, {"--on-lost", "warn", "--max-run", "300ms", "-k", "200ms"},
                       {"await", "/never"})
                 .run(),
             exit_with(124));
  BlockingJob job;
  Run run = job.start(server, {"--ttl", "1s", "--on-lost", "warn"});
  const pid_t command = run.command();
  run.signal(SIGKILL);
  CHECK(wait_until([command] { return !is_running(command); }));
}

}  // namespace
}  // namespace redlock::test
