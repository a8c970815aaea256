// A proxy for all servers of a deployment that makes one chosen request fail. It replaces the
// servers' ports in replies, so connections that follow a discovery or a redirect also use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "support/network/loopback.h"
#include "support/processes/launch.h"
#include "support/servers/redis_server.h"

namespace redlock::test {

struct RequestFault {
  enum class Kind {
    error,       ///< an error reply without a known code; the request is not executed
    loading,     ///< LOADING for this request and all later ones
    close,       ///< the connection is closed before the request is executed
    lost_reply,  ///< the connection is closed after the request is executed
    timeout,     ///< no further reply on this connection
  };
  Kind kind = Kind::error;
  /// The indexes of the affected servers.
  std::set<std::size_t> servers = {};
  /// Counted from 0 for each server, over all connections.
  std::size_t request = 0;
};

class FaultProxy {
 public:
  explicit FaultProxy(const std::vector<RedisServer*>& servers);

  /// `text`, such as a URL, with the proxy's ports instead of those of the servers.
  std::string with_proxy_ports(std::string text) const;
  /// Runs `client` and serves its connections. No request is in flight when this returns.
  ProcessResult run(const Launch& client, const RequestFault& fault = {});
  /// The abbreviated requests to one server during the last run().
  const std::vector<std::string>& requests(std::size_t server) const {
    return routes_[server].requests;
  }

 private:
  struct Route {
    std::uint16_t target = 0;
    LoopbackListener listener;
    std::vector<std::string> requests = {};
  };

  void serve(UniqueFd client, std::size_t server);
  /// Returns the fault that applies to the request, if any.
  std::optional<RequestFault::Kind> record(std::size_t server,
                                           const std::vector<std::string>& command);

  std::vector<Route> routes_;
  RequestFault fault_;
  /// Protects Route::requests; each connection has its own thread.
  std::mutex mutex_;
};

}  // namespace redlock::test
