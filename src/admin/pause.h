// The types and functions that the files for --pause and --resume share.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/wall_time.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "job/job.h"
#include "job/missed_times.h"
#include "store/pause.h"

namespace redlock::admin {

/// The requested pause. For --resume, `origin` is who ends it, and `remaining` is not used.
struct PauseChange : store::GlobPause {
  bool resumes = false;
  /// Whose pauses --resume ends.
  store::Users users = store::Users::own;
};

/// A job to pause or resume, as it was before the change.
struct PauseTarget {
  PauseTarget(const config::Config& config, const job::Job& job, const PauseChange& change);

  /// The command that records a pause of length `remaining` from `now`; nullopt without a log.
  std::optional<redis::Command> mark_command(WallTimeMs now, Duration remaining) const;

  /// The job's NAME; not sanitized.
  std::string name;
  LockKey key;
  /// The cluster nodes that store the job; empty without a cluster.
  std::string nodes;
  bool is_paused;
  /// The log to continue; nullopt if the job has no occurrence record, or that is unreadable.
  std::optional<store::PauseLog> pause_log;
  /// For --resume: the times that the pause has skipped.
  std::optional<job::MissedTimes> skipped;
};

struct PauseResult {
  /// A quorum has executed the update. If false, only `earlier` is set.
  bool is_confirmed = false;
  /// Whether the update has failed on some servers, although a quorum has executed it.
  bool is_partial = false;
  /// For --resume: the update has ended a pause.
  bool is_changed = false;
  /// The job's pause that ends last, as of the return of update_pauses(), if any.
  std::optional<store::GlobPause> pause = {};
  /// See store::PauseReply::earlier; once for each server.
  std::vector<store::GlobPause> earlier = {};
  /// The pauses that --resume has left, once for each server. For a glob, this omits the pauses by
  /// name, because no glob can end those.
  std::vector<store::GlobPause> remaining = {};
};

/// Applies `change` on all servers. Returns one result for each target, and adds the failures to
/// `problems`. A failure of one job does not affect the others.
std::vector<PauseResult> update_pauses(const config::Config& config, client::BatchClient& client,
                                       const PauseChange& change,
                                       const std::vector<PauseTarget>& targets,
                                       job::Problems& problems);

/// Whether `change` has had its full effect, rather than being outlasted by another pause.
bool has_taken_effect(const PauseChange& change, const PauseResult& result);
/// Whether a --resume has ended nothing, and a job stays paused by one of its `remaining` pauses.
bool is_resume_refused(const std::vector<PauseResult>& results);
/// Prints the result for one job as text.
void print_pause_result(const PauseChange& change, const PauseTarget& target,
                        const PauseResult& result);
/// The same as a JSON object.
std::string pause_result_json(const PauseChange& change, const PauseTarget& target,
                              const PauseResult& result);

/// Logs the effects of `change` that the user may not expect: the earlier pauses that it has ended,
/// extended, left or failed to shorten, and the scheduled times that an ended pause has skipped.
void report_side_effects(const PauseChange& change, const std::vector<PauseTarget>& targets,
                         const std::vector<PauseResult>& results, Log& log);

/// "3 of 20 jobs (a, b, c)" for `names`, which are not sanitized. At most five are shown.
std::string jobs_text(const std::vector<std::string>& names, std::size_t total);

/// Applies `change` to the jobs that match its glob. Returns 0 if all jobs were found and a quorum
/// has confirmed each update, 75 if is_resume_refused(), and 1 if no job matches.
int change_matching_pauses(const config::Config& config, client::BatchClient& client,
                           const PauseChange& change, Log& log);

}  // namespace redlock::admin
