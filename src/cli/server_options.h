// Combines the options for server URLs, credentials and TLS.
#pragma once

#include "cli/settings.h"

namespace redlock::cli {

/// Completes `settings.servers`, or calls fail(). Requires `settings.lock.key`. Reads the password
/// files, so that a wrong path is reported before a server is contacted.
void resolve_servers(Settings& settings, config::GetEnv get_env);

}  // namespace redlock::cli
