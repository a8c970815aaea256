// A blocking client for inspection: queries all deployments in parallel.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <vector>

#include "core/timing.h"
#include "os/event_loop.h"
#include "os/signals.h"
#include "redis/forked_lookups.h"
#include "redis/routed_query.h"
#include "redis/server_config.h"
#include "redis/tls.h"

namespace redlock::redis {

enum class Scope {
  one,        ///< one server of each deployment; in a cluster, the first seed that replies
  update,     ///< like `one`, but fails unless any Sentinels still report that master afterwards
  masters,    ///< like `one`, but all masters of a cluster that own a hash slot
  sentinels,  ///< only the Sentinels
};

class QueryClient {
 public:
  /// `servers` must outlive the client. `tls` may be nullptr if no server uses TLS.
  QueryClient(const ServerConfig& servers, const core::Timing& timing, Tls* tls,
              const os::InheritedSignals& signals);
  ~QueryClient();

  /// Runs a `Handler(args..., deployment)` for each server in `scope` and returns them in the order
  /// of the URLs. If discovery fails, the deployment has one failed handler. An unresponsive server
  /// takes at most twice --connect-timeout; cluster seeds are tried in turn. If CLUSTER SLOTS is
  /// denied or not supported, only the seed is queried, and the handler must report that.
  template <class Handler, class... Args>
  std::list<Handler> query(Scope scope, const Args&... args) {
    std::list<Handler> results;
    run(scope, [&](std::size_t index) { return &results.emplace_back(args..., index); });
    results.sort([](const Handler& a, const Handler& b) { return a.deployment < b.deployment; });
    return results;
  }

  /// Like query(), for the given nodes of one deployment.
  template <class Handler, class... Args>
  std::list<Handler> query_nodes(std::size_t deployment, const std::vector<Endpoint>& nodes,
                                 const Args&... args) {
    std::list<Handler> results;
    run(deployment, nodes,
        [&](std::size_t index) { return &results.emplace_back(args..., index); });
    return results;
  }

 private:
  class Deployment;
  /// The caller owns the handler.
  using AddHandler = std::function<QueryHandler*(std::size_t deployment)>;

  void run(Scope scope, const AddHandler& add_handler);
  void run(std::size_t index, const std::vector<Endpoint>& nodes, const AddHandler& add_handler);
  IoContext io() { return {.loop = loop_, .lookups = lookup_cache_, .tls = tls_}; }

  const ServerConfig& servers_;
  const core::Timing timing_;
  os::EventLoop loop_;
  ForkedLookups lookups_;
  LookupCache lookup_cache_;
  Tls* const tls_;
};

}  // namespace redlock::redis
