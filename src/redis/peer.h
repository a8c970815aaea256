// The remote address of a connection, used to detect a server that is listed twice.
#pragma once

#include <cstdint>
#include <string>

namespace redlock::redis {

struct Peer {
  /// The bytes of a numeric address or the path of a socket.
  std::string address;
  /// 0 for a Unix socket.
  std::uint16_t port = 0;
  bool is_local = false;
};

/// `fd` is a connected socket. Returns an empty Peer on error.
Peer peer_of(int fd);

/// Whether both may be the same server: they have the same address and port, or both are local and
/// have the same port or one is a Unix socket. Only their run IDs can confirm it.
bool may_be_same_server(const Peer& a, const Peer& b);

}  // namespace redlock::redis
