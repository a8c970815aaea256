// The checks before a run requests the lock, above all whether COMMAND can be executed. A host that
// cannot run the job must not acquire a free lock, because the other hosts would skip the job.
#pragma once

#include <optional>

#include "run/process_context.h"
#include "run/run_result.h"

namespace redlock::run {

/// The result of the run if a step has ended it; nullopt if the run proceeds to the next step.
using StepResult = std::optional<RunResult>;

/// Performs the checks, and logs why if one ends the run. Sets `context.rechecks_command` if
/// COMMAND may still become executable. Signals must be blocked.
StepResult preflight(const config::Config& config, ProcessContext& context, Log& log);

}  // namespace redlock::run
