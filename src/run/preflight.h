// The checks before a run requests the lock, above all whether COMMAND can be executed. A host that
// cannot run the job must not acquire the lock, because the other hosts would skip the job.
#pragma once

#include <functional>
#include <optional>

#include "base/log.h"
#include "config/config.h"
#include "core/occurrence.h"
#include "report/report_files.h"

namespace redlock::run {

/// Reads the success of the configured occurrence from the servers; nullopt if none is found.
/// Called in a child process, and only if COMMAND cannot be executed.
using FindSuccess = std::function<std::optional<core::Start>()>;

/// Returns nullopt if the run can proceed. Otherwise logs the reason and returns the result with
/// which the run ends. Requires os::block_signals().
std::optional<report::RunResult> preflight(const config::Config& config, config::GetEnv get_env,
                                           const FindSuccess& find_success, Log& log);

}  // namespace redlock::run
