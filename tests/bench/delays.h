// Network distance between programs that all run on loopback.
#pragma once

#include <string>
#include <vector>

namespace redlock::bench {

/// Starts a proxy on 127.0.0.1 for each route, prints their ports on one line, and serves until a
/// signal ends the process. A route is PORT:MS, the target and the delay in each direction; a
/// malformed one is fatal. Only data is delayed, not the TCP handshake.
[[noreturn]] void serve_delays(const std::vector<std::string>& routes);

}  // namespace redlock::bench
