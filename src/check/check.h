// --check: checks each configured server, and the server list as a whole.
#pragma once

#include "base/log.h"
#include "client/batch_client.h"
#include "config/config.h"

namespace redlock::check {

/// Prints the findings to stdout. Returns the exit status: 0 if no check fails, 69 or 77 without a
/// quorum, 69 if the only failure is an incomplete check, otherwise 78. Leaves no keys on the
/// servers.
int check_servers(const config::Config& config, client::BatchClient& client, Log& log);

}  // namespace redlock::check
