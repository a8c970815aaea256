// Decides whether NAME is that of a job, or may be mistyped.
#pragma once

#include "base/log.h"
#include "job/job.h"

namespace redlock::admin {

/// Whether the servers show that `job` has run. False if it was only paused, or was forgotten.
bool has_ever_run(const job::Job& job);

/// Logs an error and returns true if it is certain that `job` has never run. `effect` is appended
/// to the message.
bool report_unknown_name(const job::Job& job, Log& log, const char* effect = "");

}  // namespace redlock::admin
