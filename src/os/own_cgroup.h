// The cgroup of this process: its location, whether it is delegated, and its CPU quota. Allocates,
// so the guard must not use it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "os/cgroup.h"

namespace redlock::os {

/// The contents of /proc/self/cgroup and /proc/self/mountinfo; empty if unreadable.
struct CgroupProcFiles {
  std::string groups;
  std::string mounts;

  static CgroupProcFiles of_self();
};

struct CgroupLocation {
  /// The mount point of the cgroup hierarchy.
  std::string mount;
  /// The cgroup's path below the mount point: empty, or such as "/a/b".
  std::string subpath;
  /// The path within the cgroup namespace; "/" for the root.
  std::string name;

  std::string directory() const { return mount + subpath; }
};

/// This process's cgroup in the v2 hierarchy, or in the v1 hierarchy of `controller` if given.
/// nullopt if there is none or it has no visible mount.
std::optional<CgroupLocation> find_own_cgroup(const CgroupProcFiles& files,
                                              std::string_view controller = {});

/// Whether this process may create children of its own cgroup, `location`. The cgroup must be
/// writable, and either owned by a non-root user, not managed by systemd, or delegated by systemd.
/// `root` is whether the user is root, and `managed` whether systemd manages the host.
bool is_delegated(const CgroupLocation& location, bool root, bool managed);

/// Calls Cgroup::create_in() for this process's cgroup. Fails unless that is_delegated().
Result<std::unique_ptr<Cgroup>> create_in_own_cgroup();

/// The smallest quota of this process's cgroup (v1 or v2) and its ancestors, in CPUs: 0.2 is 20% of
/// one CPU. nullopt if unlimited.
std::optional<double> cpu_quota(const CgroupProcFiles& files);

}  // namespace redlock::os
