// The times of a schedule that another host has stored.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/result.h"
#include "base/wall_time.h"
#include "schedule/expression.h"
#include "schedule/occurrence.h"
#include "schedule/utc_offset.h"

namespace redlock::schedule {

/// Finds the scheduled times. They agree with current_occurrence(), with one exception: cron(8)
/// does not make up for a skipped local time if the minute or the hour is a wildcard, so that time
/// is omitted. A run that does start for it still gets its own ID.
class Timetable {
 public:
  /// `text` and `zone` are an untrusted canonical_text() and zone_name(). The error message is
  /// printable.
  static Result<Timetable> parse(const std::string& text, const std::string& zone,
                                 DstRule dst_rule);

  /// The earliest scheduled time after `time`.
  WallTime first_after(WallTime time) const { return occurrence_at(time).next_due; }
  /// The latest scheduled time at or before `time`.
  WallTime last_until(WallTime time) const { return occurrence_at(time).due; }
  /// The scheduled time whose occurrence ID is `id`; nullopt if there is none.
  std::optional<WallTime> time_of(const std::string& id) const;

 private:
  Timetable(const Expression& expression, UtcOffset zone)
      : expression_(expression), zone_(std::move(zone)) {}

  Occurrence occurrence_at(WallTime time) const;

  Expression expression_;
  UtcOffset zone_;
};

}  // namespace redlock::schedule
