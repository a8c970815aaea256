// Routing in a Redis Cluster: parses redirects and topology replies, and decides where to resend a
// request after MOVED, ASK, TRYAGAIN or CLUSTERDOWN. No I/O. `from` is the node that has replied.
// https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "redis/endpoint.h"
#include "redis/reply.h"
#include "redis/url.h"

namespace redlock::redis {

/// MOVED or ASK: the request was not executed and must be sent elsewhere.
struct Redirect {
  Endpoint to;
  /// ASK: the slot is being migrated, and `to` accepts this one request after ASKING.
  bool is_ask = false;
  /// No node has reported `to` as the owner of the hash slot, but `to` may redirect to the owner.
  bool guessed = false;
  /// Set to the hash slot if the redirect names the host '?'; address_request() then finds `to`.
  std::optional<std::int64_t> unresolved_slot = {};
};

/// Parses a MOVED or ASK error; returns nullopt for any other reply.
std::optional<Redirect> parse_redirect(const Reply& reply, const Endpoint& from);

/// Returns all nodes in a CLUSTER SLOTS reply, or an empty list for any other reply.
std::vector<Endpoint> parse_hash_slots(const Reply& reply, const Endpoint& from);
/// The owner of `slot` in a CLUSTER SLOTS reply, if it has one.
std::optional<Endpoint> parse_owner(const Reply& reply, std::int64_t slot, const Endpoint& from);
/// All nodes to which `from` is migrating slots, given its CLUSTER NODES and CLUSTER SLOTS replies.
std::vector<Endpoint> parse_migration_targets(const Reply& nodes, const Reply& slots,
                                              const Endpoint& from);
/// Returns the masters in a CLUSTER SLOTS reply, or an empty list for any other reply.
std::vector<Endpoint> parse_masters(const Reply& reply, const Endpoint& from);
/// Returns the replicas of `from` in its CLUSTER SLOTS reply, which omits failed and new ones.
std::vector<Endpoint> parse_replicas(const Reply& reply, const Endpoint& from);
/// One of the hash slots that `from` owns according to its CLUSTER SLOTS reply, if it has any.
std::optional<std::int64_t> parse_own_slot(const Reply& reply, const Endpoint& from);

inline constexpr const char* kTooManyRedirects =
    "too many redirects: the cluster nodes disagree about the owner of the hash slot";

/// Decides which node of one server gets a request. The caller owns the connections and timeouts.
class Router {
 public:
  explicit Router(const Url& url) : kind_(url.kind), seeds_(url.endpoints) {}

  /// The nodes to try: the owner of the hash slot, those of the URL, then the other known ones. If
  /// the owner has failed, any of them can redirect to its successor.
  std::deque<Endpoint> in_order() const;
  /// Moves a failed node to the end of in_order(), until a redirect reports it as the slot's owner.
  void avoid(const Endpoint& node) { avoided_ = node; }
  void set_nodes(std::vector<Endpoint> nodes) { known_ = std::move(nodes); }

  /// Where to resend the request that got `reply`; nullopt if it may have been executed, or if no
  /// other node is left to try.
  std::optional<Redirect> redirect_for(const Reply& reply, const Endpoint& from);
  /// Counts `redirect` in the request's `redirects` and records a new slot owner. Returns false if
  /// the request must fail with kTooManyRedirects instead.
  bool follow(const Redirect& redirect, int& redirects);
  /// Lets redirect_for() choose the nodes that have reported CLUSTERDOWN again.
  void on_request_completed() { partitioned_.clear(); }

 private:
  const Url::Kind kind_;
  const std::vector<Endpoint> seeds_;
  std::vector<Endpoint> known_;
  std::optional<Endpoint> owner_;
  std::optional<Endpoint> avoided_;
  std::vector<Endpoint> partitioned_;
};

/// Returns the command that asks the redirecting node for the target of a redirect to the host '?'.
Command address_request(const Redirect& redirect);
/// Sets `redirect.to` from the reply to address_request(), if that contains the address.
void resolve_address(Redirect& redirect, const Reply& reply, const Endpoint& from);

/// Whether `reply` is TRYAGAIN: during a slot migration, the request's keys are not all on one
/// node. A migration can stall indefinitely, so the request is retried with fewer keys, not later.
bool needs_fewer_keys(const Reply& reply);
/// The EVAL command with all its keys replaced by the one at `index`, counted from 0.
Command with_single_key(Command eval, std::size_t index);

}  // namespace redlock::redis
