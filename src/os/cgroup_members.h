// Recursive operations on a cgroup (v2), given as a directory descriptor. Does not allocate.
#pragma once

#include <sys/types.h>

#include <cstddef>

namespace redlock::os {

/// Writes up to `capacity` member PIDs and returns their number. Omits processes that are not
/// visible in this PID namespace.
std::size_t list_members(int directory, pid_t* pids, std::size_t capacity);

/// Sends SIGKILL to each process in the cgroup `name`. Fallback for kernels without cgroup.kill
/// (before 5.14); concurrently forked processes may survive until the next call.
void kill_members(int directory, const char* name);

/// Removes all unused descendant cgroups, deepest first.
void remove_child_cgroups(int directory);

}  // namespace redlock::os
