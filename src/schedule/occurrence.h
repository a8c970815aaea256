// Identifies the scheduled time to which a start belongs.
#pragma once

#include <chrono>
#include <string>

#include "base/wall_time.h"
#include "schedule/expression.h"
#include "schedule/utc_offset.h"

namespace redlock::schedule {

/// A start this early belongs to the next occurrence, because the trigger may come from a host
/// whose clock is ahead.
inline constexpr Seconds kLookAhead{5};

/// A search gives up at this distance and returns the time that it has reached. That happens only
/// if transitions skip every time of the expression, such as 02:30 on the last Sunday of March.
inline constexpr Seconds kMaxSearch = std::chrono::days(100 * 366);

struct Occurrence {
  /// Stored on the servers and compared between versions, so these formats must not change:
  ///   2026-12-25T01:30Z       UTC, if the schedule matches every hour
  ///   2026-12-25T02:30        otherwise, local time
  ///   2026-10-25T02:30+01:00  the second pass through a repeated local time
  std::string id;
  /// When this occurrence is due. At most `now + kLookAhead`.
  WallTime due = {};
  /// When the following occurrence is due. Exceeds `now + kLookAhead`.
  WallTime next_due = {};
};

/// The latest occurrence that is due at `now + kLookAhead`.
///
/// Under DstRule::cron, a schedule that matches every hour is due whenever the local clock matches.
/// For other schedules, local times that a transition skips are due at the transition, as one
/// occurrence; and local times that it repeats are due again unless Expression::has_fixed_time().
///
/// Assumes that transitions are more than six days apart and shift the clock by at most one day.
Occurrence current_occurrence(const Expression& expression, const UtcOffset& utc_offset,
                              WallTime now);

}  // namespace redlock::schedule
