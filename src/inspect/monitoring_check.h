// --within and --overdue: the checks of --history for monitoring.
#pragma once

#include <string>

#include "base/log.h"
#include "config/config.h"
#include "job/job.h"

namespace redlock::inspect {

/// Collects the results of the check that `config` selects.
class MonitoringCheck {
 public:
  /// `config` must outlive this object.
  explicit MonitoringCheck(const config::Config& config) : config_(config) {}

  /// Whether a pattern selects `job` for the check.
  bool applies_to(const job::Job& job) const;
  void add(const job::Job& job);

  /// One line for each job or, with -q, for each that has not passed.
  const std::string& text() const { return text_; }
  /// The exit status: 1 if a job has failed the check or there was none; otherwise 69, 77 or 78 if
  /// the result for one is unknown; otherwise 0. Logs what text() does not explain. Call only if
  /// the jobs were read completely.
  int finish(Log& log) const;

 private:
  void add_within(const job::Job& job);
  void add_overdue(const job::Job& job);
  void add_line(const job::Job& job, int code, const std::string& text);

  const config::Config& config_;
  std::string text_;
  bool has_jobs_ = false;
  int code_ = 0;
};

}  // namespace redlock::inspect
