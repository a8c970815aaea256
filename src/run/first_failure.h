// Stores the failure of a new job whose COMMAND cannot be executed, so that monitoring reports it.
// Such runs do not acquire the lock, so the job would otherwise leave no trace on the servers.
#pragma once

#include "client/batch_client.h"
#include "config/config.h"
#include "job/job.h"

namespace redlock::run {

/// Stores what a run stores if its exec fails with the errno `error`: a history entry, and a start
/// that does not count for --attempts. Does nothing if the servers already have a run or schedule
/// of `job`, so that one faulty host cannot displace the runs of the others. Server errors are
/// ignored, because the run fails anyway. Call it in a child process of the runner.
void record_first_failure(const config::Config& config, const job::Job& job, int error,
                          client::BatchClient& client);

}  // namespace redlock::run
