// The lease is renewed while the server is reachable; otherwise the job is killed before expiry.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <functional>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

/// A job that logs heartbeats until the file `go` exists, then exits 11.
struct HeartbeatJob {
  RedisServer server;
  TempDir dir;
  std::string log = dir.file("log");
  std::string go = dir.file("go");

  Run start(const std::vector<std::string>& options) {
    Run run = probe_job(server, options,
                        {"enter", log, "job", "spawn", "deaf", log, "job", "beat-until", log, "job",
                         go, "exit", "11"})
                  .start();
    REQUIRE(wait_until([this] { return pids_of(read_log(log), "job").size() == 2; }));
    return run;
  }

  /// Processes of the job that are still alive.
  std::size_t alive() const {
    const auto pids = pids_of(read_log(log), "job");
    return static_cast<std::size_t>(std::count_if(pids.begin(), pids.end(), is_running));
  }

  void check_completes(Run& run) {
    CHECK(alive() == 2);
    for (const pid_t pid : children_of(run.command())) ::kill(pid, SIGKILL);
    touch(go);
    CHECK_EXIT(run.wait(), exit_with(11));
    CHECK(only_records_left(server));
  }
};

TEST_CASE("if the server hangs, the job is killed before the lease expires and the run exits 122") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "2s"});
  job.server.pause();
  const std::int64_t paused = boottime_ns();
  CHECK_EXIT(run.wait(), exit_with(122));
  // No renewal can have succeeded after the pause, which bounds the lease.
  CHECK(last_activity_time(read_log(job.log), "job") < paused + 2'000'000'000);
  CHECK(job.alive() == 0);
  CHECK(run.err().find("redlock-run: ") == 0);
  CHECK(contains(run.err(), "127.0.0.1:" + std::to_string(job.server.port())));
  CHECK(contains(run.err(), "it could not be renewed in time"));
  job.server.resume();
}

TEST_CASE("if the server crashes, the job is killed before lease expiry and the run exits 122") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "2s"});
  job.server.kill9();
  const std::int64_t died = boottime_ns();
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(last_activity_time(read_log(job.log), "job") < died + 2'000'000'000);
  CHECK(job.alive() == 0);
}

