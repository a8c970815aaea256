// How a run has ended, with everything that remains to be reported.
#pragma once

#include <optional>

#include "config/exit_code.h"
#include "core/verdict.h"
#include "incident/incident.h"
#include "report/result_file.h"

namespace redlock::run {

struct RunResult {
  core::Verdict verdict;
  config::ProcessExit exit;
  /// nullopt if the run ended before it requested the lock, or if no file is configured.
  std::optional<report::RunRecord> record = {};
  incident::Incidents incidents = {};
};

}  // namespace redlock::run
