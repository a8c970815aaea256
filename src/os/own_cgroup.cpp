#include "os/own_cgroup.h"

#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "base/files.h"
#include "base/text.h"
#include "os/cgroup.h"

namespace redlock::os {
namespace {

std::string read_or_empty(const std::string& path) {
  constexpr std::size_t kMaxBytes = std::size_t{16} << 20U;
  const Result<std::string> text = read_small_file(path, kMaxBytes);
  return text.value_or("");
}

/// One line of /proc/self/mountinfo.
struct Mount {
  /// Which directory of the hierarchy is mounted.
  std::string root;
  std::string mount_point;
  std::string type;
  std::string options;
};

/// Decodes the \ooo escapes that mountinfo uses for whitespace and backslashes.
std::string unescaped(std::string_view text) {
  std::string plain;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\\' || text.size() - at < 4) {
      plain += text[at];
      continue;
    }
    const std::string digits(text.substr(at + 1, 3));
    plain += static_cast<char>(std::strtol(digits.c_str(), nullptr, 8));
    at += 3;
  }
  return plain;
}

Mount parse_mount(std::string_view line) {
  std::vector<std::string_view> fields;
  // Collect the fields up to the dash, which ends the variable number of optional fields.
  while (!line.empty()) {
    const std::string_view field = take_field(line, " ");
    if (field == "-") break;
    fields.push_back(field);
  }
  if (fields.size() < 6) return {};

  Mount mount;
  mount.type = take_field(line, " ");
  take_field(line, " ");  // the device
  mount.options = take_field(line, " ");
  mount.root = unescaped(fields[3]);
  mount.mount_point = unescaped(fields[4]);
  return mount;
}

/// Whether `mount` is of the v2 hierarchy, or of the v1 hierarchy of `controller` if given.
bool is_hierarchy_of(const Mount& mount, std::string_view controller) {
  if (controller.empty()) return mount.type == "cgroup2";
  return mount.type == "cgroup" && in_comma_list(controller, mount.options);
}

/// The cgroup path from /proc/self/cgroup; empty if not found.
std::string own_cgroup_path(std::string_view groups, std::string_view controller) {
  while (!groups.empty()) {
    std::string_view line = take_field(groups, "\n");
    const std::string_view hierarchy = take_field(line, ":");
    const std::string_view controllers = take_field(line, ":");
    const bool is_v2 = hierarchy == "0" && controllers.empty();
    const bool wanted = controller.empty() ? is_v2 : in_comma_list(controller, controllers);
    if (wanted && !line.empty()) return std::string(line);
  }
  return {};
}

/// `path` relative to `root`: empty or with a leading slash; nullopt if it is outside `root`.
std::optional<std::string> relative(const std::string& path, const std::string& root) {
  if (root == "/") return path == "/" ? std::string() : path;
  if (!path.starts_with(root)) return std::nullopt;
  std::string rest = path.substr(root.size());
  if (!rest.empty() && rest.front() != '/') return std::nullopt;
  return rest;
}

bool has_delegate_xattr(const std::string& directory) {
  for (const char* const name : {"user.delegate", "trusted.delegate"}) {
    std::array<char, 4> value{};
    if (::getxattr(directory.c_str(), name, value.data(), value.size()) == 1 && value[0] == '1') {
      return true;
    }
  }
  return false;
}

bool is_writable(const std::string& path) {
  return ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS) == 0;
}

/// The quota, in CPUs, of a cgroup that has none.
constexpr double kUnlimited = std::numeric_limits<double>::infinity();

std::string first_line_of(const std::string& path) {
  const std::string text = read_or_empty(path);
  return text.substr(0, text.find('\n'));
}

double parse_quota(std::string_view time, std::string_view period) {
  const auto time_us = parse_integer<std::int64_t>(time);
  const auto period_us = parse_integer<std::int64_t>(period);
  if (!time_us || !period_us || *time_us <= 0 || *period_us <= 0) return kUnlimited;
  return static_cast<double>(*time_us) / static_cast<double>(*period_us);
}

