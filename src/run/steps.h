// The steps of a run, from its checks to its reports.
#pragma once

#include <span>

#include "base/log.h"
#include "config/config.h"
#include "guard/environment.h"
#include "os/signals.h"

namespace redlock::run {

/// Runs COMMAND under the lock, logs any failure, and returns how this process must exit. `signals`
/// is the result of os::block_signals(). `argv` is that of main(); the guard overwrites its copy.
config::ProcessExit run_job(const config::Config& config, const os::InheritedSignals& signals,
                            const guard::SavedEnvironment& environment, std::span<char*> argv,
                            Log& log);

}  // namespace redlock::run
