// For --check: finds the jobs that are paused on only some servers of a quorum.
#pragma once

#include <vector>

#include "base/log.h"
#include "check/findings.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::check {

/// Searches `masters`, a list of reachable masters for each URL, with a bounded number of requests.
/// Returns a warning for each such job, and for each master whose search is incomplete.
std::vector<Finding> check_pauses(const config::Config& config, client::BatchClient& client,
                                  const std::vector<std::vector<redis::Endpoint>>& masters,
                                  Log& log);

}  // namespace redlock::check
