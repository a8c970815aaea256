// --history --metrics-file: the state of all jobs, for the textfile collector of node_exporter.
#pragma once

#include <cstdint>
#include <string>

#include "inspect/job.h"

namespace redlock::inspect {

class HistoryMetrics {
 public:
  void add(const Job& job);

  /// Returns the content `before` of the file with the series of the added jobs in place of the
  /// previous ones. The lines of runs and other programs are preserved. `now` is in seconds since
  /// the epoch.
  std::string text(const std::string& before, std::int64_t now) const;
  /// The content after an incomplete listing: `before`, unless that has no export time. It then
  /// gets the time 0, so that an export that has never worked raises an alert too.
  static std::string text_after_failure(const std::string& before);

 private:
  /// The series of each metric, as lines.
  std::string last_success_;
  std::string due_;
  std::string paused_;
};

}  // namespace redlock::inspect
