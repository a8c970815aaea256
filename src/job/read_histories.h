// Reads the jobs that --history selects.
#pragma once

#include "base/log.h"
#include "job/find_jobs.h"

namespace redlock::job {

/// Calls `on_job` for the job that `config` names, even if it has no data, or else for each that
/// matches the glob. The runs of a slot are listed under its job.
ListingResult read_histories(const config::Config& config, client::BatchClient& client, Log& log,
                             const OnJob& on_job);

}  // namespace redlock::job
