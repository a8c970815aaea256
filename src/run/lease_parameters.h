// Derives the parameters of a run's requests from its configuration.
#pragma once

#include <string>

#include "config/config.h"
#include "store/lease_scripts.h"

namespace redlock::run {

/// Sets all members except the functions `token` and `began_at`.
inline store::LeaseParameters lease_parameters(const config::Config& config,
                                               const std::string& run_id) {
  store::LeaseParameters lease;
  lease.key = config.lock.key;
  lease.slots = config.lock.slot_keys;
  if (config.lock.outer_lease) lease.outer_fence = config.lock.outer_lease->fence;
  lease.run_id = run_id;
  lease.occurrence = config.lock.occurrence.id;
  lease.details = config.lock.occurrence.details;
  lease.may_have_twin = store::allows_twin_keys(config.lock.prefix);
  lease.ttl = config.lock.timing.ttl;
  lease.min_uptime = config.lock.min_uptime;
  lease.checks_eviction = config.output.log_level >= LogLevel::info;
  lease.multiple_servers = config.servers.urls.size() > 1;
  lease.wait_replicas = config.servers.wait_replicas;
  lease.replica_timeout = config.lock.timing.node_timeout;
  lease.explicit_replica_timeout = config.lock.timing.strict_node_timeout;
  return lease;
}

}  // namespace redlock::run
