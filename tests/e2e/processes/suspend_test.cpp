// Suspending and resuming: a short stop loses nothing, and a long one does not block other runs.
#include <doctest/doctest.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>

#include "support/jobs/job_log.h"
#include "support/network/proxy.h"
#include "support/processes/process.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

bool is_stopped(pid_t pid) {
  const auto stat = process_stat(pid);
  return stat && stat->state == 'T';
}

TEST_CASE("a suspended waiter does not block other runs, and resumes waiting on CONT") {
  RedisServer server;
  const TempDir dir;
  const Terminal terminal;
  server.set_px(kJobKey, "holder", 60'000);
  server.reset_counters();
  Run waiter = redlock(server, {"-w", "60s", "job", "touch", dir.file("ran")})
                   .on_terminal(terminal.path())
                   .start();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  // The runner is a session leader, so its process group is orphaned and TSTP alone does not stop
  // it.
  waiter.signal(SIGTSTP);
  waiter.signal(SIGSTOP);
  REQUIRE(wait_until([&waiter] { return is_stopped(waiter.pid()); }));
  server.del(kJobKey);
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
  CHECK(!exists(dir.file("ran")));
  waiter.signal(SIGCONT);
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(exists(dir.file("ran")));
  CHECK(only_records_left(server));
}

TEST_CASE("the wait timeout keeps running while a waiter is stopped") {
  RedisServer server;
  // A holder that notifies its waiters, so that no request is in flight after the second reply.
  server.set_px(kJobKey, std::string(32, 'a') + ".1@host:1:1", 60'000);
  Run waiter = redlock(server, {"-vv", "-w", "4s", "job", "true"}).start();
  waiter.run_until([&waiter] { return contains(waiter.err(), "#2 held"); });
  waiter.signal(SIGSTOP);
  REQUIRE(wait_until([&waiter] { return is_stopped(waiter.pid()); }));
  sleep_for(milliseconds(4'100));
  const Stopwatch continued;
  waiter.signal(SIGCONT);
  // The last reply is too old to show that the lock is still held.
  CHECK_EXIT(waiter.wait(), exit_with(69));
  CHECK(contains(waiter.err(), "this host was suspended"));
  CHECK(continued.elapsed() < milliseconds(1'500));
}

TEST_CASE("STOP to a COMMAND in its own process group does not stop the runner or renewals") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {"--ttl", "1s"},
                      {"touch", dir.file("in"), "await", dir.file("go"), "exit", "11"})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const pid_t command = run.command();
  ::kill(command, SIGSTOP);
  REQUIRE(wait_until([command] { return is_stopped(command); }));
  touch(dir.file("go"));
  CHECK(holds_for(milliseconds(2'000), [&] { return server.exists(kJobKey) && !run.ended(); }));
  CHECK(!is_stopped(run.pid()));
  // The runner forwards CONT to the stopped COMMAND.
  run.signal(SIGCONT);
  CHECK_EXIT(run.wait(), exit_with(11));
}

TEST_CASE("CONT does not reach a COMMAND that is not stopped") {
  RedisServer server;
  const TempDir dir;
  const std::string signals = dir.file("signals");
  Run run = probe_job(server, {},
                      {"count", signals, "10,18", "touch", dir.file("in"), "await", dir.file("go")})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  run.signal(SIGCONT);
  run.signal(SIGUSR1);  // a marker to wait for
  CHECK(wait_until([&] { return read_file(signals) == "10\n"; }));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(read_file(signals) == "10\n");
}

TEST_CASE("if the runner and COMMAND are stopped, COMMAND is killed and the run exits 122") {
  RedisServer server;
  const TempDir dir;
  Run run =
      probe_job(server, {"--ttl", "1s"}, {"touch", dir.file("in"), "await", dir.file("never")})
          .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const pid_t command = run.command();
  ::kill(command, SIGSTOP);
  run.signal(SIGSTOP);
  CHECK(wait_until([&] { return !is_running(command); }));
  run.signal(SIGCONT);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(only_records_left(server));
}

TEST_CASE("a runner that resumes after the stop deadline does not blame its healthy server") {
  RedisServer server;
  Proxy network(server.port());
  const TempDir dir;
  // The stop deadline is 2.4 s after a renewal, and the lease ends after 5.9 s.
  Run run = redlock({"-r", network.url(), "-vv", "--ttl", "6s", "-k", "3s", "job", probe(), "touch",
                     dir.file("in"), "await", dir.file("never")})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const pid_t command = run.command();
  SUBCASE("between two renewals") {}
  SUBCASE("while a renewal is pending") {
    SKIP_UNLESS(full_size());
    network.freeze();
    run.run_until([&run] { return contains(run.err(), ": renew #"); });
  }

  run.signal(SIGSTOP);
  network.pass();
  CHECK(wait_until([&] { return !is_running(command); }));
  // A stop of the runner is noticed only if it is longer than the renewal interval.
  sleep_for(milliseconds(is_full_size() ? 2'000 : 0));
  run.signal(SIGCONT);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK_MESSAGE(contains(run.err(), "in time (redlock-run was suspended"), run.err());
}

/// A job that runs `first` and then waits for end(), while its runner is stopped.
struct JobOfStoppedRunner {
  explicit JobOfStoppedRunner(const std::vector<std::string>& options,
                              const std::string& first = ":")
      : run(redlock(server, options)
                .args({"job", "sh", "-c", first + "\nexec \"$0\" touch in await go", probe()})
                .cwd(dir.path())
                .start()) {
    run.run_until([this] { return exists(dir.file("in")); });
    command = run.command();
    run.signal(SIGSTOP);
    REQUIRE(wait_until([this] { return is_stopped(run.pid()); }));
  }
  void end() {
    touch(dir.file("go"));
    REQUIRE(wait_until([this] { return !is_running(command); }));
  }
  void await_expiry() {
    REQUIRE(wait_until([this] { return !server.exists(kJobKey); }));
  }
  ProcessResult resume() {
    run.signal(SIGCONT);
    return run.wait();
  }

  RedisServer server;
  TempDir dir;
  Run run;
  pid_t command = 0;
};

TEST_CASE("--max-run stops the job while the runner is stopped") {
  JobOfStoppedRunner job({"--max-run", "1s", "--ttl", "5m"});
  CHECK(wait_until([&job] { return !is_running(job.command); }));
  CHECK_EXIT(job.resume(), exit_with(124));
}

TEST_CASE("--max-run ends a run that is suspended together with COMMAND") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"--pgrp", "share", "--max-run", "500ms", "-k", "0", "job", "sh", "-c",
                              "kill -STOP $$"})
                 .run(),
             exit_with(124));
  CHECK(only_records_left(server));
}

TEST_CASE("a job that has ended under its lease succeeds even if the runner resumes after that") {
  JobOfStoppedRunner job({"--ttl", "2s", "-k", "200ms", "--once-for", "today"},
                         "setsid sleep 100 & echo $! > daemon");
  job.end();
  job.await_expiry();

  const ProcessResult result = job.resume();
  CHECK_EXIT(result, exit_with(0));
  CHECK_MESSAGE(contains(result.err, "the lease expired after COMMAND had ended"), result.err);
  CHECK(is_running(std::stoi(read_file(job.dir.file("daemon")))));
  CHECK_EXIT(redlock(job.server, {"--once-for", "today", "job", "false"}).run(), exit_with(0));
}

TEST_CASE("a job that has outlived its lease while runner and guard were stopped has failed") {
  JobOfStoppedRunner job({"--ttl", "2s"});
  const pid_t guard = job.run.guard();
  ::kill(guard, SIGSTOP);
  job.await_expiry();
  job.end();

  ::kill(guard, SIGCONT);
  REQUIRE(wait_until([guard] { return !is_running(guard); }));
  CHECK_EXIT(job.resume(), exit_with(122));
}

TEST_CASE("a runner that stalls before it has seen COMMAND start does not blame the file system") {
  RedisServer server;
  Run run = redlock(server, {"--ttl", "2s", "job", "sleep", "100"})
                .env("LD_PRELOAD", RR_SLOW_EXEC)
                .env("RR_EXEC_DELAY_MS", "500")
                .start();
  const pid_t guard = run.guard();
  REQUIRE(wait_until([guard] { return !children_of(guard).empty(); }));
  run.signal(SIGSTOP);
  REQUIRE(wait_until([guard] { return !is_running(guard); }));

  run.signal(SIGCONT);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK_MESSAGE(contains(run.err(), "in time (redlock-run was suspended"), run.err());
}

TEST_CASE("on a terminal, resuming only COMMAND also resumes the runner") {
  // cpulimit and debuggers do this.
  RedisServer server;
  const TempDir dir;
  const Terminal terminal;
  Run run = probe_job(server, {"--ttl", "2s"}, {"touch", dir.file("in"), "await", dir.file("go")})
                .on_terminal(terminal.path())
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const pid_t command = run.command();
  for (int round = 0; round < 40; ++round) {
    ::kill(command, SIGSTOP);
    // Vary the delay from before the runner detects the stop until well after it has stopped too.
    sleep_for(milliseconds(round % 8));
    ::kill(command, SIGCONT);
  }
  const auto runner_stopped = [&run] { return process_stat(run.pid())->state == 'T'; };
  CHECK(wait_until([&runner_stopped] { return !runner_stopped(); }));
  CHECK(holds_for(milliseconds(2'500), [&] { return is_running(command); }));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("COMMAND's status survives many stop and continue events while the runner is stopped") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {"--ttl", "2m"},
                      {"touch", dir.file("in"), "await", dir.file("go"), "exit", "7"})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const pid_t command = run.command();
  const auto state = [command] { return process_stat(command)->state; };
  run.signal(SIGSTOP);
  for (int round = 0; round < 400; ++round) {
    ::kill(command, SIGSTOP);
    REQUIRE(wait_until([&state] { return state() == 'T'; }));
    ::kill(command, SIGCONT);
    REQUIRE(wait_until([&state] { return state() != 'T'; }));
  }
  touch(dir.file("go"));
  CHECK(wait_until([command] { return !is_running(command); }));
  run.signal(SIGCONT);
  CHECK_EXIT(run.wait(), exit_with(7));
}

TEST_CASE("a grant that expires while the runner is stopped is reported as too late") {
  RedisServer server;
  Proxy proxy(server.port());
  proxy.delay(milliseconds(100));
  Run run =
      redlock({"-r", proxy.url(), "--ttl", "3s", "--node-timeout", "400ms", "job", "true"}).start();
  REQUIRE(wait_until([&server] { return server.exists(kJobKey); }));
  run.signal(SIGSTOP);
  REQUIRE(wait_until([&server] { return !server.exists(kJobKey); }));
  run.signal(SIGCONT);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, proxy.name() + ": answered too late"));
}

TEST_CASE(
    "a run that is paused beyond its lease exits 122 and leaves the new holder's key intact") {
  RedisServer server;
  const TempDir dir;
  Run run =
      probe_job(server, {"--ttl", "1s"}, {"touch", dir.file("in"), "await", dir.file("never")})
          .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const pid_t command = run.command();
  const std::vector<pid_t> all{run.pid(), run.guard(), command};
  for (const pid_t pid : all) ::kill(pid, SIGSTOP);
  REQUIRE(wait_until([&all] { return std::all_of(all.begin(), all.end(), is_stopped); }));
  Run contender =
      probe_job(server, {"-w", "30s"}, {"touch", dir.file("rival"), "await", dir.file("go")})
          .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("rival")); }));
  const auto contender_token = server.get(kJobKey);
  ::kill(command, SIGCONT);
  ::kill(all[1], SIGCONT);
  CHECK(wait_until([command] { return !is_running(command); }));
  run.signal(SIGCONT);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(122));
  CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
  CHECK(server.get(kJobKey) == contender_token);
  touch(dir.file("go"));
  CHECK_EXIT(contender.wait(), exit_with(0));
}

