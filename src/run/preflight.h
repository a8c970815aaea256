// The checks before a run requests the lock, above all whether COMMAND can be executed. A host that
// cannot run the job must not acquire a free lock, because the other hosts would skip the job.
#pragma once

#include <optional>

#include "report/report_files.h"
#include "run/runtime.h"

namespace redlock::run {

/// The result of the run if a step has ended it; nullopt if the run proceeds to the next step.
using StepResult = std::optional<report::RunResult>;

/// Logs the reason if it ends the run. May set `context.rechecks_command`. Signals must be blocked.
StepResult preflight(const config::Config& config, ProcessContext& context, Log& log);

}  // namespace redlock::run
