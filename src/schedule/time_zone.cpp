#include "schedule/time_zone.h"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <ctime>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/path.h"
#include "base/printable.h"
#include "schedule/posix_tz.h"
#include "schedule/zone_file.h"

namespace redlock::schedule {
namespace {

constexpr const char* kSystemZoneFile = "/etc/localtime";
constexpr const char* kSystemZoneNameFile = "/etc/timezone";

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

/// A validated zone: a file, a POSIX TZ string, or UTC.
struct Zone {
  enum class Kind { utc, file, posix };
  Kind kind = Kind::utc;
  /// The absolute path or the POSIX TZ string.
  std::string tz = {};
};

Result<Zone> file_zone(const std::string& path) {
  const Result<std::string> content = read_zone_file(path);
  if (!content) return content.error();
  return Zone{Zone::Kind::file, path};
}

Result<Zone> system_zone() {
  Result<Zone> zone = file_zone(kSystemZoneFile);
  if (zone) return zone;
  // Without tzdata, a system that uses UTC has either no file or a dangling link to UTC.
  const std::string target = read_symlink(kSystemZoneFile);
  if (target.empty() ? ::access(kSystemZoneFile, F_OK) != 0 : target.ends_with("/UTC"))
    return Zone{};
  return Error{
      fmt::format("cannot read the system time zone ({}: {}); install tzdata or set CRON_TZ",
                  kSystemZoneFile, zone.error().message)};
}

Result<Zone> named_zone(std::string_view variable, std::string_view name) {
  if (name.starts_with(':')) name.remove_prefix(1);
  if (name.empty() || is_utc_name(name)) return Zone{};
  if (name == kSystemZoneFile) return system_zone();
  const std::string path = zone_path(name);
  Result<Zone> zone = file_zone(path);
  if (zone) return zone;
  if (is_posix_tz(name)) return Zone{Zone::Kind::posix, std::string(name)};
  return Error{
      fmt::format("unknown time zone '{}' in {} ({}: {}); use a name such as Europe/Berlin, which "
                  "requires tzdata, or a POSIX TZ string",
                  printable(name), variable, printable(path), zone.error().message)};
}

Result<Zone> select_zone(const char* cron_tz, const char* tz) {
  if (cron_tz != nullptr && *cron_tz != '\0') return named_zone("CRON_TZ", cron_tz);
  return tz != nullptr ? named_zone("TZ", tz) : system_zone();
}

}  // namespace

Result<UtcOffset> time_zone(const char* cron_tz, const char* tz) {
  const Result<Zone> zone = select_zone(cron_tz, tz);
  if (!zone) return zone.error();
  return zone.value().kind == Zone::Kind::utc ? utc_zone() : libc_zone(zone.value().tz);
}

std::string zone_name(const char* cron_tz, const char* tz) {
  const Result<Zone> selected = select_zone(cron_tz, tz);
  if (!selected) return "";
  const Zone& zone = selected.value();
  if (zone.kind == Zone::Kind::utc) return "UTC";
  const std::string name =
      zone.kind == Zone::Kind::file ? name_zone_file(zone.tz, kSystemZoneNameFile) : zone.tz;
  if (name == kUtcRule) return "UTC";
  return name.size() <= kMaxZoneNameBytes ? name : "";
}

}  // namespace redlock::schedule
