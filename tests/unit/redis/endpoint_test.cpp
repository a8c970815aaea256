#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "base/unique_fd.h"
#include "redis/endpoint.h"
#include "support/runner/requirements.h"

namespace redlock::redis {
namespace {

TEST_CASE("peers with the same address may be the same server only if the ports match") {
  const Peer local{"10.0.0.1", 6379, false};
  CHECK(may_be_same_server(local, local));
  CHECK(!may_be_same_server(local, {"10.0.0.1", 6380, false}));
  CHECK(!may_be_same_server(local, {"10.0.0.2", 6379, false}));
}

TEST_CASE("two local addresses may be the same server if the ports match") {
  const Peer v4{"127.0.0.1", 6379, true};
  CHECK(may_be_same_server(v4, {"::1", 6379, true}));
  CHECK(!may_be_same_server(v4, {"::1", 6380, true}));
  CHECK(!may_be_same_server(v4, {"10.0.0.2", 6379, false}));
}

TEST_CASE("an endpoint is local if it is a socket, localhost or a loopback address") {
  CHECK(is_local({.socket_path = "/run/redis.sock"}));
  for (const std::string host :
       {"localhost", "LOCALHOST", "localhost.", "127.0.0.2", "::1", "0::1"})
    CHECK_MESSAGE(is_local({.host = host}), host);
  for (const std::string host : {"127.example.com", "localhost.example.com", "10.0.0.1", "::2"})
    CHECK_MESSAGE(!is_local({.host = host}), host);
}

TEST_CASE("a Unix socket may be the same server as any local port") {
  const Peer socket{"/run/redis.sock", 0, true};
  CHECK(may_be_same_server(socket, {"127.0.0.1", 6379, true}));
  CHECK(may_be_same_server(socket, {"/run/other.sock", 0, true}));
  CHECK(!may_be_same_server(socket, {"10.0.0.2", 6379, false}));
}

TEST_CASE("an unknown peer is never a duplicate") {
  CHECK(!may_be_same_server({}, {}));
  CHECK(peer_of(-1).address.empty());
}

TEST_CASE("peer_of detects a local connection and its port") {
  int family = AF_INET;
  SUBCASE("IPv4") {}
  SUBCASE("IPv6") {
    SKIP_UNLESS(test::has_ipv6());
    family = AF_INET6;
  }
  sockaddr_storage address{};
  address.ss_family = static_cast<sa_family_t>(family);
  if (family == AF_INET) {
    reinterpret_cast<sockaddr_in&>(address).sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  } else {
    reinterpret_cast<sockaddr_in6&>(address).sin6_addr = in6addr_loopback;
  }
  socklen_t length = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
  const UniqueFd listener(::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  auto* const raw = reinterpret_cast<sockaddr*>(&address);
  REQUIRE(::bind(listener.get(), raw, length) == 0);
  REQUIRE(::listen(listener.get(), 1) == 0);
  REQUIRE(::getsockname(listener.get(), raw, &length) == 0);
  const UniqueFd client(::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  REQUIRE(::connect(client.get(), raw, length) == 0);
  const Peer peer = peer_of(client.get());
  CHECK(peer.is_local);
  // The port has the same offset in both address families.
  CHECK(peer.port == ntohs(reinterpret_cast<sockaddr_in&>(address).sin_port));
}

}  // namespace
}  // namespace redlock::redis
