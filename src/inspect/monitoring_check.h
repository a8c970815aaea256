// --within and --overdue: the checks of --history for monitoring.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/wall_time.h"
#include "config/config.h"
#include "inspect/alert.h"
#include "job/job.h"

namespace redlock::inspect {

/// How --remind tells a job's problem from an earlier one with the same exit status.
struct ProblemId {
  /// See Alert::since.
  std::optional<WallTime> since = {};
  /// A run lasts too long, as opposed to a failed or missed run.
  bool is_long_run = false;
};

/// Collects the results of the check that `config` selects.
class MonitoringCheck {
 public:
  /// `config` must outlive this object.
  explicit MonitoringCheck(const config::Config& config) : config_(config) {}

  /// Whether `job` is checked when a glob matches it: --within needs a run, --overdue a schedule.
  bool applies_to(const job::Job& job) const;
  void add(const job::Job& job);
  /// With --remind, adds alerts that do not fail the check. Call it for every job, checked or not.
  void add_reminders(const job::Job& job);

  /// Prints a line for each job or, with -q, for each that has not passed, and logs the `problems`.
  /// Returns the exit status: that of the `problems` unless the result `is_complete`; 1 if a job
  /// has failed the check or there was none; 69, 77 or 78 if the result for one is unknown;
  /// otherwise 0.
  int finish(const job::Problems& problems, bool is_complete, const AlertFilter& filter, Log& log);

 private:
  void add_within(const job::Job& job);
  void add_overdue(const job::Job& job);
  void add_line(const job::Job& job, int code, const std::string& text,
                const ProblemId& problem = {});
  void add_summary(const job::Problems& problems, Log& log);

  const config::Config& config_;
  std::vector<Alert> alerts_;
  std::size_t job_count_ = 0;
  int code_ = 0;
};

}  // namespace redlock::inspect
