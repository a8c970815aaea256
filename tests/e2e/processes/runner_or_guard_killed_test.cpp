// If the runner or the guard fails, the job's process tree is killed before another job can start.
#include <doctest/doctest.h>
#include <signal.h>

#include "support/jobs/escaping_processes.h"
#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

/// A holder whose job has six kinds of child process, and a contender that waits for the lock.
struct HandoffFixture {
  RedisServer server;
  TempDir dir;
  std::string log = dir.file("log");
  std::string go = dir.file("go");

  Launch holder(const std::vector<std::string>& options = {"--ttl", "2s"}) {
    std::vector<std::string> actions{"enter", log, "first"};
    for (const std::string& shape : kCommonProcessKinds) {
      actions.insert(actions.end(), {"spawn", shape, log, "first"});
    }
    actions.insert(actions.end(), {"beat-forever", log, "first"});
    return probe_job(server, options, actions);
  }

  Run start_holder(const Launch& launch) {
    Run run = launch.start();
    REQUIRE(wait_until([this] {
      return pids_of(read_log(log), "first").size() == kCommonProcessKinds.size() + 1;
    }));
    return run;
  }

  Run start_contender() {
    Run run =
        probe_job(server, {"--ttl", "10s", "-w", "30s"},
                  {"enter", log, "second", "beat-until", log, "second", go, "leave", log, "second"})
            .start();
    server.reset_counters();
    REQUIRE(wait_until([this] { return server.script_calls() > 0; }));
    return run;
  }

  /// Waits for the contender's COMMAND to start; no process of the first job may remain by then.
  void check_handoff() {
    REQUIRE(wait_until([this] { return entry_time(read_log(log), "second") >= 0; }));
    for (const pid_t pid : pids_of(read_log(log), "first")) {
      CAPTURE(pid);
      CHECK(!is_running(pid));
    }
  }

  void finish(Run& contender) {
    touch(go);
    CHECK_EXIT(contender.wait(), exit_with(0));
    CHECK(overlap(read_log(log)) == "");
    CHECK(only_records_left(server));
  }
};

TEST_CASE("kill -9 of the runner kills the whole tree before the lock is free") {
  HandoffFixture fixture;
  Run holder = fixture.start_holder(fixture.holder());
  Run contender = fixture.start_contender();
  holder.signal(SIGKILL);
  fixture.check_handoff();
  CHECK_EXIT(holder.wait(), killed_by(SIGKILL));
  fixture.finish(contender);
}

TEST_CASE("kill -9 of the guard kills the whole tree, then releases the lock and exits 122") {
  HandoffFixture fixture;
  Run holder = fixture.start_holder(fixture.holder());
  Run contender = fixture.start_contender();
  ::kill(holder.guard(), SIGKILL);
  fixture.check_handoff();
  CHECK_EXIT(holder.wait(), exit_with(122));
  CHECK(contains(holder.err(), "lease abandoned: the guard process was killed"));
  fixture.finish(contender);
}

TEST_CASE("if the runner is stopped past its lease, the job is killed and the lock not retaken") {
  HandoffFixture fixture;
  Run holder = fixture.start_holder(fixture.holder());
  Run contender = fixture.start_contender();
  holder.signal(SIGSTOP);
  fixture.check_handoff();
  const auto contender_token = fixture.server.get(kJobKey);
  holder.signal(SIGCONT);
  CHECK_EXIT(holder.wait(), exit_with(122));
  CHECK(fixture.server.get(kJobKey) == contender_token);
  fixture.finish(contender);
}

