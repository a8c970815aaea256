// Pauses or resumes the jobs that a glob has selected, many with each request.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/batch_client.h"
#include "config/config.h"
#include "job/job.h"
#include "store/pause.h"

namespace redlock::admin {

/// What the update needs of a Job, as it was before the change.
struct PauseTarget {
  /// Not sanitized.
  std::string name = {};
  LockKey key = {};
  /// The cluster nodes that store the job; empty without a cluster.
  std::string nodes = {};
  /// The glob is the job's name, so --resume also ends a pause that was set by name.
  bool is_named = false;
  /// Whether to store the end of the pause. That would also excuse the earlier times of a job that
  /// is already behind, and frequent deployment freezes would hide that it has stopped.
  bool stores_end = false;
};

PauseTarget pause_target_of(const config::Config& config, const job::Job& job);

struct PauseResult {
  /// A quorum has executed the update. If false, the other members are not set.
  bool is_confirmed = false;
  /// Some servers have failed.
  bool is_partial = false;
  /// A pause was stored or ended.
  bool is_changed = false;
  /// The pause that ends last, as of the return of update_pauses(); nullopt if there is none.
  std::optional<store::GlobPause> pause = {};
};

/// Stores the pause of `config.inspect.glob` by `origin`, or ends it if there is no `origin`.
/// Returns one result for each target, and adds the failures to `problems`. A failure of one job
/// does not affect the others.
std::vector<PauseResult> update_pauses(const config::Config& config, client::BatchClient& client,
                                       const std::optional<store::Holder>& origin,
                                       const std::vector<PauseTarget>& targets,
                                       job::Problems& problems);

}  // namespace redlock::admin
