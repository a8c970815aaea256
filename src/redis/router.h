// The routing policy for one deployment, shared by runs (Node) and inspection (QueryClient): which
// server to connect to, and where to resend a request after MOVED, ASK, TRYAGAIN or CLUSTERDOWN.
// The callers own the connections and the timeouts.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "redis/cluster.h"
#include "redis/reply.h"
#include "redis/sentinel.h"

namespace redlock::redis {

inline constexpr const char* kTooManyRedirects =
    "too many redirects: the cluster nodes disagree about the owner of the hash slot";

class Router {
 public:
  /// `url` must outlive the router.
  Router(const IoContext& io, const Url& url, SentinelCredentials credentials,
         Sentinels::Done on_found);

  /// Returns the servers to try, in order. For a Sentinel URL it returns none and queries the
  /// Sentinels, whose result goes to `on_found`.
  std::deque<Endpoint> discover(Duration timeout, Sentinels::Need need);
  Sentinels& sentinels() { return sentinels_; }
  const Sentinels& sentinels() const { return sentinels_; }
  ClusterNodes& cluster() { return cluster_; }

  /// Where to resend the request that got `reply`; nullopt if it may have been executed, or if no
  /// other node is left to try.
  std::optional<Redirect> redirect_for(const Reply& reply, const Endpoint& from);
  /// Counts `redirect` in the request's `redirects` and records a new slot owner. Returns false if
  /// the request must fail with kTooManyRedirects instead.
  bool follow(const Redirect& redirect, int& redirects);
  /// Makes the nodes that reported CLUSTERDOWN eligible again.
  void on_request_completed() { partitioned_.clear(); }

 private:
  const Url::Kind kind_;
  Sentinels sentinels_;
  ClusterNodes cluster_;
  std::vector<Endpoint> partitioned_;
};

/// For a redirect without a host: the request that gets the address from the redirecting node.
Command address_request(const Redirect& redirect);
/// Updates such a redirect if `reply` contains the address.
void resolve_address(Redirect& redirect, const Reply& reply, const Endpoint& from);

/// TRYAGAIN: during a slot migration, a request with several keys fails unless they all exist on
/// one node. A migration can stall indefinitely, so the request is retried with fewer keys, not
/// later.
bool needs_fewer_keys(const Reply& reply);
/// The EVAL command with all its keys replaced by the one at `index`, counted from 0.
Command with_single_key(Command eval, std::size_t index);

}  // namespace redlock::redis
