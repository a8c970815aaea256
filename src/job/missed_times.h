// Finds the scheduled times of a job for which no run has started.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/time.h"
#include "base/wall_time.h"
#include "job/job.h"

namespace redlock::job {

/// The limit of MissedTimes::count, which bounds the work for a frequent job that stopped long ago.
inline constexpr std::int64_t kMaxMissedCount = 100'000;

/// A series of consecutive scheduled times without a run.
struct MissedTimes {
  WallTime first = {};
  WallTime last = {};
  std::int64_t count = 0;
  /// The scheduled time after `last`.
  WallTime next = {};
  /// Whether these times were skipped because of a pause.
  bool is_paused = false;
  /// Who has set the last pause that has refused a run for one of these times; nullopt if unknown.
  std::optional<core::Origin> paused_by = {};
};

/// The scheduled times without a run since the oldest listed run, latest first. Omits times during
/// a scheduled success or before the last schedule change, and the latest time if it is unpaused
/// and within `tolerance` of now. Empty if the history is incomplete or this host cannot compute
/// the schedule.
std::vector<MissedTimes> missed_times(const Job& job, Duration tolerance);

/// The times that the last pause has skipped, unless a run has started since, or a later time has
/// come.
std::optional<MissedTimes> skipped_by_last_pause(const Job& job);

/// Job::pause_log without the past periods that contain no scheduled time.
store::PauseLog relevant_pauses(const Job& job);

}  // namespace redlock::job
