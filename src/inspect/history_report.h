// What --history shows, and --status in one line.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/time.h"
#include "inspect/job_history.h"

namespace redlock::inspect {

/// A table of the runs of one job, and the last success if it is none of them.
std::string runs_text(const JobHistory& job);
/// A table of jobs with their last runs.
std::string jobs_text(const std::vector<NamedHistory>& jobs);
/// When and where the last run that has ended was, and how it went; empty if none is known.
std::string last_end_text(const JobHistory& job);
/// Whether there was a success `within` this time, and what happened instead.
std::string success_text(const NamedHistory& job, Duration within);

/// One object; `now`: seconds since the epoch.
std::string history_json(const NamedHistory& job, std::int64_t now);
/// The same run as an object, or null.
std::string last_end_json(const JobHistory& job);

}  // namespace redlock::inspect
