// Finds the scheduled times of a job for which no run has started.
#pragma once

#include <cstdint>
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
};

/// The gaps between and after the listed runs, the latest first. Omits the times within `tolerance`
/// of the present, during a successful run, and before the last pause or change of the schedule.
/// Empty if the history is incomplete or this host cannot compute the schedule.
std::vector<MissedTimes> missed_times(const Job& job, Duration tolerance);

}  // namespace redlock::job
