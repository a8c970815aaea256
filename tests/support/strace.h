// System call tracing and fault injection. Requires strace(1).
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "support/launch.h"

namespace redlock::test {

/// strace runs detached, so the program keeps its pid and parent. The trace is written to `log`.
Launch under_strace(Launch launch, const std::string& log, const std::vector<std::string>& options);

/// A system call or, if `name` is empty, a signal ("--- SIGTERM ...") or an exit ("+++ exited
/// ...").
struct TracedCall {
  pid_t pid = 0;
  std::string name;
  std::string text;  ///< the line after the pid; a resumed call is merged into its first part
  /// The process was killed during the call, so the result is missing.
  bool unfinished = false;
};

/// Waits until all traced processes have exited, then parses `log` (strace -f format).
std::vector<TracedCall> read_strace(const std::string& log);

}  // namespace redlock::test
