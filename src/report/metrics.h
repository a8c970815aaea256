// How runs went, for the textfile collector of Prometheus' node_exporter.
// https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
#pragma once

#include <string>

#include "report/result_file.h"

namespace redlock::report {

/// `before`: what the file has said until now. Counters go on from there, what it says of other
/// locks stays, and so does what is true of COMMAND's last run if this was none.
std::string metrics_text(const config::Config& config, const RunRecord& record,
                         const core::Verdict& verdict, const config::ProcessEnd& end,
                         const std::string& before);

}  // namespace redlock::report
