// Compares a transcript in the manual with the output of the real program.
//
// A transcript is a code block of commands, each followed by what it prints on a terminal of 80
// columns. A command is one line that starts with the prompt `$ ` or `HOST$ `:
//
//     web1$ redlock-run nightly sleep 600 &
//     web2$ redlock-run nightly true
//     redlock-run: nightly: held by web1 (pid 8646) for 1.0s, lease ends in 28.7s
//     web2$ echo $?
//     75
//
// Each command has its own shell, which inherits only `$?`. A run that ends with ` &` continues in
// the background, and the next command starts as soon as the run has started its COMMAND.
//
// A long line of output may be wrapped at a space: an indent of exactly four spaces continues the
// previous line.
//
// The output must match exactly, except that a value of one of these kinds matches any other value
// of the same kind:
//
//     date            2026-12-27, also in an occurrence ID
//     time            10:25:00, but not the 02:30 of an occurrence ID
//     duration        250ms, 0.05 ms, 2.0s, 20m01s, 5d or "less than 1s", but not after an --option
//     process ID      a number after "pid", or in the column PID
//     server's data   the value after "fencing token" or "run_id", and "redis 7.0.15"
//     column padding  two or more spaces, except at the start of a line
//
// Host names, user names and ports must match, because a test can choose them.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string>

#include "support/processes/launch.h"
#include "support/processes/terminal.h"

namespace redlock::test {

/// True if a line of `block` starts with a prompt.
bool is_transcript(const std::string& block);

/// Empty if the output `actual` matches `expected`. Otherwise shows the first line that differs,
/// and all of `actual`.
std::string output_difference(const std::string& expected, const std::string& actual);

/// Runs commands on simulated hosts. Owns the runs in the background, and kills them when it is
/// destroyed. A command that does not end within kWaitTimeout fails the test.
class TranscriptRunner {
 public:
  /// Prepares `sh`, without arguments, on `host`.
  using Shell = std::function<Launch(const std::string& host)>;

  /// The host of the prompt `$ `.
  static constexpr const char* kDefaultHost = "web1";

  explicit TranscriptRunner(Shell shell);

  /// Runs `command` to prepare a transcript, and checks its exit status.
  void run(const std::string& host, const std::string& command, int status = 0) const;
  /// Starts a run in the background to prepare a transcript. Returns when its COMMAND has started,
  /// and fails the test if it ends instead.
  void start(const std::string& host, const std::string& command);

  /// Runs the commands of the transcript `block` up to the first whose output differs, and
  /// describes the difference. Empty if there is none.
  [[nodiscard]] std::string difference(const std::string& block);

 private:
  struct Session {
    Terminal terminal;
    std::optional<Run> run;
  };

  /// Returns what the terminal shows once the command has ended or, with `in_background`, once a
  /// COMMAND has started.
  std::string type(const std::string& host, const std::string& command, bool in_background);

  Shell shell_;
  std::list<Session> sessions_;
  int last_status_ = 0;
};

}  // namespace redlock::test
