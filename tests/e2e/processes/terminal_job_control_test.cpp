// Job control works the same with and without redlock-run, unless a suspension outlasts the lease.
#include <doctest/doctest.h>
#include <signal.h>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/shell_session.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

TEST_CASE("Ctrl-Z, fg, bg and jobs behave the same as without redlock-run") {
  for (const auto& shell : {ShellSession::bash(), ShellSession::dash()}) {
    check_same_transcript(
        [](ShellSession& user) {
          user.enter("$L $P touch $D/in await $D/go exit 6");
          user.wait_for([&] { return exists(user.file("in")); });
          for (int round = 0; round < 3; ++round) {
            user.type(kCtrlZ);
            user.expect_prompt(148);
            user.run_line("jobs");
            user.resume_job();
          }
          user.type(kCtrlZ);
          user.expect_prompt(148);
          user.run_line("bg");
          user.run_line("jobs");
          touch(user.file("go"));
          user.run_line("wait %1", 6);
          user.run_line("echo over");
        },
        {}, shell);
  }
}

TEST_CASE("a stopped job is terminated by `kill %1`, and by Ctrl-C after fg") {
  check_same_transcript([](ShellSession& user) {
    user.enter("$L $P touch $D/in await $D/never");
    user.wait_for([&] { return exists(user.file("in")); });
    user.type(kCtrlZ);
    user.expect_prompt(148);
    const std::vector<pid_t> job = user.processes();
    // Keep the shell busy, so that it reports the job's state only after the job has exited.
    user.enter("kill %1; $P await $D/ended");
    user.wait_until_exited(job);
    touch(user.file("ended"));
    user.expect_prompt(0);
    user.run_line("jobs");
    CHECK(user.output_contains("Terminated"));
    user.enter("$L $P touch $D/again await $D/never");
    user.wait_for([&] { return exists(user.file("again")); });
    user.type(kCtrlZ);
    user.expect_prompt(148);
    user.resume_job();
    user.type(kCtrlC);
    user.expect_prompt(130);
    user.run_line("jobs");
  });
}

TEST_CASE("a pipeline is suspended and resumed as a whole") {
  check_same_transcript([](ShellSession& user) {
    user.enter(
        "$P touch $D/a await $D/go exit 1 | $L $P touch $D/b await $D/go exit 2 | "
        "$P touch $D/c await $D/go exit 3");
    user.wait_for(
        [&] { return exists(user.file("a")) && exists(user.file("b")) && exists(user.file("c")); });
    user.type(kCtrlZ);
    user.expect_prompt(148);
    user.run_line("jobs");
    user.resume_job();
    touch(user.file("go"));
    user.expect_prompt(3);
    user.run_line("echo ${PIPESTATUS[*]}");
  });
}

TEST_CASE("a background job is stopped when it reads the terminal, and can read after fg") {
  check_same_transcript([](ShellSession& user) {
    // Read only after the prompt, or the shell could print "Stopped" before it.
    user.enter("$L sh -c '$P await $D/go; exec cat' &");
    user.expect_prompt(0);
    touch(user.file("go"));
    user.wait_until_stopped();
    user.enter("");
    user.expect_output("Stopped");
    user.expect_prompt(0);
    user.resume_job();
    user.enter("to the job");
    user.expect_output("to the job\nto the job\n");
    user.type(kCtrlD);
    user.expect_prompt(0);
  });
}

TEST_CASE("a background job can write to the terminal, but is stopped if tostop is set") {
  check_same_transcript([](ShellSession& user) {
    user.enter("$L sh -c '$P await $D/go; echo from the background' &");
    user.expect_prompt(0);
    touch(user.file("go"));
    user.expect_output("from the background\n");
    user.run_line("wait $!; rm $D/go");
    user.run_line("stty tostop");
    user.enter("$L sh -c '$P await $D/go; echo written' &");
    user.expect_prompt(0);
    touch(user.file("go"));
    user.wait_until_stopped();
    user.enter("");
    user.expect_output("Stopped");
    user.expect_prompt(0);
    user.enter("fg");
    user.expect_output("\nwritten\n");
    user.expect_prompt(0);
  });
}

