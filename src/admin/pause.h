// What the files for --pause and --resume share.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/batch_client.h"
#include "config/config.h"
#include "job/job.h"
#include "store/pause.h"

namespace redlock::admin {

struct PauseChange {
  /// Who pauses the jobs, for the duration of --pause; nullopt to resume them.
  std::optional<store::Holder> origin = {};
  /// The glob that has selected the jobs; empty if the user has given a name.
  std::string glob = {};
};

/// A job to pause or resume.
struct PauseTarget {
  /// Not sanitized.
  std::string name = {};
  LockKey key = {};
  /// The cluster nodes that store the job; empty without a cluster.
  std::string nodes = {};
  /// The user has given the job's exact name, so --resume also ends a pause that was set by name.
  bool is_named = false;
  /// Whether to record when the pause ends, which excuses all scheduled times until then.
  bool stores_end = false;
};

struct PauseResult {
  /// A quorum has executed the update. If false, the other members are not set.
  bool is_confirmed = false;
  /// Some servers have failed.
  bool is_partial = false;
  /// The update has stored or ended a pause. For --pause NAME: it has replaced an earlier one.
  bool is_changed = false;
  /// For a glob: the job's pause that ends last, as of the return of update_pauses(), if any.
  std::optional<store::GlobPause> pause = {};
};

/// Applies `change` on all servers. Returns one result for each target, and adds the failures to
/// `problems`. A failure of one job does not affect the others.
std::vector<PauseResult> update_pauses(const config::Config& config, client::BatchClient& client,
                                       const PauseChange& change,
                                       const std::vector<PauseTarget>& targets,
                                       job::Problems& problems);

/// Whether the servers show that `job` has run. False if it was only paused, or was forgotten.
bool has_ever_run(const job::Job& job);

/// Pauses the jobs that match the glob as `origin`, or resumes them if there is no `origin`.
/// `literal` is the job whose name is the glob, and has not run. Returns the exit status: 0 if all
/// jobs were found and a quorum has confirmed each update, 1 if no job matches.
int change_matching_pauses(const config::Config& config, client::BatchClient& client,
                           const job::Job& literal, const std::optional<store::Holder>& origin,
                           Log& log);

}  // namespace redlock::admin
