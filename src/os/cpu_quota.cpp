#include "os/cpu_quota.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/small_file.h"
#include "base/text.h"

namespace redlock::os {
namespace {

using Quota = std::optional<double>;

Quota min_quota(Quota one, Quota other) {
  if (!one || !other) return one ? one : other;
  return std::min(*one, *other);
}

std::string first_line_of(const std::string& path) {
  constexpr std::size_t kMaxBytes = 4096;
  const Result<std::string> text = read_small_file(path, kMaxBytes);
  return text.ok() ? text.value().substr(0, text.value().find('\n')) : std::string();
}

Quota parse_quota(std::string_view time, std::string_view period) {
  const auto time_us = parse_integer<std::int64_t>(time);
  const auto period_us = parse_integer<std::int64_t>(period);
  if (!time_us || !period_us || *time_us <= 0 || *period_us <= 0) return std::nullopt;
  return static_cast<double>(*time_us) / static_cast<double>(*period_us);
}

/// cpu.max contains `TIME PERIOD`; TIME is `max` if there is no limit.
Quota read_v2_quota(const std::string& directory) {
  const std::string line = first_line_of(directory + "/cpu.max");
  std::string_view period = line;
  const std::string_view time = take_field(period, " ");
  return parse_quota(time, period);
}

/// cpu.cfs_quota_us is -1 if there is no limit.
Quota read_v1_quota(const std::string& directory) {
  return parse_quota(first_line_of(directory + "/cpu.cfs_quota_us"),
                     first_line_of(directory + "/cpu.cfs_period_us"));
}

/// The smallest quota of a cgroup and its visible ancestors.
Quota effective_quota(const std::optional<CgroupLocation>& location,
                      Quota (*quota_of)(const std::string&)) {
  if (!location) return std::nullopt;
  Quota found;
  for (std::string subpath = location->subpath;; subpath.resize(subpath.rfind('/'))) {
    found = min_quota(found, quota_of(location->mount + subpath));
    if (subpath.find('/') == std::string::npos) return found;
  }
}

}  // namespace

std::optional<double> cpu_quota(const CgroupProcFiles& files) {
  return min_quota(effective_quota(find_own_cgroup(files), read_v2_quota),
                   effective_quota(find_own_cgroup(files, "cpu"), read_v1_quota));
}

}  // namespace redlock::os
