// Run metrics for the textfile collector of the Prometheus node_exporter.
// https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
#pragma once

#include <string>

#include "report/result_file.h"

namespace redlock::report {

/// Returns the file content `before`, updated for this run. Preserves the series of other locks
/// and, if COMMAND did not run, the gauges of its last execution.
std::string metrics_text(const LockName& name, const RunRecord& record,
                         const core::Verdict& verdict, const config::ProcessExit& end,
                         const std::string& before);

}  // namespace redlock::report
