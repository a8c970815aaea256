// Finds the success of an occurrence without acquiring the lock.
#pragma once

#include <optional>

#include "client/batch_client.h"
#include "config/config.h"
#include "core/occurrence.h"

namespace redlock::inspect {

/// The successful start of the configured occurrence on any one server; nullopt if no server that
/// could be read has one. Writes nothing.
std::optional<core::Start> query_success(const config::Config& config, client::BatchClient& client);

}  // namespace redlock::inspect
