// --list: all locks that are held or paused.
#pragma once

#include "base/log.h"
#include "config/config.h"
#include "redis/query_client.h"

namespace redlock::inspect {

/// Prints the locks to stdout. Returns the exit status: 0 if the list is complete, even if empty.
int list_locks(const config::Config& config, redis::QueryClient& client, Log& log);

}  // namespace redlock::inspect
