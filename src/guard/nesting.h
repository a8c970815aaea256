// Nested runs: a run started by one that holds the same lock joins that lease to avoid a deadlock.
#pragma once

#include <vector>

#include "config/config.h"

namespace redlock::guard {

/// The leases that outer runs hold on `lock` according to the environment, innermost first. Each
/// may have ended since, or be on other servers.
std::vector<config::LeaseDetails> find_outer_leases(const config::LockConfig& lock,
                                                    config::GetEnv get_env);

/// The environment for parsing the options: that of this process, but with REDLOCK_TTL_MS only if
/// this process is part of an outer run's job. Daemons, at(1) and tmux keep the variable beyond it.
const char* get_env_without_stale_ttl(const char* name);

/// The process name (at most 15 bytes) of a run that joins a lease. The outer run keeps its lease
/// while it has a descendant with this name.
inline constexpr char kJoinedName[] = "redlock-joined";

/// The configuration of a run that joins `outer`: it renews the lease with the outer TTL, stops
/// COMMAND if the lease is lost, and never releases it.
config::Config joined_config(config::Config config, const config::LeaseDetails& outer);

}  // namespace redlock::guard
