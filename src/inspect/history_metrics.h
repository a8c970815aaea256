// --history --metrics-file: the state of all jobs, for the textfile collector of node_exporter.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "config/config.h"
#include "job/job.h"

namespace redlock::inspect {

class HistoryMetrics {
 public:
  /// If `config` selects a NAME or GLOB, every series has it as the label `glob`. Several exports
  /// can then share a host, or a file: node_exporter drops a series that it finds twice.
  explicit HistoryMetrics(const config::Config& config);

  void add(const job::Job& job);

  /// Returns the content `before` of the file with the series of the added jobs in place of the
  /// previous ones. The lines of other globs, of runs and of other programs are preserved. `now` is
  /// in seconds since the epoch.
  std::string text(const std::string& before, std::int64_t now) const;
  /// The content after an incomplete listing: `before`, unless this glob has no export time. It
  /// then gets the time 0, so that an export that has never worked raises an alert too.
  std::string text_after_failure(const std::string& before) const;

 private:
  /// The lines of each metric, by its name.
  using Series = std::map<std::string_view, std::string>;

  std::string replace_series(std::string_view before, Series series,
                             std::int64_t export_time) const;

  /// Empty if all jobs are exported.
  std::string glob_label_;
  Series series_;
};

}  // namespace redlock::inspect
