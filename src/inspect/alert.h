// A line of output of --overdue or --within, and the steps with which --remind limits them.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/wall_time.h"
#include "job/problem.h"
#include "redis/url.h"
#include "report/format.h"

namespace redlock::inspect {

/// The topic of the one-time alert that --remind has found no stored state for this check.
inline constexpr const char* kFirstCheck = "first check";

struct Alert {
  /// The line to print; printable, and without a newline.
  std::string text;
  /// Identifies the problem among those of the job, whatever `text` says. Empty for a job that
  /// passes.
  std::string topic;
  /// The job that the alert is about; nullopt for a problem of the whole check.
  std::optional<LockKey> job = {};
  /// When the problem began, if that is known. An earlier report does not suppress it.
  std::optional<WallTime> since = {};
  /// Whether this is a job's result, which goes to stdout. Other alerts are logged as errors.
  bool is_result = false;
  /// Whether another check has printed this alert recently, so that -q omits it.
  bool is_repeat = false;
};

/// The alert about a failed server, if a quorum remains. `error` is "SERVER: REASON".
inline Alert server_alert(const redis::Url& url, const std::string& error) {
  return {report::strip_trailing_period(error) + "; the other servers still form a quorum",
          url.display()};
}

/// Takes the servers that have already failed. Sets `is_repeat` of each alert, removes kFirstCheck
/// unless it applies, and adds an alert for each server that refuses writes.
using AlertFilter = std::function<void(std::vector<Alert>&, const job::Problems&)>;

/// The steps that --remind adds to a check.
struct Reminder {
  /// Takes the servers that have failed, and may wait. If it returns true, the jobs are read again,
  /// and no result of the previous reading is printed.
  std::function<bool(const job::Problems&)> should_read_again = {};
  AlertFilter filter = {};
};

}  // namespace redlock::inspect
