// Selects, validates and names the time zone of a schedule.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"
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

/// Returns the zone of a schedule, given the values of CRON_TZ and TZ, or nullptr; they are not
/// retained. Selects `cron_tz` unless it is empty, then `tz` (empty means UTC), then the system's
/// zone. Fails for an unknown zone, which the C library would silently treat as UTC.
///
/// The returned function is not thread-safe: each call replaces the environment and the C library's
/// zone, and restores both before it returns.
Result<UtcOffset> time_zone(const char* cron_tz, const char* tz);

inline constexpr std::size_t kMaxZoneNameBytes = 128;

/// A value of CRON_TZ that selects, on another host, the zone that time_zone() selects here: `UTC`,
/// a tzdata name, or a POSIX TZ string. Printable ASCII without spaces, of at most
/// kMaxZoneNameBytes. Empty if time_zone() fails or the zone has no such name. One zone can have
/// several names.
std::string zone_name(const char* cron_tz, const char* tz);

/// The zone with a zone_name() from another host. `name` is untrusted, so it cannot be a path.
/// Fails if this host does not have the zone. Zones and their offsets are cached for the life of
/// the process, because the C library reads the zone file again for each offset.
Result<UtcOffset> shared_zone(const std::string& name);

/// The tzdata name of the zone in `path`, taken from the path, its links, or the first line of
/// `name_file`. A name counts only if the installed file of that name has the same content. For
/// UTC and for a file without a name, returns its POSIX TZ string. Empty if there is none.
std::string name_zone_file(const std::string& path, const std::string& name_file);

/// True if all of `text` has the form `STD OFFSET[DST[OFFSET][,RULE,RULE]]`, such as
/// `CET-1CEST,M3.5.0,M10.5.0/3`. tzset(3) itself reports no errors.
bool is_posix_tz(std::string_view text);

}  // namespace redlock::schedule
