// Recognizes a start that only another scheduler's reading of the expression explains.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "schedule/cron.h"
#include "schedule/time_zone.h"

namespace redlock::schedule {

/// A time at which another scheduler starts the job again within one of our occurrences.
struct ForeignStart {
  /// The occurrence ID of that time under the portable spelling.
  std::string id;
  /// That time, in Unix seconds.
  std::int64_t due = 0;
  /// Printable. Names the schedulers, quotes the field, and gives the portable spelling.
  std::string explanation;
};

struct DialectCheck {
  /// Schedulers disagree about the expression, and none of them explains a start at this time. This
  /// is evidence that the trigger polls.
  bool is_unexplained = false;
  std::optional<ForeignStart> start;
};

/// Classifies a start at `now`, in Unix seconds. The result is empty if no scheduler in readings.h
/// has a time that `cron` lacks; then `utc_offset` is not called. It is also empty in the hour
/// after a time of `cron`, when the start may be merely late.
///
/// A scheduler explains a start from kLookAheadSeconds before to two minutes after one of its
/// times. Its first time within an occurrence starts that occurrence late and loses no run, so only
/// its further times set `start`.
DialectCheck check_dialects(const Cron& cron, const UtcOffset& utc_offset, std::int64_t now);

}  // namespace redlock::schedule
