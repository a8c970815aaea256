// Converts an instant to the offset of local time in a zone.
//
// The offsets come from the C library. std::chrono's time zones take five times the instructions of
// a whole start to load, do not accept POSIX TZ strings, and use UTC without an error if
// /etc/localtime is a copy instead of a link.
#pragma once

#include <functional>
#include <string_view>

#include "base/wall_time.h"

namespace redlock::schedule {

/// The offset of local time at an instant, east of UTC.
using UtcOffset = std::function<Seconds(WallTime)>;

/// A change of the UTC offset. Equal offsets mean that there is none.
struct Transition {
  WallTime at;
  Seconds before;
  Seconds after;
};

/// The transition after `low` and not after `high`. Assumes that there is at most one.
Transition find_transition(const UtcOffset& utc_offset, WallTime low, WallTime high);

UtcOffset utc_zone();

/// Returns a function that asks the C library for offsets in the zone `tz`, which is copied and
/// must be a valid value of TZ. The function is not thread-safe: the library reads only TZ, so it
/// swaps `environ`; setenv() would modify the array that COMMAND inherits.
UtcOffset libc_zone(std::string_view tz);

/// Caches the offsets of `zone` by day in UTC. Assumes at most one transition a day.
UtcOffset with_cache(const UtcOffset& zone);

}  // namespace redlock::schedule
