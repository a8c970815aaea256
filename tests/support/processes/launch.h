// Runs a program in a controlled environment and captures the result. Destroying a Run that is
// still running kills its whole process tree.
#pragma once

#include <signal.h>
#include <sys/resource.h>
#include <sys/types.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/unique_fd.h"
#include "support/base/wait.h"
#include "support/runner/retry.h"
#include "support/system/seccomp.h"

namespace redlock::test {

/// The result of a process. Compare `termination` with exit_with() or killed_by().
struct ProcessResult {
  std::string termination;
  bool dumped_core = false;
  milliseconds elapsed{0};
  milliseconds cpu{0};
  std::string out;
  std::string err;
};

std::string exit_with(int code);
std::string killed_by(int signal);

/// Implements CHECK_EXIT, whose many uses compile much faster as calls of a function. Calls
/// forbid_retry() if a run succeeded instead of exiting with 75, and another job is running.
void check_exit_at(const char* file, int line, const ProcessResult& result,
                   const std::string& expected);
/// Implements CHECK_REFUSED.
void check_refused_at(const char* file, int line, const ProcessResult& result);

/// A started program. The caller of Launch::start() owns it.
class Run {
 public:
  Run(Run&&) noexcept;
  Run& operator=(Run&&) = delete;
  ~Run();

  pid_t pid() const;
  /// Waits for the process to exit; fails the test after `limit`.
  const ProcessResult& wait(milliseconds limit = kWaitTimeout);
  /// Waits until `condition` is true. Fails the test and shows stderr on timeout or early exit.
  void run_until(Condition condition);
  /// True once the process has ended; never blocks.
  bool ended();
  void signal(int number) const;
  /// The output captured so far; empty if Launch redirected it.
  std::string out() const;
  std::string err() const;
  /// The guard process of a redlock-run, and COMMAND under it; fails the test if there is none.
  pid_t guard() const;
  pid_t command() const;

 private:
  friend class Launch;
  struct State;
  explicit Run(std::unique_ptr<State> state);

  std::unique_ptr<State> state_;
};

/// Builder for a Run. Defaults: a new session without a terminal, a minimal environment, stdin from
/// /dev/null, stdout and stderr captured, no other descriptors, all signals default and unblocked,
/// no core files, umask 022, and the test runner's working directory.
class Launch {
 public:
  explicit Launch(std::vector<std::string> argv) : argv_(std::move(argv)) {}

  Launch& env(const std::string& name, const std::string& value);
  Launch& without_env(const std::string& name);
  Launch& stdin_text(const std::string& text);
  /// Duplicates `fd` as `number` in the child; the caller still owns `fd`.
  Launch& descriptor(int number, int fd);
  Launch& closed(int number);
  Launch& cwd(const std::string& path);
  Launch& umask(mode_t mask);
  /// Sets the nice value. One below that of the test requires privileges.
  Launch& nice(int value);
  Launch& core_files_allowed();
  Launch& seccomp(SeccompFilter filter);
  Launch& ignoring(int signal);
  Launch& blocking(int signal);
  Launch& blocking_all();
  /// Runs in the foreground, with `path` as the controlling terminal.
  Launch& on_terminal(const std::string& path);
  /// Prepends a wrapper command, such as nsenter.
  Launch& under(const std::vector<std::string>& prefix);
  /// Appends arguments.
  Launch& args(const std::vector<std::string>& more);

  Run start() const;
  ProcessResult run(milliseconds limit = kWaitTimeout) const { return start().wait(limit); }

 private:
  [[noreturn]] void exec_child(int out, int err, pid_t parent) const;
  void set_up_descriptors(int out, int err) const;
  void set_up_signals() const;

  std::vector<std::string> argv_;
  std::map<std::string, std::string> changed_env_;
  std::vector<std::string> removed_env_;
  std::optional<std::string> stdin_text_;
  std::map<int, int> descriptors_;
  std::vector<int> closed_;
  std::string cwd_;
  std::string terminal_;
  mode_t umask_ = 022;
  std::optional<int> nice_;
  bool core_files_ = false;
  std::optional<SeccompFilter> filter_;
  std::vector<int> ignored_;
  std::vector<int> blocked_;
};

/// A close-on-exec pipe.
struct Pipe {
  Pipe();
  UniqueFd reader;
  UniqueFd writer;
};

/// Reads `fd` until EOF.
std::string drain(int fd);

}  // namespace redlock::test

/// Checks a process's exit status or signal, and shows its stderr on a mismatch.
#define CHECK_EXIT(result, expected) \
  ::redlock::test::check_exit_at(__FILE__, __LINE__, (result), (expected))

/// Checks for status 75, and calls forbid_retry() if the run succeeded. Use it if no job is
/// running, but stored data that outlasts the test excludes the run, such as another client's key
/// or a cooldown.
#define CHECK_REFUSED(result) ::redlock::test::check_refused_at(__FILE__, __LINE__, (result))
