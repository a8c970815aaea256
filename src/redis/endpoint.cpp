#include "redis/endpoint.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cstring>

#include "base/assert.h"
#include "base/printable.h"
#include "base/text.h"

namespace redlock::redis {
namespace {

template <class Sockaddr>
Address to_address(const Sockaddr& from) {
  static_assert(sizeof from <= sizeof(sockaddr_storage));
  Address address;
  std::memcpy(&address.storage, &from, sizeof from);
  address.length = sizeof from;
  return address;
}

std::optional<Address> numeric_address(const std::string& host, std::uint16_t port) {
  sockaddr_in v4{};
  v4.sin_family = AF_INET;
  v4.sin_port = htons(port);
  if (::inet_pton(AF_INET, host.c_str(), &v4.sin_addr) == 1) return to_address(v4);

  sockaddr_in6 v6{};
  v6.sin6_family = AF_INET6;
  v6.sin6_port = htons(port);
  std::string_view zone = host;
  const std::string address(take_field(zone, "%"));
  if (::inet_pton(AF_INET6, address.c_str(), &v6.sin6_addr) != 1) return std::nullopt;
  if (zone.empty()) return to_address(v6);

  // The zone is the name or the index of an interface. The resolver reports an unknown one.
  v6.sin6_scope_id = ::if_nametoindex(std::string(zone).c_str());
  if (v6.sin6_scope_id == 0) v6.sin6_scope_id = parse_integer<std::uint32_t>(zone).value_or(0);
  return v6.sin6_scope_id == 0 ? std::nullopt : std::optional(to_address(v6));
}

Address socket_address(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  RR_ASSERT(path.size() < sizeof address.sun_path);
  std::memcpy(address.sun_path, path.data(), path.size());
  return to_address(address);
}

/// Normalizes `host` for comparison: lower case, no trailing dot, and IPv6 in its shortest form.
std::string canonical_host(std::string host) {
  host = ascii_lower(host);
  if (host.size() > 1 && host.back() == '.') host.pop_back();
  if (host == "localhost") return "127.0.0.1";

  std::array<unsigned char, sizeof(in6_addr)> binary{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::inet_pton(AF_INET6, host.c_str(), binary.data()) != 1) return host;
  return ::inet_ntop(AF_INET6, binary.data(), text.data(), text.size());
}

template <class Sockaddr>
Sockaddr read_as(const sockaddr_storage& storage) {
  Sockaddr address;
  static_assert(sizeof address <= sizeof storage);
  std::memcpy(&address, &storage, sizeof address);
  return address;
}

Peer read_address(const sockaddr_storage& storage) {
  Peer peer;
  if (storage.ss_family == AF_INET) {
    const auto v4 = read_as<sockaddr_in>(storage);
    peer.address.assign(reinterpret_cast<const char*>(&v4.sin_addr), sizeof v4.sin_addr);
    peer.port = ntohs(v4.sin_port);
    peer.is_local = peer.address.front() == 127;
  } else if (storage.ss_family == AF_INET6) {
    const auto v6 = read_as<sockaddr_in6>(storage);
    peer.address.assign(reinterpret_cast<const char*>(&v6.sin6_addr), sizeof v6.sin6_addr);
    peer.port = ntohs(v6.sin6_port);
    peer.is_local = IN6_IS_ADDR_LOOPBACK(&v6.sin6_addr);
  } else if (storage.ss_family == AF_UNIX) {
    peer.address = read_as<sockaddr_un>(storage).sun_path;
    peer.is_local = true;
  }
  return peer;
}

/// One end of the connection `fd`; empty on error. `get` is getpeername or getsockname.
Peer end_of(int fd, int (*get)(int, sockaddr*, socklen_t*)) {
  sockaddr_storage storage{};
  socklen_t length = sizeof storage;
  return get(fd, reinterpret_cast<sockaddr*>(&storage), &length) == 0 ? read_address(storage)
                                                                      : Peer();
}

}  // namespace

std::string Endpoint::display() const {
  if (!socket_path.empty()) return "unix:" + printable(socket_path);
  if (!address.empty()) return Endpoint{.host = address, .port = port}.display();

  const bool v6 = host.contains(':');
  return fmt::format("{}:{}", v6 ? "[" + host + "]" : printable(host, 255), port);
}

std::optional<std::uint16_t> parse_port(std::string_view digits) {
  const auto port = parse_integer<std::uint16_t>(digits);
  return port == 0 ? std::nullopt : port;
}

bool is_numeric(const std::string& host) {
  return numeric_address(host, 0).has_value();
}

bool is_local(const Endpoint& endpoint) {
  if (!endpoint.socket_path.empty()) return true;
  const std::deque<Address> addresses = known_addresses(endpoint);
  return !addresses.empty() && read_address(addresses.front().storage).is_local;
}

bool is_same_server(const Endpoint& a, const Endpoint& b) {
  if (a.socket_path != b.socket_path) return false;
  return a.port == b.port && canonical_host(a.host) == canonical_host(b.host);
}

std::deque<Address> known_addresses(const Endpoint& endpoint) {
  if (!endpoint.socket_path.empty()) return {socket_address(endpoint.socket_path)};
  if (!endpoint.address.empty()) return {*numeric_address(endpoint.address, endpoint.port)};
  // Map localhost to the loopback addresses; RFC 6761 says not to ask a name server for it.
  if (canonical_host(endpoint.host) == "127.0.0.1" && !is_numeric(endpoint.host)) {
    return {*numeric_address("127.0.0.1", endpoint.port), *numeric_address("::1", endpoint.port)};
  }
  if (const auto address = numeric_address(endpoint.host, endpoint.port)) return {*address};
  return {};
}

Endpoint with_address(Endpoint endpoint, const Address& address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const Peer peer = read_address(address.storage);
  ::inet_ntop(address.storage.ss_family, peer.address.data(), text.data(), text.size());
  endpoint.address = text.data();
  return endpoint;
}

Peer peer_of(int fd) {
  Peer peer = end_of(fd, ::getpeername);
  peer.is_local = peer.is_local || peer.address == end_of(fd, ::getsockname).address;
  return peer;
}

bool is_connected_to_itself(int fd) {
  const Peer remote = end_of(fd, ::getpeername);
  return remote.port != 0 && remote == end_of(fd, ::getsockname);
}

bool may_be_same_server(const Peer& a, const Peer& b) {
  if (a.address.empty() || b.address.empty()) return false;
  if (a.address == b.address) return a.port == b.port;
  if (!a.is_local || !b.is_local) return false;
  return a.port == b.port || a.port == 0 || b.port == 0;
}

}  // namespace redlock::redis
