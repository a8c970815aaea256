// The messages about a lease that a run has acquired: unavailable servers, its loss and its
// release.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "report/server_warnings.h"
#include "report/stall_detector.h"

namespace redlock::report {

/// The longest time for which a key that is not released can remain.
Duration expires_within(const config::LockConfig& lock, std::optional<TimePoint> granted_at,
                        TimePoint now);

class LeaseLogger {
 public:
  /// All arguments must outlive this object; `servers` holds the names by ServerIndex.
  LeaseLogger(const config::Config& config, const core::Run& run,
              const std::vector<std::string>& servers, const FailureReasons& reasons, Log& log);

  void on(const core::Tick&, TimePoint now) { stall_.on_timer(now); }
  void on(const core::Granted& granted, TimePoint now);
  void on(const core::StartDeclined&, TimePoint) { loss_logged_ = false; }
  void on(const core::Extended&, TimePoint) { suspended_ = false; }
  void on(const core::SuspendSelf&, TimePoint now);
  void on(const core::ClockJumped& jump, TimePoint);
  void on(const core::Lost& lost, TimePoint now) { log_lost(lost.why, now); }
  void on(const core::StopDeadlineReached&, TimePoint now) { log_lost(core::Loss::expired, now); }
  void on(const core::Retaken& retaken, TimePoint);
  void on(const core::KillGuard&, TimePoint now);
  void on(const core::GuardDied&, TimePoint);
  void on(const core::Send& send, TimePoint now);
  void on(const core::Released& released, TimePoint now);
  void on(const core::Finish&, TimePoint);
  /// The process `keeper` holds the lock for the survivors `pids`, which is empty if they are
  /// unknown.
  void on_keeper(pid_t keeper, const std::vector<pid_t>& pids);
  /// The lock expires beside the survivors `pids`.
  void on_survivors_left(const std::vector<pid_t>& pids);

  /// Logs unavailable servers and a slow release.
  void tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  bool holds_lease() const;
  std::string loss_text(core::Loss why, const std::string& reasons) const;
  void log_survivors(const std::vector<pid_t>& pids, const std::string& consequence);
  void log_lost(core::Loss why, TimePoint now);
  void log_or_defer(std::string text);
  void log_unrecorded();
  void log_server_warnings(TimePoint now, bool last);

  const config::Config& config_;
  const core::Run& run_;
  const std::vector<std::string>& servers_;
  const FailureReasons& reasons_;
  Log& log_;
  ServerWarnings server_warnings_;
  StallDetector stall_;
  std::optional<TimePoint> granted_at_;
  /// The key that was acquired.
  LockKey key_;
  /// The runner was suspended and has not renewed the lease since.
  bool suspended_ = false;
  bool loss_logged_ = false;
  /// An error to log at the end of the run, because a full-screen COMMAND would erase it now.
  std::string deferred_error_;
  bool releasing_ = false;
  /// When to warn that the release is still being retried; never() if no warning is due.
  TimePoint slow_release_at_ = TimePoint::never();
  /// The retention time in the last release request.
  Duration retention_;
};

}  // namespace redlock::report
