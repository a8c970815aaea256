// For --check: finds out whether runs could use a replica after a failover.
#pragma once

#include <optional>
#include <vector>

#include "check/master_check.h"

namespace redlock::check {

/// Adds the permissions, clocks and certificates of its replicas to the facts about `master`.
/// `successors` are the addresses that runs can get after a failover; nullopt if they are unknown.
void check_replicas(const config::Config& config, client::BatchClient& client, MasterCheck& master,
                    const std::optional<std::vector<redis::Endpoint>>& successors);

}  // namespace redlock::check
