// Decides when and how the progress of a wait is shown: as a status line on a terminal, otherwise
// as an occasional line in the log.
#pragma once

#include <string>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"

namespace redlock::report {

class WaitProgress {
 public:
  /// `log` must outlive this object.
  WaitProgress(const config::Config& config, Log& log);

  void start(TimePoint now);
  void stop() { due_at_ = TimePoint::never(); }
  /// When to call show(); never() if no progress is shown.
  TimePoint due_at() const { return due_at_; }
  /// Shows `text`, and schedules the next update.
  void show(const std::string& text, TimePoint now);
  void clear_status_line() { log_.show_status({}); }

 private:
  Log& log_;
  const bool waits_for_lock_;
  const bool in_ci_;
  const bool has_status_line_;
  TimePoint due_at_ = TimePoint::never();
};

}  // namespace redlock::report
