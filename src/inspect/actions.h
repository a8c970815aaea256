// The actions that print jobs, and never write to a server. Each prints to stdout and returns the
// exit status. If too many servers fail, that is 69, 77 or 78; see job/problem.h.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "inspect/alert.h"

namespace redlock::inspect {

/// --status: prints the lock. Returns 0 if it or one of its slots is free; 75 if held or paused.
int show_status(const config::Config& config, client::BatchClient& client, Log& log);

/// --list: prints the held or paused locks. Returns 0 if the list is complete, even if empty.
int list_locks(const config::Config& config, client::BatchClient& client, Log& log);

/// --history: the runs of one job, or the last run of each job that matches the glob. With
/// --within or --overdue, the status is that of monitoring_check.h. 71 if --metrics-file cannot be
/// written. `reminder` is for --remind.
int show_history(const config::Config& config, client::BatchClient& client, Log& log,
                 const Reminder& reminder = {});

}  // namespace redlock::inspect
