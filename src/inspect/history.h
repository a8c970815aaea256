// --history: the last runs of one job, or all jobs with their last run.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// Prints the runs of the configured lock, or the jobs that match the glob. Returns the exit
/// status: 0, or 69 or 77 without a quorum of replies. With --within: 0 if every job has succeeded
/// in that time, 1 if one has not, 69 or 77 if that cannot be determined.
int show_history(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::inspect
