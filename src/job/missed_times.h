// Finds the scheduled times of a job for which no run has started.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"
#include "job/job.h"

namespace redlock::job {

/// Counting stops here, to bound the time for a frequent job that has stopped long ago.
inline constexpr std::int64_t kMaxMissedCount = 100'000;

/// Consecutive scheduled times, in seconds since the epoch.
struct MissedTimes {
  std::int64_t first = 0;
  std::int64_t last = 0;
  std::int64_t count = 0;
  /// The scheduled time after `last`.
  std::int64_t next = 0;
  /// A pause has skipped them.
  bool is_paused = false;
};

/// The gaps between and after the listed runs, the latest first. Omits the times during a
/// successful run, those before the last change of the schedule and, unless paused, those within
/// `tolerance` of the present. Empty if the history is incomplete or this host cannot compute the
/// schedule.
std::vector<MissedTimes> missed_times(const Job& job, Duration tolerance);

/// The times that the last pause has skipped, unless a run has started since, or a later time has
/// come.
std::optional<MissedTimes> skipped_by_last_pause(const Job& job);

/// Job::pause_log without the past periods that contain no scheduled time.
store::PauseLog relevant_pauses(const Job& job);

}  // namespace redlock::job