TEST_CASE("a background runner prints its messages even if tostop is set") {
  RedisServer server;
  ShellSession user(lock_prefix(server, {"--ttl", "1s"}));
  user.run_line("stty tostop");
  user.enter("$L $P touch $D/in await $D/never &");
  user.wait_for([&] { return exists(user.file("in")); });
  const std::vector<pid_t> job = user.processes();
  server.del(kJobKey);
  user.wait_until_exited(job);
  user.expect_output("redlock-run: job: ");
  user.run_line("wait $!", 122);
}

TEST_CASE("a job resumed before its lease expires continues, and renewals resume") {
  RedisServer server;
  ShellSession user(lock_prefix(server, {"--ttl", "4s"}));
  user.enter("$L $P enter $D/log a beat-until $D/log a $D/go");
  user.wait_for([&] { return count(read_log(user.file("log")), "beat") > 0; });
  for (int round = 0; round < 2; ++round) {
    user.type(kCtrlZ);
    user.expect_output("redlock-run: job: suspended; the lease ends in ");
    user.expect_prompt(148);
    const std::size_t beats = read_log(user.file("log")).size();
    sleep_for(milliseconds(300));
    CHECK(read_log(user.file("log")).size() == beats);
    CHECK(server.exists(kJobKey));
    user.resume_job();
    user.wait_for([&] { return read_log(user.file("log")).size() > beats; });
    // Wait for two renewals, because one may already be in flight.
    server.reset_counters();
    user.wait_for([&] { return server.script_calls() > 1; });
  }
  touch(user.file("go"));
  user.expect_prompt(0);
  CHECK(!user.output_contains("lost"));
  CHECK(only_records_left(server));
}

/// Suspends a job of three processes, and checks that they have all ended before another run gets
/// the lock. COMMAND first performs the probe `actions`.
void suspend_beyond_lease(ShellSession& user, RedisServer& server, const std::string& actions) {
  const std::string log = user.file("log");
  user.enter("$L $P " + actions +
             " enter $D/log a spawn session $D/log a spawn child $D/log a beat-forever $D/log a");
  user.wait_for([&] { return pids_of(read_log(log), "a").size() == 3; });
  user.type(kCtrlZ);
  user.expect_prompt(148);
  Run next = probe_job(server, {"-w", "30s"}, {"enter", log, "b", "leave", log, "b"}).start();
  CHECK_EXIT(next.wait(), exit_with(0));
  CHECK(overlap(read_log(log)) == "");
  for (const pid_t pid : pids_of(read_log(log), "a")) CHECK(!is_running(pid));
}

// The guard continues the runner if it sees COMMAND continue. A COMMAND that exits on the stop
// signal may be gone by then, so the runner is either continued or left stopped. The two tests
// after this one force each case.
TEST_CASE("a suspended job that exits on the stop signal is reported as lost") {
  for (const auto& shell : {ShellSession::bash(), ShellSession::dash()}) {
    RedisServer server;
    ShellSession user(lock_prefix(server, {"--ttl", "1s"}), shell);
    suspend_beyond_lease(user, server, "");
    const std::vector<pid_t> job = user.processes();
    for (const pid_t pid : job) ::kill(pid, SIGCONT);
    user.expect_output("redlock-run: job: " + phrase::kLeaseLost);
    user.wait_until_exited(job);
    user.run_line("wait %1", 122);
  }
}

TEST_CASE("a job suspended beyond its lease is killed before another starts, and fg reports it") {
  for (const auto& shell : {ShellSession::bash(), ShellSession::dash()}) {
    RedisServer server;
    ShellSession user(lock_prefix(server, {"--ttl", "1s", "--signal", "KILL"}), shell);
    suspend_beyond_lease(user, server, "");
    user.run_line("jobs");
    CHECK(user.output_contains("Stopped"));
    user.enter("fg");
    user.expect_output("redlock-run: job: " + phrase::kLeaseLost);
    user.expect_prompt(122);
    user.append_to_transcript(user.terminal().modes());
    user.run_line("jobs");
    user.run_line("$L true");
  }
}

TEST_CASE("a suspended job that the stop signal continues is reported as lost without fg") {
  for (const auto& shell : {ShellSession::bash(), ShellSession::dash()}) {
    RedisServer server;
    ShellSession user(lock_prefix(server, {"--ttl", "2s"}), shell);
    suspend_beyond_lease(user, server, "ignore 15");
    user.expect_output("redlock-run: job: " + phrase::kLeaseLost);
    user.wait_until_exited(user.processes());
    user.run_line("wait %1", 122);
    user.run_line("$L true");
  }
}

}  // namespace
}  // namespace redlock::test
