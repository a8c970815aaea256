#include "schedule/time_zone.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstddef>
#include <cstdlib>
#include <ctime>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/printable.h"
#include "base/small_file.h"
#include "schedule/posix_tz.h"

namespace redlock::schedule {
namespace {

constexpr const char* kSystemZoneFile = "/etc/localtime";
constexpr std::size_t kMaxZoneFileBytes = std::size_t{1} << 20U;

UtcOffset utc_zone() {
  return [](std::int64_t) { return std::int64_t{0}; };
}

/// The C library takes a zone only from TZ. setenv() would modify the array that COMMAND inherits,
/// so the `environ` pointer is replaced instead.
UtcOffset libc_zone(std::string_view tz) {
  return [variable = fmt::format("TZ={}", tz)](std::int64_t unix_seconds) mutable {
    std::array<char*, 2> temporary = {variable.data(), nullptr};
    char** const original = std::exchange(environ, temporary.data());
    ::tzset();
    const std::time_t time = unix_seconds;
    std::tm local{};
    const bool converted = ::localtime_r(&time, &local) != nullptr;
    environ = original;
    ::tzset();
    RR_ASSERT(converted);
    return std::int64_t{local.tm_gmtoff};
  };
}

Result<UtcOffset> file_zone(const std::string& path) {
  if (is_pipe(path)) return Error{"not a time zone file"};
  const Result<std::string> content = read_small_file(path, kMaxZoneFileBytes);
  if (!content) return content.error();
  if (!content.value().starts_with("TZif")) return Error{"not a time zone file"};
  return libc_zone(path);
}

Result<UtcOffset> system_zone() {
  Result<UtcOffset> zone = file_zone(kSystemZoneFile);
  if (zone) return zone;
  // Without tzdata, a system that uses UTC has either no file or a dangling link to UTC.
  std::array<char, PATH_MAX> target{};
  const bool is_link = ::readlink(kSystemZoneFile, target.data(), target.size() - 1) > 0;
  if (is_link ? std::string_view(target.data()).ends_with("/UTC")
              : ::access(kSystemZoneFile, F_OK) != 0)
    return utc_zone();
  return Error{
      fmt::format("cannot read the system time zone ({}: {}); install tzdata or set CRON_TZ",
                  kSystemZoneFile, zone.error().message)};
}

std::string zone_path(std::string_view name) {
  if (name.starts_with('/')) return std::string(name);
  const char* const directory = std::getenv("TZDIR");
  const bool is_absolute = directory != nullptr && *directory == '/';
  return fmt::format("{}/{}", is_absolute ? directory : "/usr/share/zoneinfo", name);
}

Result<UtcOffset> named_zone(std::string_view variable, std::string_view name) {
  constexpr std::array<std::string_view, 5> kUtcNames = {"", "UTC", "Etc/UTC", "GMT", "Etc/GMT"};
  if (name.starts_with(':')) name.remove_prefix(1);
  if (std::ranges::find(kUtcNames, name) != kUtcNames.end()) return utc_zone();
  if (name == kSystemZoneFile) return system_zone();
  const std::string path = zone_path(name);
  Result<UtcOffset> zone = file_zone(path);
  if (zone) return zone;
  if (is_posix_tz(name)) return libc_zone(name);
  return Error{
      fmt::format("unknown time zone '{}' in {} ({}: {}); use a name such as Europe/Berlin, which "
                  "requires tzdata, or a POSIX TZ string",
                  printable(name), variable, printable(path), zone.error().message)};
}

}  // namespace

Result<UtcOffset> time_zone(const char* cron_tz, const char* tz) {
  if (cron_tz != nullptr && *cron_tz != '\0') return named_zone("CRON_TZ", cron_tz);
  return tz != nullptr ? named_zone("TZ", tz) : system_zone();
}

}  // namespace redlock::schedule
