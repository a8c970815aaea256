// Writes the result file and the metrics file at the end of a run.
#pragma once

#include <optional>

#include "base/log.h"
#include "config/config.h"
#include "config/exit_code.h"
#include "core/verdict.h"
#include "report/result_file.h"

namespace redlock::report {

/// Writes the result and metrics files that `config` names, each with a time limit. Call after the
/// release. A failure is logged as an error, and must not change the exit status. `run_record` is
/// nullopt if the run ended before it requested the lock.
void write_report_files(const config::Config& config, const core::Verdict& verdict,
                        const config::ProcessExit& end, const std::optional<RunRecord>& run_record,
                        Log& log);

}  // namespace redlock::report
