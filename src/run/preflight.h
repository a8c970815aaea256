// The checks before a run requests the lock, above all whether COMMAND can be executed. A host that
// cannot run the job must not acquire a free lock, because the other hosts would skip the job.
#pragma once

#include <optional>

#include "base/log.h"
#include "config/config.h"
#include "report/report_files.h"
#include "run/runtime.h"

namespace redlock::run {

/// Returns nullopt if the run can proceed, and may then set `context.rechecks_command`. Otherwise
/// logs the reason and returns the result with which the run ends. Requires os::block_signals().
std::optional<report::RunResult> preflight(const config::Config& config, config::GetEnv get_env,
                                           ProcessContext& context, Log& log);

}  // namespace redlock::run
