// --history --metrics-file: the state of all jobs, for the textfile collector of node_exporter.
#pragma once

#include <string>
#include <string_view>

#include "base/log.h"
#include "base/wall_time.h"
#include "config/config.h"
#include "job/find_jobs.h"
#include "job/job.h"
#include "job/problem.h"
#include "render/metrics_file.h"

namespace redlock::inspect {

/// Does nothing without --metrics-file.
class HistoryMetrics {
 public:
  /// If `config` selects a NAME or GLOB, every series has it as the label `glob`. Several exports
  /// can then share a host, or a file: node_exporter drops a series that it finds twice.
  /// `config` must outlive this object.
  explicit HistoryMetrics(const config::Config& config);

  /// Returns false if the schedule or the pause of `job` is unknown, which makes the export
  /// incomplete. The job would otherwise lose its due time, and silently drop out of the alert.
  bool add(const job::Job& job);
  /// Appends the unreadable records that have made the export incomplete to those of the listing.
  void add_problems(job::Problems& problems) const;
  /// Updates the file after `listing`; call it only once. Returns 0, or logs why the file could not
  /// be written and returns the exit status.
  int write(const job::ListingResult& listing, Log& log);

 private:
  void add_job(const job::Job& job);
  /// Adds each server as up or down, by the `problems` of the listing. Required before text().
  void add_servers(const job::Problems& problems);
  template <class Number>
  void add_series(std::string_view metric, std::string labels, Number value);

  /// Returns the file content `before` with our series in place of their previous values. The lines
  /// of other globs, of runs and of other programs are kept.
  /// An incomplete listing updates only the server series; if there is no export time for this glob
  /// yet, it writes 0, so that an export that has never worked raises an alert too.
  std::string text(std::string_view before, WallTime now, bool is_complete) const;

  const config::Config& config_;
  /// The label `glob="..."` that is added to each series; empty if all jobs are exported.
  std::string glob_label_;
  render::MetricsFile::Series series_;
  /// The unreadable records of the first job whose schedule is unknown.
  job::Problems record_problems_;
};

}  // namespace redlock::inspect
