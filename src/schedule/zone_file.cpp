#include "schedule/zone_file.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstddef>
#include <cstdlib>

#include "base/path.h"
#include "base/small_file.h"
#include "base/text.h"
#include "schedule/posix_tz.h"

namespace redlock::schedule {
namespace {

constexpr std::size_t kMaxZoneFileBytes = std::size_t{1} << 20U;

/// Empty on failure.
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

/// `localtime` and `posixrules` are in the tzdata directory, but depend on the host. So does the
/// file of a UTC name that has other rules: mounting a file on a container's /etc/localtime
/// replaces the target of that link.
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

}  // namespace

bool is_utc_name(std::string_view name) {
  constexpr std::array<std::string_view, 4> kUtcNames = {"UTC", "Etc/UTC", "GMT", "Etc/GMT"};
  return std::ranges::find(kUtcNames, name) != kUtcNames.end();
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

std::string name_zone_file(const std::string& path, const std::string& name_file) {
  const Result<std::string> content = read_zone_file(path);
  if (!content) return "";
  std::string rule = footer_rule(content.value());
  if (rule == kUtcRule) return rule;
  // The first link precedes the resolved path, because tzdata links Europe/Oslo to Europe/Berlin.
  for (const std::string& name : {name_in_path(path), name_in_path(read_symlink(path)),
                                  name_in_path(resolved_path(path)), name_in_file(name_file)}) {
    if (!is_shared_name(name)) continue;
    const Result<std::string> installed = read_zone_file(zone_path(name));
    if (installed && installed.value() == content.value()) return name;
  }
  return rule;
}

}  // namespace redlock::schedule