/// Simulates a machine pause that is detectable only when the wall clock is corrected.
TEST_CASE("a forward jump of the wall clock triggers a lease check on the servers") {
  RedisServer server;
  const TempDir dir;
  Run run = Launch({binary(), "-r", server.url(), "-v", "--ttl", "1s", "job", probe(), "await",
                    dir.file("go")})
                .under({"env", std::string("LD_PRELOAD=") + RR_CLOCK_AHEAD, "RR_AHEAD=20",
                        "RR_AHEAD_SINCE=" + dir.file("slept")})
                .start();
  run.run_until([&run] { return contains(run.err(), "COMMAND started"); });
  CHECK(!contains(run.err(), "jumped ahead"));
  touch(dir.file("slept"));
  run.run_until([&run] { return contains(run.err(), ": verifying the lease"); });
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("the job is killed before its lease expires in a time namespace with a clock offset") {
  SKIP_UNLESS(can_unshare());
  RedisServer server;
  const TempDir dir;
  constexpr std::int64_t kOffsetSeconds = std::int64_t{24} * 60 * 60;
  const std::string day = std::to_string(kOffsetSeconds);
  const std::vector<std::string> time_namespace =
      unshare_command({"--time", "--boottime", day, "--monotonic", day, "--fork"});
  const std::string log = dir.file("log");
  Run run = probe_job(server, {"--ttl", "3s", "-k", "200ms", "--kill-margin", "1s"},
                      {"ignore", "15", "enter", log, "a", "beat-forever", log, "a"})
                .under(time_namespace)
                .start();
  REQUIRE(wait_until([&log] { return count(read_log(log), "beat") > 0; }));
  CHECK(entry_time(read_log(log), "a") > boottime_ns() + 3'600'000'000'000);
  server.reset_counters();
  REQUIRE(wait_until([&server] { return server.script_calls() > 1; }));
  const pid_t command = pids_of(read_log(log), "a").front();
  const std::int64_t expires = server.pause_and_get_expiry(kJobKey);
  CHECK(wait_until([command] { return !is_running(command); }));
  CHECK(boottime_ns() < expires);
  CHECK_SAFETY(last_activity_time(read_log(log), "a") - kOffsetSeconds * 1'000'000'000 < expires);
  server.resume();
  CHECK_EXIT(run.wait(), exit_with(122));
}

}  // namespace
}  // namespace redlock::test
