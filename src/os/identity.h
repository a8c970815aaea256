// The host and the user of this process, for display to other hosts.
#pragma once

#include <string>

namespace redlock::os {

/// The name of this host. Never empty; not sanitized.
std::string host_name();

/// The user who invoked sudo, or else the name or ID of the real user. Never empty; not sanitized,
/// and not authenticated, because it may come from the environment.
std::string user_name();

}  // namespace redlock::os
