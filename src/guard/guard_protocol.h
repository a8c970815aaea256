// The protocol between runner and guard: a shared page with the deadlines, and messages over a
// SOCK_SEQPACKET pair. The page works even if the runner hangs; EOF means that the peer has died.
#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <type_traits>

#include "core/supervision.h"

namespace redlock::guard {

/// Shared by runner and guard; times are CLOCK_BOOTTIME in nanoseconds.
struct SharedPage {
  std::atomic<std::int64_t> stop_at;
  std::atomic<std::int64_t> kill_at;
  /// COMMAND must not be started later than this.
  std::atomic<std::int64_t> latest_start;
  /// Set by the guard when stop_at has passed; later deadlines are then ignored.
  std::atomic<bool> stop_deadline_passed;
  /// The signal that stopped COMMAND, or 0.
  std::atomic<int> stopped_by;
  /// A stop_changed message is unread. Only one is sent at a time, so that these cannot fill the
  /// socket buffer and displace later messages.
  std::atomic<bool> stop_change_pending;
  /// Bit mask of the signals sent to the process group before COMMAND was a member.
  std::atomic<std::uint64_t> missed;

  static_assert(std::atomic<std::int64_t>::is_always_lock_free);
};

enum class MessageType : std::uint32_t {
  // Runner to guard.
  start,          ///< start COMMAND; number: its process group, or 0 for the guard's
  signal,         ///< number, to
  gather,         ///< add COMMAND's current descendants to the job
  end_leftovers,  ///< terminate leftover processes
  stop,           ///< time: kill deadline; number: whether to send the stop signal
  wake,           ///< the page holds an earlier deadline
  // Guard to runner.
  started,         ///< pids[0]: COMMAND
  exec_failed,     ///< number: errno
  declined,        ///< latest_start has passed
  cgroup_refused,  ///< number: errno from moving COMMAND to its cgroup
  start_failed,    ///< number: errno
  stop_changed,    ///< see stopped_by
  ended,           ///< number: exit status or signal; signalled, dumped_core
  leftovers,       ///< pids: processes of the job that outlive COMMAND
  daemons,         ///< pids: processes that have left the job and outlive it
  stop_deadline,   ///< see stop_at
  unkillable,      ///< pids: processes that survived SIGKILL
  finished,        ///< the job has finished and the guard is about to exit
};

struct Message {
  MessageType type = MessageType::wake;
  std::int32_t number = 0;
  core::Recipient to = core::Recipient::main;
  bool signalled = false;
  bool dumped_core = false;
  std::int64_t time = 0;
  /// Truncated if there are more; unused entries are 0.
  std::array<pid_t, 8> pids{};
};
static_assert(std::is_trivially_copyable_v<Message>);

}  // namespace redlock::guard
