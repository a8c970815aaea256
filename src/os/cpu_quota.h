// The cgroup CPU limit of this process.
#pragma once

#include <optional>

#include "os/own_cgroup.h"

namespace redlock::os {

/// The smallest quota of this process's cgroup (v1 or v2) and its ancestors, in CPUs: 0.2 is 20% of
/// one CPU. nullopt if unlimited. Allocates.
std::optional<double> cpu_quota(const CgroupProcFiles& files);

}  // namespace redlock::os
