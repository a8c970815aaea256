// Password commands that use the terminal of an interactive shell.
#include <doctest/doctest.h>

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <string>

#include "support/manual/document.h"
#include "support/processes/process.h"
#include "support/processes/shell_session.h"
#include "support/program/lock_run.h"

namespace redlock::test::password_prompt {
namespace {

const std::string kMessage = "cannot prompt on the terminal";
const std::string kReadsTerminal = "read -r line < /dev/tty";
const std::string kDisablesEcho = "stty -echo < /dev/tty; " + kReadsTerminal;

/// A shell in which $L runs redlock-run with the script $D/helper as its password command. No
/// lookup times out, so a stopped helper would fail the test.
class Prompt : public ShellSession {
 public:
  Prompt(const RedisServer& server, const std::string& helper)
      : ShellSession(binary() + " -r " + server.url() + " --connect-timeout 1h") {
    run_line("export REDLOCK_RUN_PASSWORD_COMMAND='HELPER=$D sh $D/helper'");
    set_helper(helper);
  }

  void set_helper(const std::string& script) const {
    std::ofstream(file("helper")) << "echo >> $D/calls\n" << script << "\n";
  }

  std::size_t calls() const { return lines_of(read_file(file("calls"))).size(); }

  void wait_until_helper_exited() {
    const std::string entry =
        "HELPER=" + std::filesystem::path(file("helper")).parent_path().string();
    wait_for([&] { return processes_with_env(entry).empty(); });
  }
};

TEST_CASE("a password command that prompts fails at once, and leaves the terminal unchanged") {
  const RedisServer server({.password = "pw"});
  // Like sudo and ssh, the last helper catches the signal and tries again.
  for (const std::string& helper :
       {kReadsTerminal, kDisablesEcho, "trap : TTIN; while :; do " + kReadsTerminal + "; done"}) {
    for (const std::string line :
         {"$L job true", "$L -w 1h job true", "$L job true & wait $!", "output=$($L job true)",
          "env --block-signal=TTIN,TTOU $L job true", "$L --status job", "$L --check"}) {
      INFO(helper, " in ", line);
      Prompt user(server, "sleep 600 &\n" + helper);
      const std::string modes = user.terminal().modes();

      user.enter(line);
      user.expect_output(kMessage);
      user.expect_prompt(77);

      user.wait_until_helper_exited();
      CHECK(user.calls() == 1);
      CHECK(user.terminal().modes() == modes);
    }
  }
}

TEST_CASE("the remedy in the message and in the manual lets the helper prompt") {
  const RedisServer server({.password = "pw"});
  Prompt user(server, "echo Password: > /dev/tty; " + kReadsTerminal + "; echo \"$line\"");
  const std::string remedy =
      code_span(kTroubleshootingPage, "The server cannot be used", "$(sudo ");
  user.enter("$L job true");
  user.expect_output("pass its output in " + remedy.substr(0, remedy.find('=')));
  user.expect_prompt(77);

  user.run_line("unset REDLOCK_RUN_PASSWORD_COMMAND");
  user.enter(replace_all(replace_all(remedy, "sudo cat FILE", "sh $D/helper"), "redlock-run ...",
                         "$L job touch $D/ran"));
  user.expect_output("Password:");
  user.run_line("pw");
  CHECK(exists(user.file("ran")));
}

TEST_CASE("a password command may write to the terminal, and read its settings") {
  const RedisServer server({.password = "pw"});
  Prompt user(server, "stty size < /dev/tty >&2 && echo Touch the key > /dev/tty && echo pw");
  user.run_line("$L job true");
  CHECK(user.output_contains("Touch the key"));
}

TEST_CASE("after a prompt during a reconnection, the job keeps the last password and its input") {
  RedisServer server({.password = "pw"});
  Prompt user(server, "sleep 0.15; echo pw");
  user.enter("$L --ttl 9s job sh -c 'touch $D/started; read -r line; echo \"got $line\"'");
  user.wait_for([&] { return exists(user.file("started")); });

  // The result of a slow helper is reused for a while, so the first reconnection does not run it.
  user.set_helper(kDisablesEcho);
  user.wait_for([&] {
    server.disconnect_clients();
    server.reset_counters();
    user.wait_for([&] { return server.script_calls() > 0; });
    return user.calls() > 1;
  });
  user.wait_until_helper_exited();
  CHECK(user.terminal().is_sane());

  user.enter("input");
  user.expect_output("got input");
  user.expect_prompt(0);
  CHECK(only_records_left(server));
}

}  // namespace
}  // namespace redlock::test::password_prompt
