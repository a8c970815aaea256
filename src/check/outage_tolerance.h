// Evaluates whether a running job survives an outage or a failover, and which TTL it would need.
#pragma once

#include <optional>

#include "check/findings.h"

namespace redlock::check {

/// Shows how long the only server may be unavailable. This is never a warning, because a longer TTL
/// has a price.
Finding check_outage(const config::LockConfig& lock);

/// Checks whether the lease outlasts a Sentinel failover. `down_after` is the Sentinel's
/// down-after-milliseconds; nullopt if it could not be read.
Finding check_sentinel_failover(std::optional<Duration> down_after, const config::LockConfig& lock);
/// Checks whether the lease outlasts a cluster failover. `node_timeout` is the node's
/// cluster-node-timeout; nullopt if it could not be read.
Finding check_cluster_failover(std::optional<Duration> node_timeout,
                               const config::LockConfig& lock);

}  // namespace redlock::check
