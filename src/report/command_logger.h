// The messages about COMMAND and its processes: start, signals, limits and end.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"
#include "core/run.h"

namespace redlock::report {

class CommandLogger {
 public:
  /// All arguments must outlive this object.
  CommandLogger(const config::Config& config, const core::Run& run, Log& log)
      : config_(config), run_(run), log_(log) {}

  void on(const core::Granted&, TimePoint) { was_granted_ = true; }
  void on(const core::Started&, TimePoint);
  void on(const core::Forward& forward, TimePoint);
  void on(const core::MaxRunReached&, TimePoint);
  void on(const core::CommandEnded& ended, TimePoint);
  void on(const core::Finish& finish, TimePoint);

  /// COMMAND has exited, but these leftover processes are still running.
  void on_leftovers(const std::vector<pid_t>& pids);
  /// The job has ended, and these daemons, which may be none, are still running.
  void on_daemons(const std::vector<pid_t>& pids);
  /// Notes that COMMAND could not enter `cgroup`. Call before the run processes the StartFailed.
  void on_cgroup_refused(const std::string& cgroup) { failed_cgroup_ = cgroup; }
  /// Warns once if the TTL may be too short to kill this many processes.
  void on_tree_size(std::size_t processes);
  /// Warns that a quota of `share` CPUs requires a kill margin of at least `margin`.
  void on_cpu_quota(double share, Duration margin);

 private:
  void log_signal(const core::Verdict& verdict);
  void log_stopped_attempt();
  const core::ReceivedSignals& signals() const { return run_.supervision().signals(); }

  const config::Config& config_;
  const core::Run& run_;
  Log& log_;
  bool was_granted_ = false;
  std::optional<core::CommandStatus> command_status_;
  bool size_logged_ = false;
  /// The cgroup that COMMAND could not be moved to, if any.
  std::string failed_cgroup_;
};

}  // namespace redlock::report
