// The actions that print jobs, and never write to a server. Each prints to stdout and returns the
// exit status. If too many servers fail, that is 69, 77 or 78; see job/problem.h.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// --status: prints the lock. Returns 0 if it or one of its slots is free; 75 if held or paused.
int show_status(const config::Config& config, client::BatchClient& client, Log& log);

/// --list: prints the held or paused locks. Returns 0 if the list is complete, even if empty.
int list_locks(const config::Config& config, client::BatchClient& client, Log& log);

/// --history: the runs of one job, or the state of each job that matches the glob. Returns 71 if
/// --metrics-file cannot be written.
int show_history(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::inspect
