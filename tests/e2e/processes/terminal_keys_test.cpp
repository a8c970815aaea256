// Terminal control keys have the same effect with and without redlock-run.
#include <doctest/doctest.h>
#include <signal.h>

#include "support/processes/process.h"
#include "support/processes/shell_session.h"

namespace redlock::test {
namespace {

TEST_CASE("Ctrl-C and Ctrl-\\ terminate COMMAND, and the shell reports the signal") {
  for (const auto& [key, status] : {std::pair(kCtrlC, 130), std::pair(kCtrlBackslash, 131)}) {
    CAPTURE(status);
    for (const auto& shell : {ShellSession::bash(), ShellSession::dash()}) {
      check_same_transcript(
          [&](ShellSession& user) {
            user.enter("$L $P touch $D/in await $D/never");
            user.wait_for([&] { return exists(user.file("in")); });
            user.type(key);
            user.expect_prompt(status);
            user.run_line("echo still here");
            user.append_to_transcript(user.terminal().modes());
          },
          {}, shell);
    }
  }
}

TEST_CASE("a COMMAND that handles Ctrl-C gets one signal per key press and keeps its status") {
  check_same_transcript([](ShellSession& user) {
    user.enter("$L $P count $D/signals 2,3 touch $D/in await $D/go exit 9");
    user.wait_for([&] { return exists(user.file("in")); });
    std::string expected;
    for (const auto& [key, line] :
         {std::pair(kCtrlC, "2\n"), std::pair(kCtrlC, "2\n"), std::pair(kCtrlBackslash, "3\n")}) {
      user.type(key);
      expected += line;
      user.wait_for([&] { return read_file(user.file("signals")).size() >= expected.size(); });
    }
    touch(user.file("go"));
    user.expect_prompt(9);
    user.append_to_transcript(read_file(user.file("signals")));
    CHECK(read_file(user.file("signals")) == expected);
  });
}

TEST_CASE("one Ctrl-C aborts a loop in a script or a command list at the prompt") {
  check_same_transcript([](ShellSession& user) {
    user.enter(
        "bash -c 'for i in 1 2 3; do echo round $i; $L $P touch $D/in$i await $D/never; done'");
    user.wait_for([&] { return exists(user.file("in1")); });
    user.type(kCtrlC);
    user.expect_prompt(130);
    CHECK(!exists(user.file("in2")));
    user.enter("for i in 4 5; do $L $P touch $D/in$i await $D/never; done; echo not reached");
    user.wait_for([&] { return exists(user.file("in4")); });
    user.type(kCtrlC);
    user.expect_prompt(130);
    CHECK(!exists(user.file("in5")));
  });
}

TEST_CASE("Ctrl-C reaches every command in a pipeline, and each exit status is preserved") {
  check_same_transcript([](ShellSession& user) {
    user.enter(
        "$P touch $D/a await $D/never | $L $P touch $D/b await $D/never | "
        "$P touch $D/c await $D/never");
    user.wait_for(
        [&] { return exists(user.file("a")) && exists(user.file("b")) && exists(user.file("c")); });
    user.type(kCtrlC);
    user.expect_prompt(130);
    user.run_line("$P exit 3 | $L $P exit 4 | $P exit 5; echo ${PIPESTATUS[*]}");
    user.run_line("echo hello | $L cat | tr a-z A-Z");
    user.run_line("yes | $L head -n 1; echo ${PIPESTATUS[*]}");
    user.run_line("$L yes | head -n 1; echo ${PIPESTATUS[*]}");
    user.enter(
        "$P count $D/n 2 touch $D/d await $D/go | $L $P count $D/n 2 touch $D/e await $D/go");
    user.wait_for([&] { return exists(user.file("d")) && exists(user.file("e")); });
    user.type(kCtrlC);
    user.wait_for([&] { return read_file(user.file("n")).size() >= 4; });
    touch(user.file("go"));
    user.expect_prompt(0);
    user.append_to_transcript(read_file(user.file("n")));
  });
}

TEST_CASE("a window resize sends one WINCH to COMMAND, which can read the new size") {
  check_same_transcript([](ShellSession& user) {
    user.enter("$L $P count $D/signals 28 touch $D/in await $D/go");
    user.wait_for([&] { return exists(user.file("in")); });
    user.terminal().resize(40, 100);
    user.wait_for([&] { return !read_file(user.file("signals")).empty(); });
    CHECK(holds_for(milliseconds(100), [&] { return read_file(user.file("signals")) == "28\n"; }));
    touch(user.file("go"));
    user.expect_prompt(0);
    user.run_line("$L stty size");
    CHECK(user.output_contains("40 100"));
  });
}

TEST_CASE("Ctrl-S and Ctrl-Q pause and resume COMMAND's output, and Ctrl-D sends EOF") {
  check_same_transcript([](ShellSession& user) {
    user.enter("$L cat");
    user.enter("first");
    user.expect_output("first\nfirst\n");
    user.type("\x13second\n");
    user.append_to_transcript("held");
    user.type("\x11");
    user.expect_output("second\n");
    user.type(kCtrlD);
    user.expect_prompt(0);
    user.run_line("stty -isig; $L stty | grep -o .isig; stty isig");
  });
}

}  // namespace
}  // namespace redlock::test
