// The host and port, or the Unix socket, of a node, and whether two of them denote the same node.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "os/dns.h"

namespace redlock::redis {

using os::Address;

/// Either `host` or `socket_path` is set.
struct Endpoint {
  /// A name, an IPv4 or an IPv6 address (without brackets).
  std::string host = {};
  std::uint16_t port = 0;
  std::string socket_path = {};
  /// If set, the one numeric address of `host` to connect to. TLS still uses `host`.
  std::string address = {};

  bool operator==(const Endpoint&) const = default;
  /// host:port, [v6]:port or unix:/path, for messages.
  std::string display() const;
};

/// A TCP port from 1 to 65535; nullopt for any other text.
std::optional<std::uint16_t> parse_port(std::string_view digits);

/// Whether `host` is an IPv4 or IPv6 address rather than a name.
bool is_numeric(const std::string& host);

/// Whether `endpoint` is a socket, localhost or a loopback address. Does not resolve names.
bool is_local(const Endpoint& endpoint);

/// Whether `a` and `b` have the same socket path, or the same host and port. Does not use DNS.
bool is_same_server(const Endpoint& a, const Endpoint& b);

/// The addresses that need no DNS: of a socket, a numeric host or localhost. Empty for other names.
std::deque<Address> known_addresses(const Endpoint& endpoint);

/// `endpoint`, limited to `address`, which is one of those of its host.
Endpoint with_address(Endpoint endpoint, const Address& address);

/// The remote address of a connection, used to detect a server that is listed twice.
struct Peer {
  /// The bytes of a numeric address or the path of a socket.
  std::string address;
  /// 0 for a Unix socket.
  std::uint16_t port = 0;
  bool is_local = false;

  bool operator==(const Peer&) const = default;
};

/// Returns the remote address of the connected socket `fd`, which is empty on error.
Peer peer_of(int fd);

/// Whether both ends of `fd` are the same. That can happen if nothing listens on a local port which
/// the kernel also assigns to clients.
bool is_connected_to_itself(int fd);

/// Whether both may be the same server: they have the same address and port, or both are local and
/// have the same port or one is a Unix socket. Only their run IDs can confirm it.
bool may_be_same_server(const Peer& a, const Peer& b);

}  // namespace redlock::redis
