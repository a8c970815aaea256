// The actions that inspect or administer jobs; each has its own source file. All work in three
// steps:
//   1. read each server's copy of the job (read_job.h; find_jobs.h for a listing);
//   2. merge the copies into one Job (merge.h, job.h);
//   3. print it (job_text.h, job_json.h), or change it on the servers (update.h).
// Each function prints to stdout and returns the exit status. If too many servers fail, that is 69,
// 77 or 78; see problem.h.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// --status: 0 if the lock or one of its slots is free; 75 if it is held or paused.
int show_status(const config::Config& config, client::BatchClient& client, Log& log);

/// --list: the locks that are held or paused. 0 if the list is complete, even if empty.
int list_locks(const config::Config& config, client::BatchClient& client, Log& log);

/// --history: the runs of one job, or the last run of each job that matches the glob. With
/// --within or --overdue, the status is that of job_check.h. 71 if --metrics-file cannot be
/// written.
int show_history(const config::Config& config, client::BatchClient& client, Log& log);

/// --break: prompts unless --yes was given, and deletes the key wherever its holder is unchanged.
/// 0 if the lock was broken or free; 75 if the holder has changed, the user declined, or there is
/// only a pause or a slot that was not specified; 64 without a terminal for the prompt.
int break_lock(const config::Config& config, client::BatchClient& client, Log& log);

/// --pause: stores a pause, replacing any other; for a glob see pause_glob.h. 0 if a quorum has
/// stored it; 64 for the name of a single slot; 1 if no job matches the glob.
int pause_job(const config::Config& config, client::BatchClient& client, Log& log);

/// --resume: deletes the pause and notifies the waiters. The statuses are those of pause_job().
int resume_job(const config::Config& config, client::BatchClient& client, Log& log);

/// --forget: prompts unless --yes was given, and deletes all data except the fencing counter. It
/// requires every server. 0 if nothing is left; 75 if the job is running, runs are waiting or the
/// user declined; 64 without a terminal for the prompt.
int forget_job(const config::Config& config, client::BatchClient& client, Log& log);

/// --forget with an occurrence: prompts in the same way, cancels its starts on every server and
/// ends its cooldown. 0 if no start counts any longer; 1 if none is recorded; 75 if it is running,
/// runs are waiting for its cooldown or the user declined; 64 without a terminal for the prompt.
int forget_occurrence(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::inspect
