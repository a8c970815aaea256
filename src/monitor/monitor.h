// --history with --overdue or --within: the check that the manual calls the monitor.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::monitor {

/// Prints a line for each job or, with -q, for each that has not passed. It writes to the servers
/// only for --remind. Returns the Evaluation::exit_status() or, if that is 0, 71 if --metrics-file
/// cannot be written.
int check_jobs(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::monitor
