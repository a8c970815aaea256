// The host and port, or the Unix socket, of a server.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "redis/lookups.h"

namespace redlock::redis {

/// Either `host` or `socket_path` is set.
struct Endpoint {
  /// A name, an IPv4 or an IPv6 address (without brackets).
  std::string host = {};
  std::uint16_t port = 0;
  std::string socket_path = {};

  bool operator==(const Endpoint&) const = default;
  /// host:port, [v6]:port or unix:/path, for messages.
  std::string display() const;
};

/// Whether `host` is an IPv4 or IPv6 address rather than a name.
bool is_numeric(const std::string& host);

/// Whether both are the same server, without resolving names.
bool is_same_server(const Endpoint& a, const Endpoint& b);

/// The addresses of a socket, a numeric host or localhost; none for other names.
std::deque<Address> known_addresses(const Endpoint& endpoint);

}  // namespace redlock::redis
