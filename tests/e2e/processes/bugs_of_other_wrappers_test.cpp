// Regression tests for classes of bugs found in other command wrappers.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <cstdlib>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

TEST_CASE("a lost lease terminates a shell's child as well as the shell") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run = redlock(server, {"--ttl", "3s", "job", "sh", "-c", "\"$@\" & wait", "sh", probe(),
                             "beat-forever", log, "a"})
                .start();
  REQUIRE(wait_until([&log] { return count(read_log(log), "beat") > 0; }));
  const pid_t program = pids_of(read_log(log), "a").front();
  REQUIRE(program != run.command());
  const std::int64_t expires = server.pause_and_get_expiry(kJobKey);
  CHECK(wait_until([program] { return !is_running(program); }));
  CHECK(boottime_ns() < expires);
  CHECK_SAFETY(last_activity_time(read_log(log), "a") < expires);
  server.resume();
  CHECK_EXIT(run.wait(), exit_with(122));
}

TEST_CASE("the lock is released only after a killed COMMAND has freed its memory and exited") {
  const TempDir dir;
  for (const bool by_signal : {true, false}) {
    RedisServer server;
    const std::string filled = dir.file(by_signal ? "a" : "b");
    Run run = probe_job(server, {"--ttl", "60s"},
                        {"fill", "200", "touch", filled, "await", dir.file("never")})
                  .start();
    REQUIRE(wait_until([&filled] { return exists(filled); }));
    const pid_t command = run.command();
    const std::int64_t deadline = boottime_ns() + 20'000'000'000;
    if (by_signal) {
      run.signal(SIGTERM);
    } else {
      ::kill(run.guard(), SIGKILL);
    }
    while (server.exists(kJobKey) && boottime_ns() < deadline) continue;
    CHECK(!is_running(command));
    CHECK_EXIT(run.wait(), by_signal ? killed_by(SIGTERM) : exit_with(122));
  }
}

TEST_CASE("without subreaper support, as under qemu-user, COMMAND runs with a warning") {
  RedisServer server;
  const TempDir dir;
  const ProcessResult result =
      under_strace(redlock(server, {"job", "sh", "-c", "exit 3"}), dir.file("strace"),
                   {"-f", "-e", "trace=prctl", "-e", "inject=prctl:error=EINVAL"})
          .run();
  CHECK_EXIT(result, exit_with(3));
  CHECK(contains(result.err, "may outlive the lock: this system"));
  CHECK(!server.exists(kJobKey));
}

TEST_CASE("a setuid COMMAND is terminated when the runner is killed") {
  SKIP_UNLESS(is_privileged());
  const Unprivileged user;
  RedisServer server;
  const std::string log = user.file("log");
  Run run = user.job(server, {"--ttl", "10s", "-k", "200ms"},
                     {user.setuid_probe(), "ignore", "15", "beat-forever", log, "a"})
                .start();
  REQUIRE(wait_until([&log] { return count(read_log(log), "beat") > 0; }));
  const pid_t command = run.command();
  run.signal(SIGKILL);
  CHECK(wait_until([command] { return !is_running(command); }));
}

