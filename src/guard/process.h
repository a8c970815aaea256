// The guard is the runner's child and COMMAND's parent. It starts COMMAND, enforces the deadlines
// in the shared page, and terminates COMMAND's process tree if the runner dies. It does not use
// Redis or stderr, and does not allocate memory while COMMAND runs.
//
// The protocol between runner and guard: a shared page with the deadlines, and messages over a
// SOCK_SEQPACKET pair. The page works even if the runner hangs; EOF means that the peer has died.
#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <type_traits>

#include "base/time.h"
#include "base/unique_fd.h"
#include "core/stop_sequence.h"
#include "core/supervision.h"
#include "guard/environment.h"
#include "os/cgroup.h"
#include "os/signals.h"

namespace redlock::guard {

/// Shared by runner and guard; times are CLOCK_BOOTTIME in nanoseconds.
struct SharedPage {
  std::atomic<std::int64_t> stop_at;
  std::atomic<std::int64_t> kill_at;
  /// COMMAND must not be started later than this.
  std::atomic<std::int64_t> latest_start;
  /// Set by the guard when stop_at has passed; later deadlines are then ignored.
  std::atomic<bool> stop_deadline_passed;
  /// The signal that has suspended COMMAND, or 0.
  std::atomic<int> suspended_by;
  /// A `suspension` event is unread. Only one is sent at a time, so that these cannot fill the
  /// socket buffer and displace later messages.
  std::atomic<bool> suspension_unread;
  /// Bit mask of the signals sent to the runner's process group before COMMAND was a member.
  std::atomic<std::uint64_t> missed;

  static_assert(std::atomic<std::int64_t>::is_always_lock_free);
};

/// A message from the runner to the guard.
struct Request {
  enum class Type {
    start,          ///< start COMMAND in `group`
    signal,         ///< send `signal` to the recipient `to`
    job_stopped,    ///< `time`: core::JobStopped::until
    end_leftovers,  ///< terminate leftover processes
    stop,           ///< `time`: the kill deadline
    exit_seen,      ///< the signals that preceded COMMAND's exit have been passed on
    wake,           ///< the page holds an earlier deadline
  };
  Type type = Type::wake;
  pid_t group = 0;  ///< COMMAND's process group, or 0 for the guard's
  int signal = 0;
  core::Recipient to = core::Recipient::main;
  std::int64_t time = 0;
};

/// A message from the guard to the runner. Those from `suspension` on originate in the Enforcer.
struct Event {
  enum class Type : std::uint8_t {
    started,         ///< `pids[0]` is COMMAND
    exec_failed,     ///< with `error`
    declined,        ///< latest_start has passed
    cgroup_refused,  ///< moving COMMAND to its cgroup has failed with `error`
    start_failed,    ///< with `error`
    suspension,  ///< suspended by `signal`, or continued if that is 0; see SharedPage::suspended_by
    exited,      ///< COMMAND has exited with `status`, or was terminated by `signal`
    leftovers,   ///< `pids` are leftover processes
    daemons,     ///< `pids` are daemons that outlive the run
    stop_deadline,  ///< SharedPage::stop_at has passed
    max_run,        ///< Spec::max_run has passed
    survivors,      ///< `pids` have survived SIGKILL
    finished,       ///< the guard is about to exit
  };
  /// The first 8 process IDs of a list; unused entries are 0.
  using Pids = std::array<pid_t, 8>;

  Type type = Type::finished;
  bool dumped_core = false;
  bool is_watched = false;          ///< see core::Survivors
  bool had_pending_signal = false;  ///< see core::ProcessesEnded
  int error = 0;                    ///< an errno
  int status = 0;
  int signal = 0;
  Pids pids{};
  /// When the guard has sent it, in CLOCK_BOOTTIME nanoseconds.
  std::int64_t time = TimePoint::never().ns();
};
static_assert(std::has_unique_object_representations_v<Request> &&
                  std::has_unique_object_representations_v<Event>,
              "messages are sent as bytes, so they must have no padding");

inline constexpr char kProcessName[] = "redlock-guard";

/// How the guard starts and stops COMMAND.
struct Spec {
  os::InheritedSignals signals;
  /// The run has joined the lease of an outer run.
  bool joined = false;
  /// COMMAND runs in a separate process group, of which it is not the leader.
  bool own_group = false;
  /// The memory of argv. The guard overwrites its copy, so that `pkill -f redlock-run` does not
  /// match the guard, which can then terminate COMMAND.
  std::span<char> arguments;
  /// COMMAND's cgroup, or nullptr to stay in the runner's. The guard uses its forked copy.
  os::Cgroup* cgroup = nullptr;
  int stop_signal = 0;
  Duration max_run = Duration::infinite();
  Duration kill_after;
  Duration kill_margin;
  /// For a large tree, the stop deadline is moved earlier by at most this. With more, COMMAND would
  /// not survive one failed renewal.
  Duration max_kill_lead_time;
  core::Leftover leftover = core::Leftover::wait;
  /// See Enforcer::poll_sessions().
  bool polls_sessions = false;
  /// Whether to determine Event::had_pending_signal.
  bool checks_pending_signals = false;
};

struct Link {
  pid_t runner = 0;
  UniqueFd socket;
  /// A CLOCK_BOOTTIME timer set to SharedPage::stop_at. The runner rearms it, so that renewals do
  /// not wake the guard. If the runner fails to do so, it fires too early, which is safe.
  UniqueFd stop_timer;
};

/// The guard's main function; call it in the child after the fork.
[[noreturn]] void run_process(const Spec& spec, const ExecArguments& command, Link link,
                              SharedPage& page);

}  // namespace redlock::guard