TEST_CASE("a server that recovers before the stop deadline does not affect the job") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "4s"});
  for (int round = 0; round < 3; ++round) {
    job.server.pause();
    sleep_for(milliseconds(800));  // the stop deadline is always at least 1.4 s away
    job.server.resume();
    CHECK(wait_until([&job] { return job.server.pttl(kJobKey) > 3'300; }));
  }
  job.check_completes(run);
}

TEST_CASE("connections closed by the server are re-established without affecting the job") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "2s"});
  for (int round = 0; round < 3; ++round) {
    job.server.command({"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"});
    job.server.reset_counters();
    CHECK(wait_until([&job] { return job.server.script_calls() > 0; }));
    CHECK(wait_until([&job] { return job.server.pttl(kJobKey) > 1'500; }));
  }
  job.check_completes(run);
}

TEST_CASE("SCRIPT FLUSH between renewals does not affect the job") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "2s"});
  for (int round = 0; round < 3; ++round) {
    job.server.command({"SCRIPT", "FLUSH"});
    CHECK(wait_until([&job] { return job.server.pttl(kJobKey) > 1'800; }));
    CHECK(wait_until([&job] { return job.server.pttl(kJobKey) < 1'700; }));
  }
  job.check_completes(run);
}

TEST_CASE("a held lock can be renewed and released on a server that is out of memory") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "2s"});
  job.server.command({"CONFIG", "SET", "maxmemory", "1"});
  REQUIRE(job.server.command({"SET", "x", "y"}).text.find("OOM") == 0);
  CHECK(holds_for(milliseconds(4'000), [&job] { return job.server.pttl(kJobKey) > 0; }));
  job.check_completes(run);
}

/// `interfere` removes the lock of a running job (TTL 3 s); the next renewal must detect the loss.
void check_lost(const std::function<void(RedisServer&)>& interfere) {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "3s"});
  interfere(job.server);
  const Stopwatch watch;
  CHECK_EXIT(run.wait(), exit_with(122));
  // A renewal interval of 1 s, a grace period of 0.75 s, and a margin for a loaded machine.
  CHECK(watch.elapsed() < milliseconds(3'000));
  CHECK(job.alive() == 0);
  CHECK(run.err().find("redlock-run: job: ") == 0);
}

TEST_CASE("deleting the key stops the job at the next renewal with status 122") {
  check_lost([](RedisServer& server) { server.del(kJobKey); });
}

TEST_CASE("FLUSHALL stops the job at the next renewal with status 122") {
  check_lost([](RedisServer& server) { server.command({"FLUSHALL"}); });
}

TEST_CASE("an empty restart of the server stops the job at the next renewal with status 122") {
  check_lost([](RedisServer& server) {
    server.kill9();
    server.restart();
  });
}

TEST_CASE("a key overwritten by another client stops the job with status 122 and is preserved") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "3s"});
  job.server.set_px(kJobKey, "somebody-else", 60'000);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(job.server.get(kJobKey) == "somebody-else");
  CHECK(job.server.pttl(kJobKey) > 30'000);
  CHECK(job.alive() == 0);
}

TEST_CASE("a key replaced by another data type stops the job with status 122 and is preserved") {
  HeartbeatJob job;
  Run run = job.start({"--ttl", "3s"});
  job.server.del(kJobKey);
  job.server.command({"RPUSH", kJobKey, "x"});
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(job.server.command({"TYPE", kJobKey}).text == "list");
}

TEST_CASE("a lost lock detected after COMMAND has exited causes a warning, not status 122") {
  RedisServer server;
  const std::string steal =
      "redis-cli -p " + std::to_string(server.port()) + " set lock:job thief >/dev/null; exit 11";
  const ProcessResult result = redlock(server, {"job", "sh", "-c", steal}).run();
  CHECK_EXIT(result, exit_with(11));
  CHECK(result.err.find("redlock-run: job: ") == 0);
  CHECK(server.get(kJobKey) == "thief");
}

TEST_CASE("status 122 overrides the status of a COMMAND that exits during the grace period") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {"--ttl", "3s"},
                      {"count", dir.file("signals"), "15", "touch", dir.file("in"), "await",
                       dir.file("signals"), "exit", "0"})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  server.del(kJobKey);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(read_file(dir.file("signals")) == "15\n");
}

TEST_CASE("a lost lease sends --signal first, or only KILL with -k 0") {
  RedisServer server;
  const TempDir dir;
  for (const bool kill_at_once : {false, true}) {
    const std::string signals = dir.file(kill_at_once ? "killed" : "stopped");
    Run run =
        probe_job(server, {"--ttl", "3s", "--signal", "INT", "-k", kill_at_once ? "0" : "500ms"},
                  {"count", signals, "2,15", "touch", signals, "await", dir.file("never")})
            .start();
    REQUIRE(wait_until([&signals] { return exists(signals); }));
    server.del(kJobKey);
    CHECK_EXIT(run.wait(), exit_with(122));
    CHECK(read_file(signals) == std::string(kill_at_once ? "" : "2\n"));
  }
}

/// Some services bill each command. redlock-run-servers(7) states this number under Upstash.
TEST_CASE("a renewal costs four commands: the script, one PEXPIRE and two GET") {
  HeartbeatJob job;
  const Run run = job.start({"--ttl", "3s"});
  job.server.reset_counters();
  REQUIRE(wait_until([&job] { return job.server.calls("pexpire") >= 2; }));
  // Renewals continue while the counters are read, so each count lies between two bounds.
  const long long fewest = job.server.script_calls();
  const long long extensions = job.server.calls("pexpire");
  const long long reads = job.server.calls("get");
  const long long most = job.server.script_calls();
  CHECK((fewest <= extensions && extensions <= most));
  CHECK((2 * fewest <= reads && reads <= 2 * most));
  for (const char* command : {"set", "del", "pttl"}) CHECK(job.server.calls(command) == 0);
}

}  // namespace
}  // namespace redlock::test
