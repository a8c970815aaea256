// How other common schedulers read a cron expression, and whether only their reading explains a
// start.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "schedule/cron.h"
#include "schedule/time_zone.h"

namespace redlock::schedule {

struct Reading {
  /// Refers to static storage.
  std::string_view scheduler;
  Cron cron;
};

/// The readings of the text of `cron` that match a civil time that `cron` does not. Omits the
/// schedulers that reject the text. Empty for most expressions.
std::vector<Reading> conflicting_readings(const Cron& cron);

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

/// Classifies a start at `now`, in Unix seconds. The result is empty if no other scheduler
/// has a time that `cron` lacks; then `utc_offset` is not called. It is also empty in the hour
/// after a time of `cron`, when the start may be merely late.
///
/// A scheduler explains a start from kLookAheadSeconds before to two minutes after one of its
/// times. Its first time within an occurrence starts that occurrence late and loses no run, so only
/// its further times set `start`.
DialectCheck check_dialects(const Cron& cron, const UtcOffset& utc_offset, std::int64_t now);

}  // namespace redlock::schedule
