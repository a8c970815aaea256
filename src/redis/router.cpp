#include "redis/router.h"

#include <algorithm>
#include <utility>

namespace redlock::redis {
namespace {

constexpr int kMaxRedirects = 5;

/// Whether the node has lost contact with its cluster. With cluster-allow-reads-when-down, scripts
/// still start and fail with a different error.
bool is_partitioned(std::string_view error) {
  return error.starts_with("CLUSTERDOWN") || error.starts_with("NOREPLICAS") ||
         error.find("while the cluster is down") != std::string_view::npos;
}

}  // namespace

Router::Router(const IoContext& io, const Url& url, SentinelCredentials credentials,
               Sentinels::Done on_found)
    : kind_(url.kind),
      sentinels_(io, url, std::move(credentials), std::move(on_found)),
      cluster_(url.endpoints) {}

std::deque<Endpoint> Router::discover(Duration timeout, Sentinels::Need need) {
  if (kind_ != Url::Kind::sentinel) return cluster_.in_order();
  sentinels_.start(timeout, need);
  return {};
}

std::optional<Redirect> Router::redirect_for(const Reply& reply, const Endpoint& from) {
  if (auto redirect = parse_redirect(reply, from)) return redirect;
  if (kind_ != Url::Kind::cluster || reply.kind != Reply::Kind::error) return std::nullopt;
  if (!is_partitioned(reply.text)) return std::nullopt;
  // The other nodes may have elected a new owner for the slot.
  cluster_.avoid(from);
  partitioned_.push_back(from);
  for (const Endpoint& other : cluster_.in_order()) {
    const bool tried = std::ranges::find(partitioned_, other) != partitioned_.end();
    if (!tried) return Redirect{.to = other, .guessed = true};
  }
  return std::nullopt;
}

bool Router::follow(const Redirect& redirect, int& redirects) {
  if (redirect.guessed) return true;
  if (++redirects > kMaxRedirects) return false;
  if (!redirect.is_ask) cluster_.set_owner(redirect.to);
  return true;
}

Command address_request(const Redirect& redirect) {
  return {"CLUSTER", redirect.is_ask ? "NODES" : "SLOTS"};
}

void resolve_address(Redirect& redirect, const Reply& reply, const Endpoint& from) {
  if (!redirect.unresolved_slot) return;
  const auto parse = reply.kind == Reply::Kind::array ? parse_owner : parse_importing_node;
  redirect.to = parse(reply, *redirect.unresolved_slot, from).value_or(redirect.to);
}

bool needs_fewer_keys(const Reply& reply) {
  return reply.text.starts_with("TRYAGAIN");
}

Command with_single_key(Command eval, std::size_t index) {
  // EVAL SCRIPT NUMKEYS KEY...
  const std::string key = eval[3 + index];
  std::fill_n(eval.begin() + 3, std::stoi(eval[2]), key);
  return eval;
}

}  // namespace redlock::redis
