// System call tracing and fault injection. Requires strace(1).
#pragma once

#include <sys/types.h>

#include <compare>
#include <string>
#include <vector>

#include "support/processes/launch.h"

namespace redlock::test {

/// strace runs detached, so the program keeps its pid and parent. The trace is written to `log`.
Launch under_strace(Launch launch, const std::string& log, const std::vector<std::string>& options);

/// A command prefix like that of under_strace(), which traces each child only until its exec. That
/// covers the runner, the guard and the start of COMMAND, but not the job. SIGALRM stays ignored.
std::vector<std::string> strace_until_exec(const std::string& log,
                                           const std::vector<std::string>& options);

/// A system call as strace counts them: by name, from 1, and separately in each process.
struct Step {
  std::string name;
  int occurrence = 0;

  /// The option that makes strace apply `fault`, such as "signal=SIGTERM", to `count` calls from
  /// this one on.
  std::string inject(const std::string& fault, int count = 1) const {
    return "--inject=" + name + ":" + fault + ":when=" + std::to_string(occurrence) + ".." +
           std::to_string(occurrence + count - 1);
  }
  auto operator<=>(const Step&) const = default;
};

/// A system call or, if `name` is empty, a signal ("--- SIGTERM ...") or an exit ("+++ exited
/// ...").
struct TracedCall {
  pid_t pid = 0;
  std::string name;
  std::string text;  ///< the line after the pid; a resumed call is merged into its first part
  /// The process was killed during the call, so the result is missing.
  bool unfinished = false;
};

/// The calls that have begun so far according to `log` (strace -f format).
std::vector<TracedCall> read_partial_strace(const std::string& log);

/// Waits until all traced processes have exited, then parses `log` (strace -f format).
std::vector<TracedCall> read_strace(const std::string& log);

}  // namespace redlock::test
