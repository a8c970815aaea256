// A run inside a job that already holds the same lock: it joins that lease, since otherwise it
// would wait for its own end.
#pragma once

#include <vector>

#include "config/config.h"
#include "config/lock_facts.h"

namespace redlock::job {

/// The leases that outer runs hold on the lock of `options`, the nearest first, by the variables
/// that they gave to their COMMANDs. Each may have ended since, or be on other servers.
std::vector<config::LockFacts> find_outer_leases(const config::Config& config,
                                                 config::GetEnv get_env);

/// The process name (at most 15 bytes) of a run that joins a lease. The outer run keeps its lease
/// as long as a process of that name lives below it.
inline constexpr char kJoinedName[] = "redlock-joined";

/// `options` for a run that joins `outer`: it renews that lease with its ttl while COMMAND runs,
/// stops COMMAND when it is lost, and never gives it back.
config::Config joining(config::Config config, const config::LockFacts& outer);

}  // namespace redlock::job
