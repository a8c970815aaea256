// Drives an interactive shell on a pseudo-terminal; compares sessions with and without redlock-run.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/processes/launch.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"

namespace redlock::test {

/// Shell variables keep command lines identical across sessions: $L is the redlock-run prefix or
/// empty, $P is the probe, and $D is the session's directory. The prompt includes $?.
class ShellSession {
 public:
  struct Shell {
    std::vector<std::string> argv;
    std::map<std::string, std::string> env{};
  };
  /// Debian's default interactive and script shells. Line editing is off, so that input is echoed
  /// without escape sequences.
  static Shell bash() { return {{"bash", "--norc", "--noprofile", "--noediting", "-i"}}; }
  static Shell dash() { return {{"dash", "-i"}}; }

  /// `wrapper` is the value of $L. Waits for the first prompt.
  explicit ShellSession(const std::string& wrapper, const Shell& shell = bash());

  /// Sends keystrokes, such as kCtrlC.
  void type(const std::string& keys) const { terminal_.type(keys); }
  /// Types a line.
  void enter(const std::string& line) const { type(line + "\n"); }
  /// Waits for `text` in the output after the previous match; fails the test on timeout.
  void expect_output(const std::string& text);
  /// Waits for a prompt that shows the exit status `status`.
  void expect_prompt(int status);
  /// Types a line and waits for the prompt.
  void run_line(const std::string& line, int status = 0);
  /// Enters `fg` and waits until the whole job runs in the foreground. It must not exit
  /// immediately.
  void resume_job();
  /// Waits until the shell has descendants in its session and all of them are stopped.
  void wait_until_stopped();
  /// Waits until all of `pids` have ended.
  void wait_until_exited(const std::vector<pid_t>& pids);
  /// Waits until `condition` is true; on timeout, fails the test and prints the output.
  void wait_for(Condition condition);
  /// Appends text to the transcript, so that check_same_transcript() also compares invisible state.
  void append_to_transcript(const std::string& text);
  /// Whether `text` occurs anywhere in the output so far; never blocks.
  bool output_contains(const std::string& text);

  /// The transcript without the parts that may vary: pids, redlock-run's messages and the shell's
  /// current-job marker.
  std::string screen();
  /// A file in $D.
  std::string file(const std::string& name) const { return dir_.file(name); }
  const Terminal& terminal() const { return terminal_; }
  Terminal& terminal() { return terminal_; }
  /// The shell's process.
  Run& process() { return run_; }
  /// The shell's descendants, optionally filtered by name.
  std::vector<pid_t> processes(const std::string& name = "") const;

 private:
  void read_output();

  TempDir dir_;
  Terminal terminal_;
  Run run_;
  std::string transcript_;
  std::size_t match_end_ = 0;
};

inline const std::string kCtrlC = "\x03";
inline const std::string kCtrlBackslash = "\x1c";
inline const std::string kCtrlZ = "\x1a";
inline const std::string kCtrlD = "\x04";

/// Runs `user` in two sessions, first with $L empty and then with `redlock-run OPTIONS job --`, and
/// checks that the transcripts are equal.
void check_same_transcript(const std::function<void(ShellSession&)>& user,
                           const std::vector<std::string>& options = {},
                           const ShellSession::Shell& shell = ShellSession::bash());

/// The value of $L for the lock "job" on `server`.
std::string lock_prefix(const RedisServer& server, const std::vector<std::string>& options = {});

}  // namespace redlock::test
