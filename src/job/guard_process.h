// The guard: a process of its own between the runner and COMMAND. It starts COMMAND, enforces the
// deadlines in the shared page, and outlives the runner long enough to take COMMAND's whole tree
// with it. It knows no Redis, writes to no stderr, and allocates nothing while it guards.
#pragma once

#include <span>

#include "base/time.h"
#include "base/unique_fd.h"
#include "core/stop_schedule.h"
#include "job/environment.h"
#include "job/guard_protocol.h"
#include "os/cgroup.h"
#include "os/signals.h"

namespace redlock::job {

/// What the guard is called in lists of processes.
inline constexpr char kGuardName[] = "redlock-guard";

/// How the guard starts COMMAND and how it stops it. The rest comes with the order to begin.
struct GuardSpec {
  os::InheritedSignals signals;
  /// The run has joined an outer one's lease.
  bool joined = false;
  /// COMMAND gets a process group of its own, which it does not lead.
  bool own_group = false;
  /// Our own arguments, which the guard overwrites: whoever kills everything with "redlock-run" in
  /// its command line must spare the guard, which then ends COMMAND.
  std::span<char> arguments;
  /// COMMAND's control group; nullptr: it stays in ours. The guard has a copy of its own.
  os::Cgroup* cgroup = nullptr;
  int stop_signal = 0;
  Duration kill_after;
  Duration kill_margin;
  /// How much earlier the stop line may come without a single failed renewal ending the job.
  Duration spare;
  core::Leftover leftover = core::Leftover::wait;
};

/// What connects the guard with the runner.
struct GuardLink {
  UniqueFd socket;
  /// A CLOCK_BOOTTIME timer that is set to page.stop_at. The runner moves it along with the page,
  /// so that the guard need not wake up while the lease is renewed. If the runner does not, it
  /// fires at an earlier deadline, which is safe.
  UniqueFd stop_timer;
};

/// The whole life of the guard, from just after its fork.
[[noreturn]] void run_guard(const GuardSpec& spec, const ExecArguments& command, GuardLink link,
                            GuardPage& page);

}  // namespace redlock::job
