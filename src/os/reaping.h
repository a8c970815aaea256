// Checks and reaps the children of this process, without blocking and without reading /proc.
#pragma once

#include <sys/types.h>
#include <sys/wait.h>

#include <cerrno>

namespace redlock::os {

/// Whether this process has a child, even a zombie. If not, sets errno, normally to ECHILD.
inline bool has_children() {
  siginfo_t info{};
  return ::waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/// Whether all children have exited. May return a false negative.
inline bool has_only_dead_children() {
  siginfo_t info{};
  // A zombie cannot be suspended, so WSTOPPED fails with ECHILD if only zombies remain.
  return ::waitid(P_ALL, 0, &info, WSTOPPED | WNOHANG | WNOWAIT) != 0 && errno == ECHILD;
}

/// Reaps `child` if it is a zombie, and returns whether it was.
inline bool reap_if_exited(pid_t child) {
  return ::waitpid(child, nullptr, WNOHANG) == child;
}

}  // namespace redlock::os
