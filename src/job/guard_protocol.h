// What passes between the process that talks to Redis (the runner) and the one that guards COMMAND:
// a shared page with the deadlines, and messages over a SOCK_SEQPACKET pair. The page works even
// when the runner hangs; the end of the socket tells each of the other's death.
#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <type_traits>

#include "core/supervision.h"

namespace redlock::job {

/// Shared by runner and guard; times are CLOCK_BOOTTIME in nanoseconds.
struct GuardPage {
  std::atomic<std::int64_t> stop_at;
  std::atomic<std::int64_t> kill_at;
  /// COMMAND must not be started later than this.
  std::atomic<std::int64_t> latest_start;
  /// Set by the guard when it crossed stop_at; nothing published later counts then.
  std::atomic<bool> past_stop_line;
  /// The signal that stopped COMMAND, or 0. However often it changes, one message about it is under
  /// way at most: a runner that does not read must not lose later messages.
  std::atomic<int> stopped_by;
  /// Signals to the whole group that came before COMMAND was in it, one bit each.
  std::atomic<std::uint64_t> missed;
  std::atomic<bool> stop_told;

  static_assert(std::atomic<std::int64_t>::is_always_lock_free);
};

enum class GuardWord : std::uint32_t {
  // Runner to guard.
  begin,          ///< start COMMAND, as the page says; number: its process group, 0: the guard's
  signal,         ///< number, to
  gather,         ///< what descends from COMMAND now belongs to its job
  end_leftovers,  ///< end what COMMAND left behind
  stop,           ///< time: kill at the latest; number: whether to signal the job as well
  wake,           ///< the page holds a nearer deadline
  // Guard to runner.
  started,            ///< pids[0]: COMMAND
  exec_failed,        ///< number: errno
  declined,           ///< too late to start
  cgroup_refused,     ///< number: errno; COMMAND's control group did not take it
  start_failed,       ///< number: errno
  stop_changed,       ///< see stopped_by
  ended,              ///< number: status or signal; flags
  left,               ///< COMMAND ended, pids of its job live on
  stop_line_crossed,  ///< crossed the stop line
  unkillable,         ///< pids could not be killed
  over,               ///< nothing is left to guard; the guard is about to exit
};

struct GuardMessage {
  GuardWord word = GuardWord::wake;
  std::int32_t number = 0;
  core::Recipient to = core::Recipient::main;
  bool signalled = false;
  bool dumped_core = false;
  std::int64_t time = 0;
  /// As many as fit; the rest are 0.
  std::array<pid_t, 8> pids{};
};
static_assert(std::is_trivially_copyable_v<GuardMessage>);

}  // namespace redlock::job
