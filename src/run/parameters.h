// Derives the parameters of the core, the guard and the requests of a run from its configuration.
#pragma once

#include <string>

#include "config/config.h"
#include "core/run.h"
#include "guard/process.h"
#include "os/terminal.h"
#include "run/process_context.h"
#include "store/lease_scripts.h"

namespace redlock::run {

/// Draws a new run ID, and reads the clocks.
core::RunConfig run_config(const config::Config& config, const os::Terminal& terminal);
/// The result refers to the cgroup and the arguments of `context`.
guard::Spec guard_spec(const config::Config& config, const ProcessContext& context,
                       const os::Terminal& terminal);
/// Sets all members except the functions `token` and `began_at`.
store::LeaseParameters lease_parameters(const config::Config& config, const std::string& run_id);

}  // namespace redlock::run
