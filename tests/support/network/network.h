// Three network namespaces (two client hosts, and one for the servers) with links that a test can
// partition. They end with the object or the test runner, even if it crashes.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "support/processes/launch.h"

namespace redlock::test {

/// Requires ip (iproute2), iptables, nsenter and unshare (util-linux), and root or unprivileged
/// user namespaces. Otherwise the constructor fails the test and reports what is missing.
class Network {
 public:
  static constexpr std::size_t kHosts = 2;
  static constexpr std::size_t kServers = 5;

  /// Which packets a partition silently drops.
  enum class Cut { both_ways, replies };

  Network();
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;
  ~Network();

  /// The address of a server, the same from every host.
  static std::string address(std::size_t server);
  /// Command prefixes that run a program in the servers' namespace or on a host.
  std::vector<std::string> on_server_host() const;
  std::vector<std::string> on_host(std::size_t host) const;

  /// Partitions one host from one server. Affects existing and new connections.
  void cut(std::size_t host, std::size_t server, Cut direction = Cut::both_ways);
  /// Removes all partitions.
  void heal();

 private:
  Run start_namespace(const std::vector<std::string>& under) const;
  static std::vector<std::string> command_prefix(const Run& machine);

  std::vector<std::unique_ptr<Run>> namespaces_;  ///< the servers' namespace first, then the hosts
};

}  // namespace redlock::test
