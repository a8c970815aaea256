// --history --metrics-file: the state of all jobs, for the textfile collector of node_exporter.
#pragma once

#include <cstdint>
#include <string>

#include "config/config.h"
#include "inspect/job.h"

namespace redlock::inspect {

class HistoryMetrics {
 public:
  /// If `config` selects a NAME or GLOB, every series has it as the label `glob`. Several files can
  /// then be exported on one host: node_exporter drops a series that another file has too.
  explicit HistoryMetrics(const config::Config& config);

  void add(const Job& job);

  /// Returns the content `before` of the file with the series of the added jobs in place of the
  /// previous ones. The lines of runs and other programs are preserved. `now` is in seconds since
  /// the epoch.
  std::string text(const std::string& before, std::int64_t now) const;
  /// The content after an incomplete listing: `before`, unless that has no export time. It then
  /// gets the time 0, so that an export that has never worked raises an alert too.
  std::string text_after_failure(const std::string& before) const;

 private:
  std::string export_time_text(std::int64_t time) const;

  /// Empty if all jobs are exported.
  std::string glob_label_;
  /// The series of each metric, as lines.
  std::string last_success_;
  std::string due_;
  std::string paused_;
};

}  // namespace redlock::inspect
