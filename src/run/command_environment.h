// The environment with which a run starts COMMAND.
#pragma once

#include <string>
#include <vector>

#include "config/config.h"
#include "core/supervision.h"
#include "store/lease_scripts.h"

namespace redlock::run {

/// Returns NAME=VALUE entries: those of `inherited`, which is null-terminated, that COMMAND may
/// see, and the variables of its lease, unless `spawn` starts it without one.
std::vector<std::string> command_environment(const config::Config& config, char* const* inherited,
                                             const store::LeaseParameters& lease,
                                             const core::Spawn& spawn);

}  // namespace redlock::run
