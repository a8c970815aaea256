// Writes the result file and the metrics file at the end of a run.
#pragma once

#include <optional>

#include "base/log.h"
#include "config/config.h"
#include "config/exit_code.h"
#include "core/verdict.h"
#include "report/incidents.h"
#include "report/result_file.h"

namespace redlock::report {

struct RunResult {
  core::Verdict verdict;
  config::ProcessExit exit;
  /// nullopt if the run ended before it requested the lock, or if no file is configured.
  std::optional<RunRecord> record = {};
  Incidents incidents = {};
};

/// Writes the result and metrics files that `config` names, each with a time limit. Call after the
/// release. A failure is logged as an error, and must not change the exit status.
void write_report_files(const config::Config& config, const RunResult& result, Log& log);

}  // namespace redlock::report
