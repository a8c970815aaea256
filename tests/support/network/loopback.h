// TCP on 127.0.0.1.
#pragma once

#include <cstdint>

#include "base/unique_fd.h"

namespace redlock::test {

struct LoopbackListener {
  UniqueFd fd;
  std::uint16_t port = 0;
};

/// Listens on a free port. `flags` are socket(2) type flags, such as SOCK_NONBLOCK.
LoopbackListener listen_on_loopback(int flags = 0);

/// Returns an empty descriptor on failure. A non-blocking connection may still be in progress.
UniqueFd connect_to_loopback(std::uint16_t port, int flags = 0);

/// Sets TCP_NODELAY, so that small writes are not delayed. connect_to_loopback() already does this.
void set_tcp_nodelay(int fd);

}  // namespace redlock::test
