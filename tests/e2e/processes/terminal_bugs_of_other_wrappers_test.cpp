// Regression tests for terminal bugs in other wrappers. Comments cite the bug report, if any.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <fstream>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/shell_session.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

// watchexec#957: under `ssh -t HOST` or in a tmux window, only the runner receives the HUP.
TEST_CASE("as session leader, the runner forwards a hangup and releases the lock") {
  RedisServer server;
  Terminal terminal;
  const TempDir dir;
  const std::string log = dir.file("log");
  std::string command = probe() + " touch " + dir.file("in") + " beat-forever " + log + " a";
  SUBCASE("to COMMAND") {}
  SUBCASE("to leftover processes") {
    command = "trap 'exit 3' HUP; " + command + " & wait";
  }
  Run run = redlock(server, {"job", "sh", "-c", command}).on_terminal(terminal.path()).start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  terminal.hang_up();
  CHECK(run.wait().elapsed < milliseconds(15'000));
  for (const pid_t pid : pids_of(read_log(log), "a")) CHECK(!is_running(pid));
  CHECK(only_records_left(server));
}

bool is_asleep(pid_t pid) {
  const auto stat = process_stat(pid);
  return stat && stat->state == 'S';
}

TEST_CASE("Ctrl-C and Ctrl-Z reach a COMMAND that has its own process group") {
  check_same_transcript([](ShellSession& user) {
    user.enter("$L timeout 100 $P touch $D/in await $D/never");
    user.wait_for([&] { return exists(user.file("in")); });
    // Until timeout(1) has returned from fork(), SIGINT makes it exit with 130 instead of dying of
    // the signal, and the shell then prints no newline. It sleeps only after that call.
    user.wait_for([&] { return std::ranges::any_of(user.processes("timeout"), is_asleep); });
    user.type(kCtrlC);
    user.expect_prompt(130);
  });
  RedisServer server;
  ShellSession user(lock_prefix(server));
  user.enter("$L timeout 100 $P touch $D/in await $D/go exit 5");
  user.wait_for([&] { return exists(user.file("in")); });
  // Until the runner has read the guard's report of the start, it forwards Ctrl-Z as TSTP. Each of
  // the two sleeps only after it has done its part.
  for (const char* name : {"redlock-guard", "redlock-run"})
    user.wait_for([&] { return std::ranges::any_of(user.processes(name), is_asleep); });
  user.type(kCtrlZ);
  user.expect_prompt(147);  // STOP, because TSTP has no effect in that group
  user.resume_job();
  touch(user.file("go"));
  user.expect_prompt(5);
}

// hermes-agent#10425: background processes prevent the prompt from returning.
TEST_CASE("Ctrl-C aborts the wait for leftover processes, and Ctrl-Z suspends it") {
  RedisServer server;
  ShellSession user(lock_prefix(server, {"-k", "500ms"}));
  // A shell's background jobs ignore SIGINT.
  const std::string line = "$L sh -c '$P ignore 2,3 touch $D/in await $D/never & exit 3'";
  user.enter(line);
  user.expect_output(phrase::kHoldingUntilExit);
  SUBCASE("Ctrl-C") {
    user.type(kCtrlC);
  }
  SUBCASE("Ctrl-Z, and later Ctrl-C") {
    user.type(kCtrlZ);
    user.expect_prompt(148);
    user.resume_job();
    user.type(kCtrlC);
  }
  user.expect_prompt(3);
  CHECK(user.processes().empty());
  CHECK(only_records_left(server));
}

TEST_CASE("echo stays disabled at a script's password prompt when its background job is killed") {
  RedisServer server;
  for (const std::string start : {"$L sleep 100 & job=$!", "(exec $L sleep 100) & job=$!"}) {
    CAPTURE(start);
    ShellSession user(lock_prefix(server));
    // Use a file: an echoed command line would match the prompt text too early.
    std::ofstream(user.file("script"))
        << start << "\n$P await $D/running\nread -rsp 'Password: ' pw\necho \"got ${#pw}\"\n";
    user.enter("bash $D/script");
    user.wait_for([&] { return user.processes("sleep").size() == 1; });
    touch(user.file("running"));
    user.expect_output("Password: ");
    for (const pid_t pid : user.processes("sleep")) ::kill(pid, SIGKILL);
    user.wait_for([&] { return only_records_left(server) && user.processes("sleep").empty(); });
    user.enter("secret");
    user.expect_output("got 6");
    CHECK_MESSAGE(!user.output_contains("secret"), user.screen());
  }
}

// kdeps#630
TEST_CASE("Ctrl-Z during startup suspends COMMAND once it has started") {
  RedisServer server;
  ShellSession user("env RR_EXEC_DELAY_MS=600 LD_PRELOAD=" RR_SLOW_EXEC " " + binary() + " -r " +
                    server.url() + " job --");
  user.enter("$L $P touch $D/in await $D/go exit 6");
  user.wait_for([&] { return server.exists(kJobKey); });
  sleep_for(milliseconds(200));  // by now the child is in the delayed exec
  user.type(kCtrlZ);
  user.expect_prompt(148);
  user.resume_job();
  touch(user.file("go"));
  user.expect_prompt(6);
}

TEST_CASE("Ctrl-C at any point during startup terminates the run") {
  RedisServer server;
  for (int round = 0; round < 40; ++round) {
    Terminal terminal;
    Run run = redlock(server, {"job", "sleep", "100"}).on_terminal(terminal.path()).start();
    sleep_for(milliseconds(round % 10));
    // Ctrl-C has no effect until the runner is in the foreground.
    REQUIRE(wait_until([&] { return terminal.foreground() == run.pid(); }));
    terminal.type(kCtrlC);
    CHECK_EXIT(run.wait(), killed_by(SIGINT));
  }
  CHECK(only_records_left(server));
}

// criu#593
TEST_CASE("fg returns to a shell that ran `suspend` under the lock") {
  check_same_transcript([](ShellSession& user) {
    user.run_line("SHLVL=1; export PS1='$SHLVL[$?]% '");
    user.enter("$L bash --norc --noprofile --noediting -i");
    user.expect_output("2[0]% ");
    for (int round = 0; round < 3; ++round) {
      user.enter("suspend");
      user.expect_output("1[147]% ");
      user.enter("fg");
      user.expect_output("2[");
      user.enter("echo still here");
      user.expect_output("still here\n");
      user.expect_output("2[0]% ");
    }
    user.enter("exit 4");
    user.expect_output("1[4]% ");
  });
}

// home-assistant/cli#175
TEST_CASE("the progress line appears only while waiting in the foreground on a capable terminal") {
  RedisServer server;
  const auto shown_by = [&server](const std::string& term, bool free) {
    if (!free) server.set_px(kJobKey, "somebody", 60'000);
    const Terminal terminal;
    const ProcessResult result = redlock(server, {"-w", "1500ms", "job", "true"})
                                     .env("TERM", term)
                                     .on_terminal(terminal.path())
                                     .run();
    CHECK_EXIT(result, exit_with(free ? 0 : 75));
    return terminal.shown();
  };
  CHECK(shown_by("xterm", true).empty());
  CHECK(contains(shown_by("xterm", false), phrase::kWaitingFor + "1"));
  CHECK(!contains(shown_by("dumb", false), "\x1b"));
  ShellSession user(lock_prefix(server, {"-w", "2s"}));
  user.run_line("$L true & wait $!", 75);
  CHECK(!user.output_contains(phrase::kWaitingFor));
}

TEST_CASE("a lost lease is reported after a full-screen program has left the alternate screen") {
  RedisServer server;
  ShellSession user(lock_prefix(server, {"--ttl", "2s"}));
  user.run_line("seq 500 > $D/text");
  user.enter("$L less $D/text");
  user.expect_output("\x1b[?1049h");
  user.wait_for([&] { return server.exists(kJobKey); });
  server.del(kJobKey);
  user.expect_output("\x1b[?1049l");
  user.expect_output(phrase::kLeaseLost);
  user.expect_prompt(122);
}

// aidevops#19623
TEST_CASE("an inherited alarm terminates COMMAND or the wait for the lock") {
  RedisServer server;
  const Terminal terminal;
  const auto with_alarm = [&](const std::vector<std::string>& args) {
    return redlock(server, args)
        .under({"perl", "-e", "alarm 1; exec @ARGV"})
        .on_terminal(terminal.path())
        .run();
  };
  CHECK_EXIT(with_alarm({"job", "sleep", "100"}), killed_by(SIGALRM));
  server.set_px(kJobKey, "somebody", 60'000);
  CHECK_EXIT(with_alarm({"-w", "60s", "job", "true"}), killed_by(SIGALRM));
}

}  // namespace
}  // namespace redlock::test
