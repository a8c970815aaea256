// The actions that change a job. Each prints to stdout and returns the exit status. If too many
// servers fail, that is 69, 77 or 78; see job/problem.h.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::admin {

/// --break: prompts unless --yes was given, takes the lock from its holder, and frees it once that
/// has stopped, which can take 30 s. Returns 0 if the lock is free; 75 if the job may still be
/// running, the holder has changed, the user declined, or there is only a pause or a slot that was
/// not specified; 64 without a terminal for the prompt.
int break_lock(const config::Config& config, client::BatchClient& client, Log& log);

/// --pause adds or extends a pause; --resume deletes the user's, and notifies the waiters. For a
/// glob see pause_glob.cpp. 0 if a quorum has confirmed the change; 75 if only other pauses were
/// found; 64 for the name of a single slot; 1 if no job matches the glob.
int change_pause(const config::Config& config, client::BatchClient& client, Log& log);

/// --acknowledge: stores the mark that ends the alarm for the job's earlier failures and misses. 0
/// if a quorum has confirmed it, or if there are none; 1 if the job has no schedule; 75 if a run in
/// progress prevents it.
int acknowledge_alarm(const config::Config& config, client::BatchClient& client, Log& log);

/// --forget: prompts unless --yes was given, and deletes all data except the fencing counter and
/// the pauses. It requires every server. 0 if nothing else is left; 75 if the job is running, runs
/// are waiting for its cooldown or the user declined; 64 without a terminal for the prompt.
int forget_job(const config::Config& config, client::BatchClient& client, Log& log);

/// --forget with an occurrence: prompts in the same way, cancels its starts on every server and
/// ends its cooldown. 0 if no start counts any longer; 1 if none is recorded; 75 if it is running,
/// runs are waiting for its cooldown or the user declined; 64 without a terminal for the prompt.
int forget_occurrence(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::admin
