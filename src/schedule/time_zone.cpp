#include "schedule/time_zone.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <climits>
#include <cstddef>
#include <cstdlib>
#include <ctime>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/files.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/wall_time.h"

namespace redlock::schedule {
namespace {

// --- POSIX TZ strings ----------------------------------------------------------------------------
// Each skip function removes one element from the start of `text`, or returns false.

constexpr unsigned kMaxOffsetHours = 24;
constexpr unsigned kMaxRuleHours = 167;

bool is_quotable(char c) {
  return is_letter(c) || is_digit(c) || c == '+' || c == '-';
}

std::string_view take_while(std::string_view& text, bool (*predicate)(char)) {
  const std::string_view prefix(text.begin(), std::ranges::find_if_not(text, predicate));
  text.remove_prefix(prefix.size());
  return prefix;
}

bool skip_char(std::string_view& text, char c) {
  if (!text.starts_with(c)) return false;
  text.remove_prefix(1);
  return true;
}

bool skip_number(std::string_view& text, unsigned min, unsigned max) {
  const auto number = parse_integer<unsigned>(take_while(text, is_digit));
  return number && *number >= min && *number <= max;
}

/// Skips a zone abbreviation, such as `CET` or `<+0530>`.
bool skip_abbreviation(std::string_view& text) {
  constexpr std::size_t kMinLength = 3;
  if (!skip_char(text, '<')) return take_while(text, is_letter).size() >= kMinLength;
  return take_while(text, is_quotable).size() >= kMinLength && skip_char(text, '>');
}

/// Skips `[+|-]HH[:MM[:SS]]`.
bool skip_time(std::string_view& text, unsigned max_hours) {
  if (!skip_char(text, '+')) skip_char(text, '-');
  if (!skip_number(text, 0, max_hours)) return false;
  for (int part = 0; part < 2 && skip_char(text, ':'); ++part) {
    if (!skip_number(text, 0, 59)) return false;
  }
  return true;
}

/// Skips the date of a rule: `Jn`, `n` or `Mm.w.d`.
bool skip_date(std::string_view& text) {
  if (skip_char(text, 'J')) return skip_number(text, 1, 365);
  if (!skip_char(text, 'M')) return skip_number(text, 0, 365);
  return skip_number(text, 1, 12) && skip_char(text, '.') && skip_number(text, 1, 5) &&
         skip_char(text, '.') && skip_number(text, 0, 6);
}

/// Skips the rule for the start or end of daylight saving time: `,DATE[/TIME]`.
bool skip_rule(std::string_view& text) {
  return skip_char(text, ',') && skip_date(text) &&
         (!skip_char(text, '/') || skip_time(text, kMaxRuleHours));
}

// --- files in the format of tzfile(5) ------------------------------------------------------------

constexpr std::size_t kMaxZoneFileBytes = std::size_t{1} << 20U;

inline constexpr std::string_view kUtcRule = "UTC0";

/// True for the names that mean UTC even without tzdata.
bool is_utc_name(std::string_view name) {
  return in_comma_list(name, "UTC,Etc/UTC,GMT,Etc/GMT");
}

/// `name` if it is absolute; otherwise its path in TZDIR or /usr/share/zoneinfo.
std::string zone_path(std::string_view name) {
  if (name.starts_with('/')) return std::string(name);
  const char* const directory = std::getenv("TZDIR");
  const bool is_absolute = directory != nullptr && *directory == '/';
  return fmt::format("{}/{}", is_absolute ? directory : "/usr/share/zoneinfo", name);
}

/// The content of the file. Fails if it is not a time zone file. The message omits the path.
Result<std::string> read_zone_file(const std::string& path) {
  if (is_pipe(path)) return Error{"not a time zone file"};
  Result<std::string> content = read_small_file(path, kMaxZoneFileBytes);
  if (content && !content.value().starts_with("TZif")) return Error{"not a time zone file"};
  return content;
}

/// The absolute `path` with all symbolic links resolved; empty on failure.
std::string resolved_path(const std::string& path) {
  std::array<char, PATH_MAX> resolved{};
  return ::realpath(path.c_str(), resolved.data()) != nullptr ? resolved.data() : "";
}

/// The part of `path` below a tzdata directory; empty if it is in none.
std::string name_in_path(std::string_view path) {
  constexpr std::string_view kDirectory = "/zoneinfo/";
  constexpr std::string_view kDuplicates = "posix/";
  const std::string installed = zone_path("");
  const std::size_t at = path.rfind(kDirectory);
  if (!path.starts_with(installed) && at == std::string_view::npos) return "";
  path.remove_prefix(path.starts_with(installed) ? installed.size() : at + kDirectory.size());
  if (path.starts_with(kDuplicates)) path.remove_prefix(kDuplicates.size());
  return std::string(path);
}

std::string name_in_file(const std::string& path) {
  if (!is_regular_file(path)) return "";
  const Result<std::string> content = read_small_file(path, kMaxZoneFileBytes);
  if (!content) return "";
  std::string_view text = content.value();
  return std::string(trim_blanks(take_field(text, "\r\n")));
}

/// Whether `name` is the same zone on every host. `localtime` and `posixrules` are not. Nor is the
/// file of a UTC name: mounting a file on a container's /etc/localtime replaces that link's target.
bool is_shared_name(std::string_view name) {
  constexpr std::string_view kCharacters =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+-";
  return !name.empty() && !name.starts_with('/') &&
         name.find_first_not_of(kCharacters) == std::string_view::npos && name != "localtime" &&
         name != "posixrules" && !is_utc_name(name);
}

/// The rule for times after the last transition, which ends the file since version 2 of the format.
std::string footer_rule(std::string_view content) {
  if (!content.ends_with('\n')) return "";
  content.remove_suffix(1);
  content.remove_prefix(content.rfind('\n') + 1);  // npos + 1 is 0
  return is_posix_tz(content) ? std::string(content) : "";
}

// --- selecting the zone --------------------------------------------------------------------------

constexpr const char* kSystemZoneFile = "/etc/localtime";
constexpr const char* kSystemZoneNameFile = "/etc/timezone";

UtcOffset utc_zone() {
  return [](WallTime) { return Seconds(0); };
}

/// Returns a function that asks the C library for offsets in the zone `tz`. The library reads only
/// TZ, so the function swaps `environ`; setenv() would modify the array that COMMAND inherits.
UtcOffset libc_zone(std::string_view tz) {
  return [variable = fmt::format("TZ={}", tz)](WallTime at) mutable {
    std::array<char*, 2> temporary = {variable.data(), nullptr};
    char** const original = std::exchange(environ, temporary.data());
    ::tzset();
    const std::time_t time = to_unix(at);
    std::tm local{};
    const bool converted = ::localtime_r(&time, &local) != nullptr;
    environ = original;
    ::tzset();
    RR_ASSERT(converted);
    return Seconds(local.tm_gmtoff);
  };
}

// These three functions return a zone as a value for TZ: an absolute path or a POSIX TZ string.

Result<std::string> system_zone() {
  const Result<std::string> file = read_zone_file(kSystemZoneFile);
  if (file) return std::string(kSystemZoneFile);
  // Without tzdata, a system that uses UTC has either no file or a dangling link to UTC.
  const std::string target = read_symlink(kSystemZoneFile);
  if (target.empty() ? ::access(kSystemZoneFile, F_OK) != 0 : target.ends_with("/UTC"))
    return std::string(kUtcRule);
  return Error{
      fmt::format("cannot read the system time zone ({}: {}); install tzdata or set CRON_TZ",
                  kSystemZoneFile, file.error().message)};
}

Result<std::string> named_zone(std::string_view variable, std::string_view name) {
  if (name.starts_with(':')) name.remove_prefix(1);
  if (name.empty() || is_utc_name(name)) return std::string(kUtcRule);
  if (name == kSystemZoneFile) return system_zone();
  std::string path = zone_path(name);
  const Result<std::string> file = read_zone_file(path);
  if (file) return path;
  if (is_posix_tz(name)) return std::string(name);
  return Error{
      fmt::format("unknown time zone '{}' in {} ({}: {}); use a name such as Europe/Berlin, which "
                  "requires tzdata, or a POSIX TZ string",
                  printable(name), variable, printable(path), file.error().message)};
}

Result<std::string> select_zone(const char* cron_tz, const char* tz) {
  if (cron_tz != nullptr && *cron_tz != '\0') return named_zone("CRON_TZ", cron_tz);
  return tz != nullptr ? named_zone("TZ", tz) : system_zone();
}

/// Caches the offsets of `zone` by day in UTC. Assumes at most one transition a day.
UtcOffset with_cache(const UtcOffset& zone) {
  const auto cache = std::make_shared<std::map<WallTime, Transition>>();
  return [zone, cache](WallTime time) {
    const WallTime day = std::chrono::floor<std::chrono::days>(time);
    const auto [entry, is_new] = cache->try_emplace(day);
    Transition& transition = entry->second;
    if (is_new) transition = find_transition(zone, day, day + std::chrono::days(1));
    return time < transition.at ? transition.before : transition.after;
  };
}

Result<UtcOffset> load_shared_zone(const std::string& name) {
  if (is_utc_name(name)) return utc_zone();
  if (name.empty()) return Error{"the job's time zone has no name; set CRON_TZ on its hosts"};
  const bool is_name = is_shared_name(name) || is_posix_tz(name);
  const Result<UtcOffset> zone = is_name ? time_zone(name.c_str(), nullptr) : Error{};
  if (!zone)
    return Error{
        fmt::format("unknown time zone '{}'; check the name, or install tzdata", printable(name))};
  return with_cache(zone.value());
}

}  // namespace

Transition find_transition(const UtcOffset& utc_offset, WallTime low, WallTime high) {
  const Seconds before = utc_offset(low);
  const Seconds after = utc_offset(high);
  while (before != after && high - low > Seconds(1)) {
    const WallTime middle = low + (high - low) / 2;
    (utc_offset(middle) == before ? low : high) = middle;
  }
  return {high, before, after};
}

Result<UtcOffset> shared_zone(const std::string& name) {
  static std::map<std::string, Result<UtcOffset>> zones;
  auto found = zones.find(name);
  if (found == zones.end()) found = zones.emplace(name, load_shared_zone(name)).first;
  return found->second;
}

bool is_posix_tz(std::string_view text) {
  if (!skip_abbreviation(text) || !skip_time(text, kMaxOffsetHours)) return false;
  if (text.empty()) return true;
  if (!skip_abbreviation(text)) return false;
  if (!text.empty() && !text.starts_with(',') && !skip_time(text, kMaxOffsetHours)) return false;
  if (text.empty()) return true;
  const bool has_start = skip_rule(text);
  return has_start && skip_rule(text) && text.empty();
}

std::string name_zone_file(const std::string& path, const std::string& name_file) {
  const Result<std::string> content = read_zone_file(path);
  if (!content) return "";
  std::string rule = footer_rule(content.value());
  if (rule == kUtcRule) return rule;
  // Try the direct link target first: fully resolved, Europe/Oslo may become Europe/Berlin.
  for (const std::string& name : {name_in_path(path), name_in_path(read_symlink(path)),
                                  name_in_path(resolved_path(path)), name_in_file(name_file)}) {
    if (!is_shared_name(name)) continue;
    const Result<std::string> installed = read_zone_file(zone_path(name));
    if (installed && installed.value() == content.value()) return name;
  }
  return rule;
}

Result<UtcOffset> time_zone(const char* cron_tz, const char* tz) {
  const Result<std::string> zone = select_zone(cron_tz, tz);
  if (!zone) return zone.error();
  return zone.value() == kUtcRule ? utc_zone() : libc_zone(zone.value());
}

std::string zone_name(const char* cron_tz, const char* tz) {
  const Result<std::string> selected = select_zone(cron_tz, tz);
  if (!selected) return "";
  std::string name = selected.value();
  if (name.starts_with('/')) name = name_zone_file(name, kSystemZoneNameFile);
  if (name == kUtcRule) return "UTC";
  return name.size() <= kMaxZoneNameBytes ? name : "";
}

}  // namespace redlock::schedule