TEST_CASE("if the runner and the guard are killed, COMMAND is killed too and the lock expires") {
  RedisServer server;
  const TempDir dir;
  Run run =
      probe_job(server, {"--ttl", "2s"}, {"touch", dir.file("in"), "await", dir.file("never")})
          .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const pid_t command = run.command();
  const pid_t guard = run.guard();
  run.signal(SIGKILL);
  ::kill(guard, SIGKILL);
  CHECK(wait_until([command] { return !is_running(command); }));
  const Stopwatch watch;
  CHECK_EXIT(redlock(server, {"-w", "30s", "job", "true"}).run(), exit_with(0));
  CHECK(watch.elapsed() < milliseconds(4'000));
}

TEST_CASE("a daemon that keeps COMMAND's pipe open delays neither the exit nor the release") {
  RedisServer server;
  const Pipe pipe;
  const ProcessResult result = redlock(server, {"job", "sh", "-c", "setsid sleep 30 & exit 7"})
                                   .descriptor(1, pipe.writer.get())
                                   .descriptor(2, pipe.writer.get())
                                   .run();
  CHECK_EXIT(result, exit_with(7));
  CHECK(result.elapsed < milliseconds(10'000));
  CHECK(only_records_left(server));
}

TEST_CASE("inherited children are neither waited for nor mistaken for COMMAND") {
  RedisServer server;
  // The shell execs the runner; its children exit before, during and after COMMAND.
  const std::string script = "sleep 0.01 & sleep 0.1 & sh -c 'exit 3' & exec \"$@\"";
  for (int round = 0; round < 5; ++round) {
    const ProcessResult result =
        Launch({"sh", "-c", script, "sh", binary(), "-r", server.url(), "job", "sh", "-c",
                "sleep 0.0" + std::to_string(round) + "; exit 7"})
            .run();
    CHECK_EXIT(result, exit_with(7));
    CHECK(result.err == "");
  }
  CHECK(only_records_left(server));
}

TEST_CASE("the process tree is killed without PATH, so neither ps nor kill is required") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run =
      probe_job(server, {"--ttl", "2s", "-k", "100ms"},
                {"spawn", "daemon", log, "a", "spawn", "deaf", log, "a", "beat-forever", log, "a"})
          .without_env("PATH")
          .start();
  REQUIRE(wait_until([&log] { return pids_of(read_log(log), "a").size() == 3; }));
  server.del(kJobKey);
  CHECK_EXIT(run.wait(), exit_with(122));
  for (const pid_t pid : pids_of(read_log(log), "a")) CHECK(!is_running(pid));
}

TEST_CASE("a cleanup process started after TERM gets the full grace period and no TERM") {
  RedisServer server;
  const TempDir dir;
  // TERM would kill the cleanup process, so it must start after the signal has been sent.
  const std::string script =
      "trap '\"$@\"; exit 0' TERM; touch " + dir.file("in") + "; while :; do sleep 0.02; done";
  Run run = redlock(server, {"--ttl", "6s", "-k", "1500ms", "job", "sh", "-c", script, "sh", "sh",
                             "-c", "sleep 0.7; touch " + dir.file("clean")})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  server.del(kJobKey);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(exists(dir.file("clean")));
}

TEST_CASE("the lock is held for a leftover process whose main thread has exited") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run = probe_job(server, {"--ttl", "1s"},
                      {"spawn", "leaderless", log, "a", "await", dir.file("go"), "exit", "11"})
                .start();
  REQUIRE(wait_until([&log] { return count(read_log(log), "beat") > 0; }));
  const pid_t leftover = pids_of(read_log(log), "a").front();
  REQUIRE(wait_until([leftover] { return process_stat(leftover)->state == 'Z'; }));
  touch(dir.file("go"));
  CHECK(holds_for(milliseconds(500), [&] { return server.exists(kJobKey) && !run.ended(); }));
  ::kill(leftover, SIGKILL);
  CHECK_EXIT(run.wait(), exit_with(11));
}

TEST_CASE("a stopped guard does not let the job outlive the lease") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run = probe_job(server, {"--ttl", "2s", "-k", "200ms", "--kill-margin", "500ms"},
                      {"enter", log, "a", "spawn", "daemon", log, "a", "beat-forever", log, "a"})
                .start();
  REQUIRE(wait_until([&log] { return pids_of(read_log(log), "a").size() == 2; }));
  const pid_t guard = run.guard();
  ::kill(guard, SIGSTOP);
  REQUIRE(wait_until([guard] { return process_stat(guard)->state == 'T'; }));
  const std::int64_t expires = server.pause_and_get_expiry(kJobKey);
  for (const pid_t pid : pids_of(read_log(log), "a")) {
    CHECK(wait_until([pid] { return !is_running(pid); }, milliseconds(5'000)));
  }
  CHECK_SAFETY(last_activity_time(read_log(log), "a") < expires);
  server.resume();
  ::kill(guard, SIGCONT);
  CHECK_EXIT(run.wait(), exit_with(122));
}

TEST_CASE("a nested job is killed if the outer lease is lost or the inner runner is killed") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  for (const bool outer : {true, false}) {
    const std::string name = outer ? "a" : "b";
    Run run = redlock(server, {"--ttl",  "2s",    "-k",           "200ms",        "outer" + name,
                               binary(), "-r",    server.url(),   "--ttl",        "60s",
                               "-k",     "100ms", "inner" + name, probe(),        "spawn",
                               "daemon", log,     name,           "beat-forever", log,
                               name})
                  .env("RR_MARK", dir.path())
                  .start();
    REQUIRE(wait_until([&] { return pids_of(read_log(log), name).size() == 2; }));
    const std::vector<pid_t> inner = children_of(run.guard());
    REQUIRE(inner.size() == 1);
    if (outer) {
      server.del("lock:outer" + name);
    } else {
      ::kill(inner.front(), SIGKILL);
    }
    CHECK_EXIT(run.wait(), outer ? exit_with(122) : killed_by(SIGKILL));
    CHECK(wait_until([&dir] { return processes_with_env("RR_MARK=" + dir.path()).empty(); }));
  }
}

}  // namespace
}  // namespace redlock::test
