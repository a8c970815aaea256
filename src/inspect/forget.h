// --forget: removes a job from all listings.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// Prints the job, prompts unless --yes was given, and deletes all its data except the fencing
/// counter. Returns the exit status: 0 if nothing is left; 75 if the job is running or the user
/// declined; 64 without a terminal for the prompt; 69 or 77 if any server has failed.
int forget_job(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::inspect
