// --remind: decides which alerts of a check this host prints. Each alert is stored as a notice, so
// that the servers select one reporter, as for the incidents of a run.
#pragma once

#include <cstddef>
#include <vector>

#include "client/batch_client.h"
#include "config/config.h"
#include "job/find_jobs.h"
#include "monitor/alert.h"
#include "monitor/outage_wait.h"

namespace redlock::monitor {

/// Stores the `alerts` of a check that has covered `job_count` jobs, and sets `is_repeat` of each.
/// After a complete `listing`, it also adds an alert for a first check, and one for each server
/// that has lost its data or refuses writes.
void mark_repeats(const config::Config& config, client::BatchClient& client, OutageWait& wait,
                  const job::ListingResult& listing, std::size_t job_count,
                  std::vector<Alert>& alerts);

}  // namespace redlock::monitor