TEST_CASE("a runner that resumes before the stop deadline does not affect the job") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {"--ttl", "4s"},
                      {"touch", dir.file("in"), "await", dir.file("go"), "exit", "11"})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  run.signal(SIGSTOP);
  sleep_for(milliseconds(800));  // the stop deadline is always at least 1.4 s away
  run.signal(SIGCONT);
  // A remaining TTL this high proves that the runner has renewed since it resumed.
  CHECK(wait_until([&server] { return server.pttl(kJobKey) > 3'300; }));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(11));
}

TEST_CASE("kill -9 of the runner kills a COMMAND that ignores TERM and has no children") {
  HandoffFixture fixture;
  Run holder = probe_job(fixture.server, {"--ttl", "2s", "-k", "200ms"},
                         {"ignore", "15", "enter", fixture.log, "first", "beat-forever",
                          fixture.log, "first"})
                   .start();
  REQUIRE(wait_until([&fixture] { return count(read_log(fixture.log), "beat", "first") > 0; }));
  Run contender = fixture.start_contender();
  holder.signal(SIGKILL);
  fixture.check_handoff();
  fixture.finish(contender);
}

TEST_CASE("after kill -9 of the runner the job receives TERM, then KILL after the grace period") {
  HandoffFixture fixture;
  const std::string signals = fixture.dir.file("signals");
  Run holder = probe_job(fixture.server, {"--ttl", "10s", "-k", "1s"},
                         {"count", signals, "15", "enter", fixture.log, "first", "beat-forever",
                          fixture.log, "first"})
                   .start();
  REQUIRE(wait_until([&fixture] { return count(read_log(fixture.log), "beat", "first") > 0; }));
  const pid_t job = holder.command();
  const std::int64_t killed = boottime_ns();
  holder.signal(SIGKILL);
  CHECK(wait_until([job] { return !is_running(job); }));
  CHECK(read_file(signals) == "15\n");
  CHECK(last_activity_time(read_log(fixture.log), "first") > killed + 500'000'000);
  CHECK(last_activity_time(read_log(fixture.log), "first") < killed + 5'000'000'000);
}

TEST_CASE("COMMAND does not run if its exec would complete after the lease expires") {
  // Only the guard remains active, and it is blocked waiting for the exec.
  for (const auto& [signal, renews] :
       {std::pair(SIGKILL, false), std::pair(SIGSTOP, false), std::pair(SIGSTOP, true)}) {
    CAPTURE(signal);
    CAPTURE(renews);
    RedisServer server;
    const TempDir dir;
    Run run = Launch({binary(), "-r", server.url(), "--ttl", "3s", "job", probe(), "touch",
                      dir.file("ran")})
                  .env("LD_PRELOAD", RR_SLOW_EXEC)
                  .env("RR_EXEC_DELAY_MS", "10000")
                  .start();
    const pid_t guard = run.guard();
    std::vector<pid_t> children;
    run.run_until(
        [&] { return server.exists(kJobKey) && !(children = children_of(guard)).empty(); });
    server.reset_counters();
    if (renews) run.run_until([&server] { return server.script_calls() > 0; });

    run.signal(signal);
    CHECK(wait_until([&server] { return !server.exists(kJobKey); }));
    CHECK(!is_running(children[0]));
    CHECK(!exists(dir.file("ran")));
    run.signal(SIGCONT);
    CHECK_EXIT(run.wait(), signal == SIGKILL ? killed_by(SIGKILL) : exit_with(122));
  }
}

TEST_CASE("a lost lease sends TERM before KILL, including to processes in other sessions") {
  HandoffFixture fixture;
  Run holder = fixture.start_holder(fixture.holder({"--ttl", "6s"}));
  fixture.server.del(kJobKey);
  CHECK_EXIT(holder.wait(), exit_with(122));
  CHECK(count(read_log(fixture.log), "term", "first") == 1);
  for (const pid_t pid : pids_of(read_log(fixture.log), "first")) CHECK(!is_running(pid));
}

TEST_CASE("descendants that ignore TERM are killed even if COMMAND exits on TERM") {
  HandoffFixture fixture;
  Run holder =
      probe_job(fixture.server, {"--ttl", "2s"},
                {"enter", fixture.log, "first", "spawn", "session", fixture.log, "first", "spawn",
                 "daemon", fixture.log, "first", "beat-forever", fixture.log, "first"})
          .start();
  REQUIRE(wait_until([&fixture] { return pids_of(read_log(fixture.log), "first").size() == 3; }));
  Run contender = fixture.start_contender();
  fixture.server.pause();
  const std::int64_t paused = boottime_ns();
  const auto tree = pids_of(read_log(fixture.log), "first");
  for (const pid_t pid : tree) CHECK(wait_until([pid] { return !is_running(pid); }));
  CHECK(last_activity_time(read_log(fixture.log), "first") < paused + 2'000'000'000);
  fixture.server.resume();
  CHECK_EXIT(holder.wait(), exit_with(122));
  fixture.check_handoff();
  fixture.finish(contender);
}

TEST_CASE("no job process survives when timeout -s KILL kills redlock-run") {
  HandoffFixture fixture;
  Launch wrapped({"timeout", "-s", "KILL", "2", binary(), "-r", fixture.server.url(), "--ttl", "2s",
                  "job", probe()});
  wrapped.args({"enter", fixture.log, "first", "spawn", "deaf", fixture.log, "first", "spawn",
                "daemon", fixture.log, "first", "beat-forever", fixture.log, "first"});
  Run run = wrapped.start();
  REQUIRE(wait_until([&fixture] { return pids_of(read_log(fixture.log), "first").size() == 3; }));
  run.wait();
  for (const pid_t pid : pids_of(read_log(fixture.log), "first")) {
    CHECK(wait_until([pid] { return !is_running(pid); }));
  }
}

}  // namespace
}  // namespace redlock::test
