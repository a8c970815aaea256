// Nested runs: a run started by one that holds the same lock joins that lease to avoid a deadlock.
#pragma once

#include <vector>

#include "config/config.h"

namespace redlock::guard {

/// The leases that outer runs hold on `lock` according to the environment, innermost first. Each
/// may have ended since, or be on other servers.
std::vector<config::LeaseDetails> find_outer_leases(const config::LockConfig& lock,
                                                    config::GetEnv get_env);

/// The TTL of the run to whose job this process belongs; zero if there is none. REDLOCK_TTL_MS
/// alone does not show that, because daemons, at(1) and tmux keep the variable beyond the job.
Duration outer_ttl(config::GetEnv get_env);

/// The process name (at most 15 bytes) of a run that joins a lease. The outer run keeps its lease
/// while it has a descendant with this name.
inline constexpr char kJoinedName[] = "redlock-joined";

/// The configuration of a run that joins `outer`: it renews the lease with the outer TTL, stops
/// COMMAND if the lease is lost, and never releases it.
config::Config joined_config(config::Config config, const config::LeaseDetails& outer);

}  // namespace redlock::guard
