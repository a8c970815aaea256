// Interactive programs behave the same and leave the same terminal state under redlock-run.
#include <doctest/doctest.h>
#include <signal.h>

#include <cstdlib>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/processes/shell_session.h"

namespace redlock::test {
namespace {

const std::string kEscape = "\x1b";

/// Runs `user` with and without redlock-run. The output of full-screen programs depends on timing,
/// so only the return values are compared.
void check_same_session_result(const std::function<std::string(ShellSession&)>& user) {
  RedisServer server;
  const auto outcome = [&user](const std::string& wrapper) {
    CAPTURE(wrapper);
    ShellSession session(wrapper);
    session.terminal().resize(24, 80);
    return user(session);
  };
  const std::string direct = outcome("");
  CHECK(outcome(lock_prefix(server)) == direct);
  CHECK(only_records_left(server));
}

TEST_CASE("an editor can be suspended and resumed, saves its file and restores the terminal") {
  check_same_session_result([](ShellSession& user) {
    user.enter("TERM=vt100 $L vim.tiny -u NONE -i NONE -n $D/text");
    user.expect_output("[New");
    user.type("ihello" + kEscape);
    user.expect_output("hello");
    user.type(kCtrlZ);
    user.expect_prompt(148);
    user.run_line("jobs");
    const std::string suspended = user.terminal().modes();
    user.resume_job();
    user.expect_output("hello");
    user.type("Aworld" + kEscape + ":wq\n");
    user.expect_prompt(0);
    return read_file(user.file("text")) + suspended + user.terminal().modes();
  });
}

/// Call this once less has written a page: it then sleeps only to read a key. The state of a
/// process is readable without the ptrace permission that /proc/PID/syscall requires.
void wait_until_pager_reads(ShellSession& user) {
  user.wait_for([&user] {
    const std::vector<pid_t> pagers = user.processes("less");
    if (pagers.empty()) return false;

    const auto stat = process_stat(pagers.front());
    return stat && stat->state == 'S';
  });
}

TEST_CASE("a pager that reads a file or a pipe can be suspended and resumed") {
  for (const std::string line : {"seq 1 200 > $D/n; $L less $D/n", "seq 1 200 | $L less"}) {
    CAPTURE(line);
    check_same_session_result([&line](ShellSession& user) {
      user.enter(line);
      user.expect_output("\n23\n");
      user.type(" ");
      user.expect_output("\n46\n");
      // less 590 does not act on a Ctrl-Z that arrives between its write and its read.
      wait_until_pager_reads(user);
      user.type(kCtrlZ);
      user.expect_output("Stopped");
      user.expect_output("]% ");
      user.run_line("echo suspended");
      const std::string suspended =
          user.terminal().modes() + (user.output_contains("[148]% ") ? "148" : "");
      user.resume_job();
      user.type("G");
      user.expect_output("\n200\n");
      user.type("q");
      user.expect_prompt(0);
      return suspended + user.terminal().modes();
    });
  }
}

TEST_CASE("a pager later in the pipeline receives keys, and quitting it terminates the run") {
  check_same_session_result([](ShellSession& user) {
    user.enter("$L seq 1 100000 | less; echo ${PIPESTATUS[*]}");
    user.expect_output("\n23\n");
    user.type("q");
    user.expect_output("141 0\n");
    user.expect_prompt(0);
    return user.terminal().modes();
  });
}

TEST_CASE("a password prompt disables echo, and Ctrl-C restores it") {
  check_same_session_result([](ShellSession& user) {
    user.enter("$L bash -c 'read -rsp \"Pass\"word: pw; echo; echo ${#pw} characters'");
    user.expect_output("Password:");
    user.wait_for([&user] { return !user.terminal().is_sane(); });
    const std::string prompt_modes = user.terminal().modes();
    user.enter("secret");
    user.expect_output("6 characters");
    user.expect_prompt(0);
    CHECK(!user.output_contains("secret"));
    user.enter("$L bash -c 'read -rsp \"Pass\"word: pw'");
    user.expect_output("Password:");
    user.wait_for([&user] { return !user.terminal().is_sane(); });
    user.type(kCtrlC);
    user.expect_prompt(130);
    return prompt_modes + user.terminal().modes();
  });
}

TEST_CASE("terminal modes set by COMMAND persist after it exits normally") {
  check_same_transcript([](ShellSession& user) {
    user.run_line("sh -c '$L stty -echo; stty -a | grep -ow -- -echo; stty echo'");
    user.run_line(
        "sh -c '$L sh -c \"stty -icanon; exit 3\"; stty -a | grep -ow -- -icanon; stty sane'");
    user.append_to_transcript(user.terminal().modes());
  });
}

TEST_CASE("closing a pipe early terminates the writer, and each exit status is preserved") {
  check_same_transcript([](ShellSession& user) {
    user.run_line("$L yes | head -1; echo ${PIPESTATUS[*]}");
    user.run_line("yes | $L head -1; echo ${PIPESTATUS[*]}");
    user.run_line("yes | $L cat | head -1; echo ${PIPESTATUS[*]}");
    user.run_line("$L sh -c 'exit 5' | $P copy; echo ${PIPESTATUS[*]}");
  });
}

TEST_CASE("terminal modes and the foreground process group are restored after a lost lease") {
  RedisServer server;
  ShellSession user(lock_prefix(server, {"--ttl", "2s", "-k", "100ms"}));
  const auto lose = [&] {
    user.wait_for([&] { return exists(user.file("in")); });
    REQUIRE(!user.terminal().is_sane());
    server.del(kJobKey);
  };
  const std::string reads = "; echo status $?; read line && echo \"got $line\"'";
  user.enter("bash -c '$L sh -c \"stty raw -echo; touch $D/in; exec $P await $D/never\"" + reads);
  lose();
  user.expect_output("status 122");
  CHECK(user.terminal().is_sane());
  user.enter("a line");
  user.expect_output("got a line");
  user.expect_prompt(0);

  // An interactive shell changes the foreground group; the script can read only if it is restored.
  user.run_line("rm $D/in");
  user.enter("bash -c '$L bash --norc --noediting -i" + reads);
  user.expect_output("\nbash-");
  user.enter("stty -echo; touch $D/in");
  lose();
  user.expect_output("status 122");
  user.enter("another");
  user.expect_output("got another");
  user.expect_prompt(0);
}

/// Simulates a lost connection: closes the terminal and waits for the shell to exit.
void hang_up(ShellSession& user) {
  user.terminal().hang_up();
  user.process().wait();
}

TEST_CASE("on hangup, the job receives HUP and cleans up before the lock is released") {
  RedisServer server;
  for (const std::string& wrapper : {std::string(), lock_prefix(server)}) {
    ShellSession user(wrapper);
    const std::string log = user.file("log");
    user.enter(
        "$L sh -c 'trap \"echo hung up >> $D/log; $P await $D/go; echo clean >> $D/log; "
        "exit\" HUP; touch $D/in; while :; do sleep 0.02; done'");
    user.wait_for([&] { return exists(user.file("in")); });
    user.terminal().hang_up();
    CHECK(wait_until([&] { return contains(read_file(log), "hung up"); }));
    if (!wrapper.empty()) CHECK(server.exists(kJobKey));
    touch(user.file("go"));
    CHECK(wait_until([&] { return contains(read_file(log), "clean"); }));
    CHECK(wait_until([&] { return only_records_left(server); }));
  }
}

TEST_CASE("a job that ignores HUP through nohup or trap keeps its lock after a hangup") {
  RedisServer server;
  for (const std::string line :
       {"nohup $L $P touch $D/in await $D/go touch $D/out > $D/log 2>&1 &",
        "$L sh -c 'trap \"\" HUP; exec $P touch $D/in await $D/go touch $D/out' > $D/log 2>&1"}) {
    CAPTURE(line);
    ShellSession user(lock_prefix(server, {"--ttl", "1s"}));
    user.enter(line);
    user.wait_for([&] { return exists(user.file("in")); });
    const std::vector<pid_t> job = user.processes("probe");
    REQUIRE(job.size() == 1);
    hang_up(user);
    CHECK(holds_for(milliseconds(1'500),
                    [&] { return is_running(job.front()) && server.exists(kJobKey); }));
    touch(user.file("go"));
    CHECK(wait_until([&] { return exists(user.file("out")) && only_records_left(server); }));
    CHECK(!is_running(job.front()));
  }
}

TEST_CASE("COMMAND's CPU time is included in what `time` reports for the runner") {
  RedisServer server;
  const std::string busy = "i=0; while [ $i -lt 300000 ]; do i=$((i+1)); done";
  const auto seconds = [&busy](const std::vector<std::string>& under) {
    const ProcessResult result = Launch({"bash", "-c", "TIMEFORMAT=%U; time \"$@\"", "bash"})
                                     .args(under)
                                     .args({"sh", "-c", busy})
                                     .run();
    CHECK_EXIT(result, exit_with(0));
    return std::strtod(result.err.c_str(), nullptr);
  };
  const double direct = seconds({});
  CHECK(direct > 0.02);
  CHECK(seconds({binary(), "-r", server.url(), "job"}) > direct / 3);
}

}  // namespace
}  // namespace redlock::test
