// --pause and --resume.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// Stores a pause, replacing any other. Returns the exit status: 0 if a quorum has stored it,
/// 64 for the name of a single slot, otherwise 69, 77 or 78.
int pause_job(const config::Config& config, client::BatchClient& client, Log& log);

/// Deletes the pause and notifies the waiters. Returns the exit status: 0 if a quorum no longer has
/// a pause, otherwise as above.
int resume_job(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::inspect
