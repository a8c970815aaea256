#include "schedule/time_zone.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <string>
#include <string_view>

#include "base/files.h"
#include "base/printable.h"
#include "base/text.h"
#include "schedule/posix_tz.h"

namespace redlock::schedule {
namespace {

constexpr const char* kSystemZoneFile = "/etc/localtime";

// These two functions return a zone as a value for TZ: an absolute path or a POSIX TZ string.

Result<std::string> system_zone() {
  const Result<std::string> file = read_zone_file(kSystemZoneFile);
  if (file) return std::string(kSystemZoneFile);

  // Without tzdata, a system that uses UTC has either no file or a dangling link to UTC.
  const std::string target = read_symlink(kSystemZoneFile);
  const bool has_no_file = target.empty() && ::access(kSystemZoneFile, F_OK) != 0;
  if (has_no_file || target.ends_with("/UTC")) return std::string(kUtcRule);
  return Error{fmt::format("cannot read the system time zone ({}: {}); {}, or set CRON_TZ",
                           kSystemZoneFile, file.error().message, missing_zone_remedy())};
}

Result<std::string> named_zone(std::string_view variable, std::string_view name) {
  skip_char(name, ':');
  if (name.empty() || is_utc_name(name)) return std::string(kUtcRule);
  if (name == kSystemZoneFile) return system_zone();

  std::string path = zone_path(name);
  const Result<std::string> file = read_zone_file(path);
  if (file) return path;
  if (is_posix_tz(name)) return std::string(name);
  return Error{fmt::format(
      "unknown time zone '{}' in {} ({}: {}); check the name, or {}; a POSIX TZ string also works",
      printable(name), variable, printable(path), file.error().message, missing_zone_remedy())};
}

}  // namespace

bool is_utc_name(std::string_view name) {
  return is_one_of(name, {"UTC", "Etc/UTC", "GMT", "Etc/GMT"});
}

std::string zone_path(std::string_view name) {
  if (name.starts_with('/')) return std::string(name);
  const char* const directory = std::getenv("TZDIR");
  const bool is_absolute = directory != nullptr && *directory == '/';
  return fmt::format("{}/{}", is_absolute ? directory : "/usr/share/zoneinfo", name);
}

Result<std::string> read_zone_file(const std::string& path) {
  if (is_pipe(path)) return Error{"not a time zone file"};
  Result<std::string> content = read_small_file(path, kMaxZoneFileBytes);
  if (content && !content.value().starts_with("TZif")) return Error{"not a time zone file"};
  return content;
}

const char* missing_zone_remedy() {
  if (!is_regular_file(zone_path("America/New_York"))) return "install tzdata";
  // Debian 13 and Ubuntu 24.04 have moved the old names to a separate package.
  if (!is_regular_file(zone_path("US/Eastern")))
    return "install tzdata-legacy for old names such as US/Eastern";
  return "update tzdata";
}

Result<std::string> select_zone(const char* cron_tz, const char* tz) {
  if (cron_tz != nullptr && *cron_tz != '\0') return named_zone("CRON_TZ", cron_tz);
  return tz != nullptr ? named_zone("TZ", tz) : system_zone();
}

Result<UtcOffset> time_zone(const char* cron_tz, const char* tz) {
  const Result<std::string> zone = select_zone(cron_tz, tz);
  if (!zone) return zone.error();
  return zone.value() == kUtcRule ? utc_zone() : libc_zone(zone.value());
}

}  // namespace redlock::schedule
