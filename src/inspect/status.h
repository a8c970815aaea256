// --status: the state, the holder and the occurrence of a lock.
#pragma once

#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// Prints the lock to stdout. Returns the exit status: 0 if it or one of its slots is free; 75 if
/// it is held or paused; 69, 77 or 78 if the result is incomplete.
int show_status(const config::Config& config, client::BatchClient& client);

}  // namespace redlock::inspect
