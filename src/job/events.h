// The starts and marks in the occurrence records of a job, combined with its history.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "base/wall_time.h"
#include "job/job.h"

namespace redlock::job {

/// How many starts are searched for alternating schedules.
inline constexpr std::size_t kComparedStarts = 10;

/// A start, or the mark of a run with --schedule that did not get the lock.
struct Event {
  /// When the run started: by the history, or else by its host's clock minus any known offset.
  WallTime time = {};
  /// When the first run with this schedule wrote the mark; for a start, the same as `time`.
  WallTime first_time = {};
  core::StartDetails details = {};
  /// The run of a start, with the history's state and duration if `is_listed`; nullopt for a mark.
  std::optional<Run> run = {};
  bool is_listed = false;
  /// Whether this is a start that counts as an attempt: false for a mark or a cancelled start.
  bool counts = false;

  bool has_schedule() const { return !details.schedule.empty(); }
  bool is_success() const { return run && run->is_success(); }
  WallTime end() const {
    return time + (run && run->took ? whole_seconds(*run->took) : Seconds(0));
  }
};
/// The starts and marks of a job, the latest first.
using Events = std::vector<Event>;

}  // namespace redlock::job
