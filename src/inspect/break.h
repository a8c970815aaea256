// --break: forcibly releases a lock.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// Prints the lock, prompts unless --yes was given, and deletes the key if its holder is unchanged.
/// Returns the exit status: 0 if the lock was broken or free; 75 if the holder has changed, the
/// user declined, or there is only a pause or a slot that was not specified; 64 without a terminal
/// for the prompt; 69 or 77 for server errors.
int break_lock(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::inspect
