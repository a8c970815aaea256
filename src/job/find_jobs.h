// Enumerates the jobs that match the glob. All masters are scanned first. The jobs are then read in
// pages, so that only their names have to fit into memory together.
#pragma once

#include <functional>

#include "base/log.h"
#include "job/read_job.h"

namespace redlock::job {

/// Receives each job; `may_miss_jobs` says that the listing is known to be incomplete. Returns
/// false if what the action shows of `job` depends on servers that have failed. No request is
/// pending during a call, so it may block.
using OnJob = std::function<bool(Job& job, bool may_miss_jobs)>;

struct ListingResult {
  /// The failures of servers, without duplicates and limited in number.
  Problems problems;
  /// No job is missing, and a quorum was read for each.
  bool is_complete = true;
};

/// Calls `on_job` in the order of the names, also for jobs that turn out to have no data. With
/// History::none, only the jobs that may be held or paused are found.
ListingResult find_jobs(const config::Config& config, client::BatchClient& client,
                        const ReadPlan& plan, Log& log, const OnJob& on_job);

/// For --history: calls `on_job` for the job that `config` names, even if it has no data, or else
/// for each that matches the glob. The runs of a slot are listed under its job.
ListingResult read_histories(const config::Config& config, client::BatchClient& client, Log& log,
                             const OnJob& on_job);

}  // namespace redlock::job
