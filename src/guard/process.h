// The guard is the runner's child and COMMAND's parent. It starts COMMAND, enforces the deadlines
// in the shared page, and terminates COMMAND's process tree if the runner dies. It does not use
// Redis or stderr, and does not allocate memory while COMMAND runs.
#pragma once

#include <span>

#include "base/time.h"
#include "base/unique_fd.h"
#include "core/stop_schedule.h"
#include "guard/environment.h"
#include "guard/guard_protocol.h"
#include "os/cgroup.h"
#include "os/signals.h"

namespace redlock::guard {

/// The guard's process name.
inline constexpr char kProcessName[] = "redlock-guard";

/// How the guard starts and stops COMMAND.
struct Spec {
  os::InheritedSignals signals;
  /// The run has joined the lease of an outer run.
  bool joined = false;
  /// COMMAND runs in a separate process group, of which it is not the leader.
  bool own_group = false;
  /// The memory of argv. The guard overwrites it, so that it survives `pkill -f redlock-run` and
  /// can terminate COMMAND.
  std::span<char> arguments;
  /// COMMAND's cgroup, or nullptr to stay in the runner's. The guard uses its forked copy.
  os::Cgroup* cgroup = nullptr;
  int stop_signal = 0;
  Duration kill_after;
  Duration kill_margin;
  /// How much earlier the stop deadline can be set while the job still survives one failed renewal.
  Duration max_kill_lead_time;
  core::Leftover leftover = core::Leftover::wait;
};

struct Link {
  UniqueFd socket;
  /// A CLOCK_BOOTTIME timer set to SharedPage::stop_at. The runner rearms it, so that renewals do
  /// not wake the guard. If the runner fails to, it fires at an earlier deadline, which is safe.
  UniqueFd stop_timer;
};

/// The guard's main function; call it in the child after the fork.
[[noreturn]] void run_process(const Spec& spec, const ExecArguments& command, Link link,
                              SharedPage& page);

}  // namespace redlock::guard
