// For --check: finds a host name that leads to two masters, each of which would grant the lock.
#pragma once

#include <cstddef>
#include <optional>

#include "check/findings.h"
#include "client/batch_client.h"
#include "redis/url.h"

namespace redlock::check {

/// Queries each address of the host in `url`, which `client` must have queried before as the server
/// `index`. Returns nullopt if they lead to at most one master, or to one cluster.
std::optional<Finding> check_addresses(const redis::Url& url, std::size_t index,
                                       client::BatchClient& client);

}  // namespace redlock::check
