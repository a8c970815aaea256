// Job control works the same with and without redlock-run, unless a suspension outlasts the lease.
#include <doctest/doctest.h>
#include <signal.h>

#include "support/job_log.h"
#include "support/process.h"
#include "support/shell_session.h"

TEST_SUITE_BEGIN("terminal");

namespace redlock::test {
namespace {

TEST_CASE("Ctrl-Z, fg, bg and jobs behave the same as without redlock-run") {
  for (const auto& shell : {ShellSession::bash(), ShellSession::dash()}) {
    side_by_side(
        [](ShellSession& user) {
          user.enter("$L $P touch $D/in await $D/go exit 6");
          user.waits_for([&] { return exists(user.file("in")); });
          for (int round = 0; round < 3; ++round) {
            user.type(kCtrlZ);
            user.sees_prompt(148);
            user.runs("jobs");
            user.resumes();
          }
          user.type(kCtrlZ);
          user.sees_prompt(148);
          user.runs("bg");
          user.runs("jobs");
          touch(user.file("go"));
          user.runs("wait %1", 6);
          user.runs("echo over");
        },
        {}, shell);
  }
}

TEST_CASE("a stopped job is terminated by `kill %1`, and by Ctrl-C after fg") {
  side_by_side([](ShellSession& user) {
    user.enter("$L $P touch $D/in await $D/never");
    user.waits_for([&] { return exists(user.file("in")); });
    user.type(kCtrlZ);
    user.sees_prompt(148);
    const std::vector<pid_t> job = user.processes();
    // Keep the shell busy, so that it reports the job's state only after the job has exited.
    user.enter("kill %1; $P await $D/ended");
    user.waits_for_end(job);
    touch(user.file("ended"));
    user.sees_prompt(0);
    user.runs("jobs");
    CHECK(user.shows("Terminated"));
    user.enter("$L $P touch $D/again await $D/never");
    user.waits_for([&] { return exists(user.file("again")); });
    user.type(kCtrlZ);
    user.sees_prompt(148);
    user.resumes();
    user.type(kCtrlC);
    user.sees_prompt(130);
    user.runs("jobs");
  });
}

TEST_CASE("a pipeline is suspended and resumed as a whole") {
  side_by_side([](ShellSession& user) {
    user.enter(
        "$P touch $D/a await $D/go exit 1 | $L $P touch $D/b await $D/go exit 2 | "
        "$P touch $D/c await $D/go exit 3");
    user.waits_for(
        [&] { return exists(user.file("a")) && exists(user.file("b")) && exists(user.file("c")); });
    user.type(kCtrlZ);
    user.sees_prompt(148);
    user.runs("jobs");
    user.resumes();
    touch(user.file("go"));
    user.sees_prompt(3);
    user.runs("echo ${PIPESTATUS[*]}");
  });
}

TEST_CASE("a background job is stopped when it reads the terminal, and can read after fg") {
  side_by_side([](ShellSession& user) {
    // Read only after the prompt, or the shell could print "Stopped" before it.
    user.enter("$L sh -c '$P await $D/go; exec cat' &");
    user.sees_prompt(0);
    touch(user.file("go"));
    user.waits_for_stop();
    user.enter("");
    user.sees("Stopped");
    user.sees_prompt(0);
    user.resumes();
    user.enter("to the job");
    user.sees("to the job\nto the job\n");
    user.type(kCtrlD);
    user.sees_prompt(0);
  });
}

TEST_CASE("a background job can write to the terminal, but is stopped if tostop is set") {
  side_by_side([](ShellSession& user) {
    user.enter("$L sh -c '$P await $D/go; echo from the background' &");
    user.sees_prompt(0);
    touch(user.file("go"));
    user.sees("from the background\n");
    user.runs("wait $!; rm $D/go");
    user.runs("stty tostop");
    user.enter("$L sh -c '$P await $D/go; echo written' &");
    user.sees_prompt(0);
    touch(user.file("go"));
    user.waits_for_stop();
    user.enter("");
    user.sees("Stopped");
    user.sees_prompt(0);
    user.enter("fg");
    user.sees("\nwritten\n");
    user.sees_prompt(0);
  });
}

TEST_CASE("a background runner prints its messages even if tostop is set") {
  RedisServer server;
  ShellSession user(locked(server, {"--ttl", "1s"}));
  user.runs("stty tostop");
  user.enter("$L $P touch $D/in await $D/never &");
  user.waits_for([&] { return exists(user.file("in")); });
  const std::vector<pid_t> job = user.processes();
  server.del(kJobKey);
  user.waits_for_end(job);
  user.sees("redlock-run: job: ");
  user.runs("wait $!", 122);
}

TEST_CASE("a job resumed before its lease expires continues, and renewals resume") {
  RedisServer server;
  ShellSession user(locked(server, {"--ttl", "4s"}));
  user.enter("$L $P enter $D/log a beat-until $D/log a $D/go");
  user.waits_for([&] { return count(read_log(user.file("log")), "beat") > 0; });
  for (int round = 0; round < 2; ++round) {
    user.type(kCtrlZ);
    user.sees("redlock-run: job: suspended; the lease ends in ");
    user.sees_prompt(148);
    const std::size_t beats = read_log(user.file("log")).size();
    pace(milliseconds(300));
    CHECK(read_log(user.file("log")).size() == beats);
    CHECK(server.exists(kJobKey));
    user.resumes();
    user.waits_for([&] { return read_log(user.file("log")).size() > beats; });
    // Wait for two renewals, because one may already be in flight.
    server.reset_counters();
    user.waits_for([&] { return server.script_calls() > 1; });
  }
  touch(user.file("go"));
  user.sees_prompt(0);
  CHECK(!user.shows("lost"));
  CHECK(only_records_left(server));
}

TEST_CASE("a job suspended beyond its lease is killed before another starts, and fg reports it") {
  for (const auto& shell : {ShellSession::bash(), ShellSession::dash()}) {
    RedisServer server;
    ShellSession user(locked(server, {"--ttl", "1s"}), shell);
    const std::string log = user.file("log");
    user.enter(
        "$L $P enter $D/log a spawn session $D/log a spawn child $D/log a beat-forever $D/log a");
    user.waits_for([&] { return pids_of(read_log(log), "a").size() == 3; });
    user.type(kCtrlZ);
    user.sees_prompt(148);
    Run next = probe_job(server, {"-w", "30s"}, {"enter", log, "b", "leave", log, "b"}).start();
    CHECK_ENDING(next.wait(), exit_with(0));
    CHECK(overlap(read_log(log)) == "");
    for (const pid_t pid : pids_of(read_log(log), "a")) CHECK(!is_running(pid));
    user.runs("jobs");
    CHECK(user.shows("Stopped"));
    user.enter("fg");
    user.sees("redlock-run: job: lease lost");
    user.sees_prompt(122);
    user.note(user.terminal().modes());
    user.runs("jobs");
    user.runs("$L true");
  }
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
