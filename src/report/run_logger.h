// Logs the events of a run to stderr. By default a successful run logs nothing, and a failure to
// acquire or keep the lock logs one line with the server, the cause and the remedy.
//
// With -q only errors are logged, and cron sends each as a mail. An error is whatever needs a
// person, which includes every result other than core::is_routine(). A warning is a routine result,
// a degradation that the job tolerates, or advice that can be wrong about a correct command line.
//
// The messages are in acquire_logger, lease_logger and command_logger. Each has an overload of `on`
// for every input and effect that it needs, and RunLogger passes the events to them.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "report/acquire_logger.h"
#include "report/command_logger.h"
#include "report/lease_logger.h"
#include "report/server_warnings.h"

namespace redlock::report {

class RunLogger {
 public:
  /// `config`, `run` and `log` must outlive this object; `servers` holds the names by ServerIndex.
  RunLogger(const config::Config& config, const core::Run& run, std::vector<std::string> servers,
            FailureReasons::Pending pending, Log& log);

  /// Call before `effect` is performed.
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// Call before the run processes `input`.
  void on_input(const core::RunInput& input, TimePoint now);
  /// Warns about degraded operation, such as a missing permission; each text once per run.
  void on_warning(const std::string& text);

  /// For the events that do not pass through core::Run.
  LeaseLogger& lease() { return lease_; }
  CommandLogger& command() { return command_; }

  /// Logs time-based messages: wait progress, unavailable servers and a slow release.
  void tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  template <typename Event>
  void dispatch(const Event& event, TimePoint now);

  // The trace of the requests, at debug level.
  void trace(const core::Send& send);
  void trace(const core::ServerReply& reply);
  void trace(const core::Notified& call);

  const std::vector<std::string> servers_;
  const FailureReasons reasons_;
  Log& log_;
  AcquireLogger acquire_;
  LeaseLogger lease_;
  CommandLogger command_;
  std::set<std::string> logged_warnings_;
};

}  // namespace redlock::report
