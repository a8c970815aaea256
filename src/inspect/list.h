// --list: all locks that are held or paused.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::inspect {

/// Prints the locks to stdout. Returns the exit status: 0 if the list is complete, even if empty.
int list_locks(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::inspect
