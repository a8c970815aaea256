// Selects the time zone of a schedule, and finds its file.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"
#include "schedule/utc_offset.h"

namespace redlock::schedule {

/// Returns the zone of a schedule, given the values of CRON_TZ and TZ, or nullptr; they are not
/// retained. Selects `cron_tz` unless it is empty, then `tz` (empty means UTC), then the system's
/// zone. Fails for an unknown zone, which the C library would silently treat as UTC.
///
/// The returned function is not thread-safe: each call replaces the environment and the C library's
/// zone, and restores both before it returns.
Result<UtcOffset> time_zone(const char* cron_tz, const char* tz);

/// The zone that time_zone() selects, as a value for TZ: an absolute path or a POSIX TZ string.
/// Fails if time_zone() does.
Result<std::string> select_zone(const char* cron_tz, const char* tz);
/// What select_zone() returns for UTC.
inline constexpr std::string_view kUtcRule = "UTC0";

inline constexpr std::size_t kMaxZoneFileBytes = std::size_t{1} << 20U;

/// True for the names that mean UTC even without tzdata.
bool is_utc_name(std::string_view name);
/// `name` if it is absolute; otherwise its path in TZDIR or /usr/share/zoneinfo.
std::string zone_path(std::string_view name);
/// The content of the file. Fails if it is not a time zone file. The message omits the path.
Result<std::string> read_zone_file(const std::string& path);
/// Advice such as "install tzdata" for a zone that has no file, based on the installed zones.
const char* missing_zone_remedy();

}  // namespace redlock::schedule
