#include "schedule/zone_name.h"

#include <fmt/format.h>

#include <array>
#include <climits>
#include <cstdlib>
#include <map>
#include <string_view>

#include "base/files.h"
#include "base/printable.h"
#include "base/text.h"
#include "schedule/posix_tz.h"
#include "schedule/time_zone.h"

namespace redlock::schedule {
namespace {

constexpr const char* kSystemZoneNameFile = "/etc/timezone";

/// The absolute `path` with all symbolic links resolved; empty on failure.
std::string resolved_path(const std::string& path) {
  std::array<char, PATH_MAX> resolved{};
  if (::realpath(path.c_str(), resolved.data()) == nullptr) return "";
  return resolved.data();
}

/// The part of `path` below a tzdata directory; empty if it is in none.
std::string name_in_path(std::string_view path) {
  constexpr std::string_view kDirectory = "/zoneinfo/";
  constexpr std::string_view kDuplicates = "posix/";
  const std::string installed = zone_path("");
  const std::size_t at = path.rfind(kDirectory);
  if (path.starts_with(installed)) {
    path.remove_prefix(installed.size());
  } else if (at != std::string_view::npos) {
    path.remove_prefix(at + kDirectory.size());
  } else {
    return "";
  }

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

Result<UtcOffset> load_shared_zone(const std::string& name) {
  if (is_utc_name(name)) return utc_zone();
  if (name.empty()) return Error{"the job's time zone has no name; set CRON_TZ on its hosts"};

  const bool is_name = is_shared_name(name) || is_posix_tz(name);
  const Result<UtcOffset> zone = is_name ? time_zone(name.c_str(), nullptr) : Error{};
  if (!zone)
    return Error{fmt::format("unknown time zone '{}'; check the name, or {}", printable(name),
                             missing_zone_remedy())};
  return with_cache(zone.value());
}

}  // namespace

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

std::string zone_name(const char* cron_tz, const char* tz) {
  const Result<std::string> selected = select_zone(cron_tz, tz);
  if (!selected) return "";

  std::string name = selected.value();
  if (name.starts_with('/')) name = name_zone_file(name, kSystemZoneNameFile);
  if (name == kUtcRule) return "UTC";
  return name.size() <= kMaxZoneNameBytes ? name : "";
}

Result<UtcOffset> shared_zone(const std::string& name) {
  static std::map<std::string, Result<UtcOffset>> zones;
  auto found = zones.find(name);
  if (found == zones.end()) found = zones.emplace(name, load_shared_zone(name)).first;
  return found->second;
}

}  // namespace redlock::schedule