/// The quota in CPUs from cpu.max, which has `TIME PERIOD`; TIME is `max` if there is no limit.
double read_v2_quota(const std::string& directory) {
  const std::string line = first_line_of(directory + "/cpu.max");
  std::string_view period = line;
  const std::string_view time = take_field(period, " ");
  return parse_quota(time, period);
}

/// The quota in CPUs of a v1 cgroup, whose cpu.cfs_quota_us is -1 if there is no limit.
double read_v1_quota(const std::string& directory) {
  return parse_quota(first_line_of(directory + "/cpu.cfs_quota_us"),
                     first_line_of(directory + "/cpu.cfs_period_us"));
}

/// The smallest quota of a cgroup and its visible ancestors.
double effective_quota(const std::optional<CgroupLocation>& location,
                       double (*quota_of)(const std::string&)) {
  if (!location) return kUnlimited;

  double found = kUnlimited;
  std::string subpath = location->subpath;
  for (;;) {
    found = std::min(found, quota_of(location->mount + subpath));
    const std::size_t slash = subpath.rfind('/');
    if (slash == std::string::npos) return found;
    subpath.resize(slash);
  }
}

}  // namespace

CgroupProcFiles CgroupProcFiles::of_self() {
  return {.groups = read_or_empty("/proc/self/cgroup"),
          .mounts = read_or_empty("/proc/self/mountinfo")};
}

std::optional<CgroupLocation> find_own_cgroup(const CgroupProcFiles& files,
                                              std::string_view controller) {
  const std::string name = own_cgroup_path(files.groups, controller);
  // A leading "/.." means that the cgroup is outside this cgroup namespace.
  if (name.empty() || name.starts_with("/..")) return std::nullopt;

  std::optional<CgroupLocation> found;
  for (std::string_view lines = files.mounts; !lines.empty();) {
    const Mount mount = parse_mount(take_field(lines, "\n"));
    if (!is_hierarchy_of(mount, controller)) continue;

    // Use the last match: it hides earlier mounts at the same mount point.
    if (const std::optional<std::string> subpath = relative(name, mount.root)) {
      found = {.mount = mount.mount_point, .subpath = *subpath, .name = name};
    }
  }
  return found;
}

bool is_delegated(const CgroupLocation& location, bool root, bool managed) {
  const std::string directory = location.directory();
  if (!is_writable(directory) || !is_writable(directory + "/cgroup.procs")) return false;

  // Write permission suffices if systemd does not manage the host. It also does in the root of a
  // cgroup namespace, which its processes own, and in a cgroup that another redlock-run has
  // created, which that run's COMMAND owns.
  const std::string_view last = file_name_of(location.name);
  if (!managed || last.empty() || last.starts_with(kCgroupPrefix)) return true;

  // For a non-root user, write permission implies delegation, except under the systemd user
  // instance, which manages its cgroups unless it has marked them as delegated.
  const bool under_user_instance = location.name.contains("/user@");
  if (!root && !under_user_instance) return true;
  return has_delegate_xattr(directory);
}

Result<std::unique_ptr<Cgroup>> create_in_own_cgroup() {
  const std::optional<CgroupLocation> own = find_own_cgroup(CgroupProcFiles::of_self());
  if (!own) return Error{"this process is not in a mounted cgroup v2 hierarchy"};

  const bool managed = ::access("/run/systemd/system", F_OK) == 0;
  if (!is_delegated(*own, /*root=*/::geteuid() == 0, managed))
    return Error{"cgroup '" + own->directory() + "' is not delegated to this process"};
  return Cgroup::create_in(own->directory());
}

std::optional<double> cpu_quota(const CgroupProcFiles& files) {
  const double quota = std::min(effective_quota(find_own_cgroup(files), read_v2_quota),
                                effective_quota(find_own_cgroup(files, "cpu"), read_v1_quota));
  return quota == kUnlimited ? std::nullopt : std::optional(quota);
}

}  // namespace redlock::os
