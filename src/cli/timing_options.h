// Combines --ttl with the options whose defaults depend on it.
#pragma once

#include "cli/settings.h"

namespace redlock::cli {

/// Sets the timing and the minimum uptime; the servers must be resolved. Calls fail() if the
/// options do not fit into the TTL, and names a TTL into which they do.
void resolve_timing(Settings& settings);

}  // namespace redlock::cli
