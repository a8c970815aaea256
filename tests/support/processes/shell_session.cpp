#include "support/processes/shell_session.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <regex>

#include "support/processes/process.h"

namespace redlock::test {
namespace {

constexpr const char* kPrompt = "]% ";

Run start(const ShellSession::Shell& shell, const Terminal& terminal, const std::string& wrapper,
          const std::string& directory) {
  Launch launch(shell.argv);
  launch.env("PS1", std::string("[$?") + kPrompt)
      .env("TERM", "xterm")
      .env("HOME", directory)  // avoids loading user settings
      .env("LESSHISTFILE", "-")
      .env("L", wrapper)
      .env("P", probe())
      .env("D", directory);
  for (const auto& [name, value] : shell.env) launch.env(name, value);
  return launch.on_terminal(terminal.path()).start();
}

}  // namespace

ShellSession::ShellSession(const std::string& wrapper, const Shell& shell)
    : run_(start(shell, terminal_, wrapper, dir_.path())) {
  expect_prompt(0);
}

void ShellSession::read_output() {
  std::string output = terminal_.shown();
  std::erase(output, '\r');
  transcript_ += output;
}

bool ShellSession::output_contains(const std::string& text) {
  read_output();
  return contains(transcript_, text);
}

void ShellSession::expect_output(const std::string& text) {
  std::size_t at = std::string::npos;
  wait_for([&] {
    read_output();
    return (at = transcript_.find(text, match_end_)) != std::string::npos;
  });
  match_end_ = at + text.size();
}

void ShellSession::expect_prompt(int status) {
  expect_output("[" + std::to_string(status) + kPrompt);
}

void ShellSession::run_line(const std::string& line, int status) {
  enter(line);
  expect_prompt(status);
}

void ShellSession::resume_job() {
  enter("fg");
  expect_output("fg\n");
  wait_for([this] {
    const pid_t group = terminal_.foreground();
    if (group == run_.pid()) return false;
    const std::vector<pid_t> all = processes();
    return std::none_of(all.begin(), all.end(), [group](pid_t pid) {
      const auto stat = process_stat(pid);
      return stat && stat->group == group && stat->state == 'T';
    });
  });
}

void ShellSession::wait_until_stopped() {
  wait_for([this] {
    bool any = false;
    for (const pid_t pid : processes()) {
      const auto stat = process_stat(pid);
      if (!stat || stat->session != run_.pid()) continue;
      if (stat->state != 'T') return false;
      any = true;
    }
    return any;
  });
}

void ShellSession::wait_until_exited(const std::vector<pid_t>& pids) {
  wait_for([&pids] { return std::none_of(pids.begin(), pids.end(), is_running); });
}

void ShellSession::wait_for(Condition condition) {
  const bool satisfied = wait_until(condition);
  read_output();
  REQUIRE_MESSAGE(satisfied, "timed out; last match ended at offset " << match_end_ << " of:\n"
                                                                      << transcript_);
}

void ShellSession::append_to_transcript(const std::string& text) {
  read_output();
  transcript_ += "(" + text + ")";
}

std::string ShellSession::screen() {
  static const std::regex own_line("redlock-run: [^\n]*\n");
  static const std::regex started("\\[([0-9]+)\\] [0-9]+\n");
  static const std::regex current("\\[([0-9]+)\\][+ -]? ");
  read_output();
  std::string screen = std::regex_replace(transcript_, own_line, "");
  screen = std::regex_replace(screen, started, "[$1] PID\n");
  return std::regex_replace(screen, current, "[$1]");
}

std::vector<pid_t> ShellSession::processes(const std::string& name) const {
  std::vector<pid_t> found = descendants_of(run_.pid());
  std::erase_if(found, [&name](pid_t pid) {
    const auto stat = process_stat(pid);
    return !stat || (!name.empty() && stat->name != name);
  });
  return found;
}

std::string lock_prefix(const RedisServer& server, const std::vector<std::string>& options) {
  std::string prefix = binary() + " -r " + server.url();
  for (const std::string& option : options) prefix += " " + option;
  return prefix + " job --";
}

void check_same_transcript(const std::function<void(ShellSession&)>& user,
                           const std::vector<std::string>& options,
                           const ShellSession::Shell& shell) {
  ShellSession direct("", shell);
  user(direct);
  RedisServer server;
  ShellSession under_lock(lock_prefix(server, options), shell);
  user(under_lock);
  CHECK(under_lock.screen() == direct.screen());
}

}  // namespace redlock::test
