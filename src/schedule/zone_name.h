// Names a time zone so that another host can select it, and finds the zone with such a name.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"
#include "schedule/utc_offset.h"

namespace redlock::schedule {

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

}  // namespace redlock::schedule
