// The oracle of simulated_year_test.cpp: "Due time" in redlock-run(1), applied to what has really
// happened. It reads nothing that a server stores, and uses none of the program's code. Times are
// in seconds since the epoch.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "unit/job/cron_times.h"

namespace redlock::test {

struct DueRules {
  using Time = std::int64_t;

  /// A run for a scheduled time. Other work under the lock does not matter.
  struct Run {
    /// Not before its scheduled time, even if its host has started it slightly early.
    Time start = 0;
    /// Its time in the schedule that the job had then.
    Time time = 0;
  };

  /// The current schedule.
  CronTimes* times = nullptr;
  /// The time of the first run with that schedule, or the following one if that run was refused.
  Time first_time = 0;
  /// When the last successful Run has ended.
  Time last_success = 0;
  /// The runs that have failed since the last acknowledgment.
  std::vector<Run> failures = {};
  std::optional<Run> lock_holder = {};
  /// The end of each pause, by its beginning. They do not overlap.
  std::map<Time, Time> pauses = {};
  /// When the job was last acknowledged.
  Time acknowledged = 0;

  Time due() const {
    // Rule 1.
    Time due = first_unexcused_after(last_success);
    // A time whose run has failed stays due, even after a pause or a change of the schedule.
    // Only a later success clears the failure.
    for (const Run& run : failures) {
      if (run.start > last_success) due = std::min(due, run.time);
    }
    if (!lock_holder) return due;
    // Rule 2. A run is for its own time. If the job has already succeeded for that time, it is for
    // the due time, unless it has started after the next one.
    const Time own = lock_holder->time;
    if (own > last_success) due = std::min(due, own);
    return own < times->first_after(due) ? first_unexcused_after(std::max(due, last_success)) : due;
  }

  /// Rule 3.
  bool is_paused(Time time) const {
    const auto later = pauses.upper_bound(time);
    return later != pauses.begin() && time <= std::prev(later)->second;
  }

  /// Rule 4, for an acknowledgment at `now`, if the job is due by then.
  void acknowledge(Time now) {
    acknowledged = now;
    failures.clear();
  }

  Time first_unexcused_after(Time time) const {
    time = times->first_after(std::max({time, first_time - 1, acknowledged}));
    while (is_paused(time)) time = times->first_after(time);
    return time;
  }
};

}  // namespace redlock::test
