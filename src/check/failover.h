// For --check: whether a running job outlasts a failover.
#pragma once

#include <optional>

#include "base/time.h"
#include "check/findings.h"
#include "core/timing_limits.h"

namespace redlock::check {

/// `down_after`: the Sentinel's down-after-milliseconds; nullopt if it could not be read.
Finding check_sentinel_failover(std::optional<Duration> down_after, const core::Timing& timing);
/// `node_timeout`: the node's cluster-node-timeout; nullopt if it could not be read.
Finding check_cluster_failover(std::optional<Duration> node_timeout, const core::Timing& timing);

}  // namespace redlock::check
