// Formats the output of --history, and the last run for --status.
#pragma once

#include <cstdint>
#include <string>

#include "base/time.h"
#include "inspect/job_history.h"
#include "inspect/sparse_table.h"

namespace redlock::inspect {

/// A table of the runs of one job, followed by the last success if that is older, and the pause.
std::string runs_text(const NamedHistory& job);
/// An empty table for add_job_row().
SparseTable jobs_table();
/// Adds the last run and the pause of a job.
void add_job_row(SparseTable& table, const NamedHistory& job);
/// The time, host and result of the last finished run; empty if there is none.
std::string last_end_text(const JobHistory& job);
/// Whether there was a success `within` this time, and what happened instead.
std::string success_text(const NamedHistory& job, Duration within);

/// One object; `now`: seconds since the epoch.
std::string history_json(const NamedHistory& job, std::int64_t now);
/// The last finished run as an object, or null.
std::string last_end_json(const JobHistory& job);

}  // namespace redlock::inspect
