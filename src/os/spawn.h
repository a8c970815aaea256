// Starts COMMAND: everything between fork and exec.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>

#include "base/time.h"
#include "os/signals.h"

namespace redlock::os {

struct SpawnSpec {
  /// COMMAND's arguments and environment, both null-terminated. argv[0] is searched in PATH.
  char* const* argv = nullptr;
  char* const* envp = nullptr;
  /// Optional 12-byte buffer within envp that receives the child's PID in decimal.
  char* listen_pid = nullptr;
  InheritedSignals signals;
  /// A process group in this session for the child to join; 0 to inherit the caller's.
  pid_t group = 0;
  /// Optional. Receives the signals (1 << number) sent to the caller's process group before the
  /// child existed. The caller must have them blocked.
  std::atomic<std::uint64_t>* missed = nullptr;
  /// The cgroup to join (Cgroup::procs_fd()); -1 to inherit the caller's.
  int cgroup = -1;
  /// Start deadline in CLOCK_BOOTTIME nanoseconds, checked immediately before exec.
  const std::atomic<std::int64_t>* latest_start = nullptr;
  /// The child is killed if its exec still hangs then. The status is `started` in that case.
  TimePoint kill_at = TimePoint::never();
};

enum class SpawnStatus {
  started,         ///< exec succeeded
  too_late,        ///< latest_start had passed; nothing was run
  exec_failed,     ///< error: errno
  cgroup_refused,  ///< error: errno; joining the cgroup failed and nothing was run
  fork_failed,     ///< error: errno of fork, or of joining the process group
};

struct SpawnResult {
  SpawnStatus status = SpawnStatus::fork_failed;
  pid_t pid = 0;
  int error = 0;
};

/// Starts the child, and returns once exec has succeeded or failed. It gets SIGKILL when the caller
/// dies, and inherits the standard descriptors, working directory, umask and `spec.signals`.
SpawnResult spawn(const SpawnSpec& spec);

/// Creates a process group with no live leader, so that every member can call setsid(). Returns its
/// ID, which is the PID of a zombie child; the caller reaps that after another process has joined.
/// Returns -1 and sets errno if fork fails.
pid_t create_leaderless_group();

}  // namespace redlock::os
