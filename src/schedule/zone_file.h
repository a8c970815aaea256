// Finds, reads and names time zone files in the format of tzfile(5).
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace redlock::schedule {

/// UTC as a POSIX TZ string.
inline constexpr std::string_view kUtcRule = "UTC0";

/// True for the names that mean UTC even without tzdata.
bool is_utc_name(std::string_view name);

/// `name` if it is absolute; otherwise its path in TZDIR or /usr/share/zoneinfo.
std::string zone_path(std::string_view name);

/// The content of the file. Fails if it is not a time zone file. The message omits the path.
Result<std::string> read_zone_file(const std::string& path);

/// The tzdata name of the zone in `path`, taken from the path, its links, or the first line of
/// `name_file`. A name counts only if the installed file of that name has the same content. For
/// UTC and for a file without a name, returns its POSIX TZ string. Empty if there is none.
std::string name_zone_file(const std::string& path, const std::string& name_file);

}  // namespace redlock::schedule
