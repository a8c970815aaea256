// Detects a start by a scheduler that combines the day fields differently. For `30 2 */2 * 6`,
// cron(8) requires both fields to match, whereas Kubernetes starts the job if either does. Each Pod
// has a new host name, so those additional starts are not found as repeated starts of one host.
#pragma once

#include <optional>
#include <string>

#include "base/wall_time.h"
#include "schedule/expression.h"
#include "schedule/utc_offset.h"

namespace redlock::schedule {

/// A time at which either the day of the month or the weekday matches, but not both.
struct EitherDayTime {
  /// The occurrence ID that this time would have if the schedule were `portable_text`.
  std::string id;
  /// When a scheduler that accepts either day field starts the job.
  WallTime due = {};
  /// The schedule, rewritten so that every scheduler starts the job if either day field matches.
  std::string portable_text;
};

/// `expression` as read by a scheduler that accepts either day field; nullopt if all schedulers
/// agree about it.
std::optional<Expression> with_either_day(const Expression& expression);

/// The EitherDayTime that explains a start at `now`, if any. The start may be up to kLookAhead
/// early or two minutes late. If all schedulers agree about `expression`, returns nullopt without
/// calling `utc_offset`.
std::optional<EitherDayTime> find_either_day_time(const Expression& expression,
                                                  const UtcOffset& utc_offset, WallTime now);

}  // namespace redlock::schedule
