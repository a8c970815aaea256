#include "redis/cluster_routing.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace redlock::redis {
namespace {

/// At most this many nodes are tried, because the connect timeout leaves no time for more.
constexpr std::size_t kMaxNodes = 12;
constexpr int kMaxRedirects = 5;

/// Returns `host` without IPv6 brackets, or the host of `from` if `host` is unknown (empty or '?').
std::string host_or(std::string host, const Endpoint& from) {
  if (host.size() > 2 && host.front() == '[') host = host.substr(1, host.size() - 2);
  return host.empty() || host == "?" ? from.host : host;
}

void add(std::vector<Endpoint>& nodes, const Endpoint& node) {
  if (!std::ranges::contains(nodes, node)) nodes.push_back(node);
}

/// Whether the node has lost contact with its cluster. With cluster-allow-reads-when-down, scripts
/// still start and fail with a different error.
bool is_partitioned(std::string_view error) {
  return error.starts_with("CLUSTERDOWN") || error.starts_with("NOREPLICAS") ||
         error.contains("while the cluster is down");
}

/// Parses a node of a CLUSTER SLOTS reply: host, port, ID and, since Redis 7, key-value metadata.
/// Returns nullopt if the node has no valid port.
std::optional<Endpoint> parse_node(const Reply& node, const Endpoint& from) {
  const std::int64_t port = node.elements.size() >= 2 ? node.elements[1].integer : 0;
  if (port <= 0 || port > 65'535) return std::nullopt;

  std::string host = node.elements[0].text;
  if (host == "?" && node.elements.size() > 3) {
    const std::vector<Reply>& metadata = node.elements[3].elements;
    for (std::size_t i = 0; i + 1 < metadata.size(); i += 2) {
      if (metadata[i].text == "ip") host = metadata[i + 1].text;
    }
  }
  return Endpoint{.host = host_or(std::move(host), from), .port = static_cast<std::uint16_t>(port)};
}

/// Returns the first `max` nodes of each slot range in a CLUSTER SLOTS reply; the master is first.
std::vector<Endpoint> parse_nodes(const Reply& reply, const Endpoint& from, std::size_t max) {
  std::vector<Endpoint> nodes;
  for (const Reply& range : reply.elements) {
    // A range is [first slot, last slot, master, replica...]; each node is [host, port, ...].
    for (std::size_t i = 2; i < std::min(range.elements.size(), max + 2); ++i) {
      if (const auto node = parse_node(range.elements[i], from)) add(nodes, *node);
    }
  }
  return nodes;
}

/// The first slot range in a CLUSTER SLOTS reply whose master is `from`; nullptr if there is none.
const Reply* find_own_range(const Reply& reply, const Endpoint& from) {
  for (const Reply& range : reply.elements) {
    if (range.elements.size() >= 3 && parse_node(range.elements[2], from) == from) return &range;
  }
  return nullptr;
}

/// Parses HOST:PORT, where HOST may contain colons. Returns nullopt if there is no valid port.
std::optional<Endpoint> parse_host_port(std::string_view address, const Endpoint& from) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const std::optional<std::uint16_t> port = parse_port(address.substr(colon + 1));
  if (!port) return std::nullopt;
  return Endpoint{.host = host_or(std::string(address.substr(0, colon)), from), .port = *port};
}

/// Finds a node in a CLUSTER NODES reply, whose lines start with ID HOST:PORT@BUSPORT.
std::optional<Endpoint> node_by_id(std::string_view text, const std::string& id,
                                   const Endpoint& from) {
  const std::size_t line = text.starts_with(id + " ") ? 0 : text.find("\n" + id + " ");
  if (line == std::string_view::npos) return std::nullopt;
  std::string_view address = text.substr(text.find(' ', line) + 1);
  return parse_host_port(take_field(address, "@"), from);
}

/// CLUSTER NODES shows a migration as [SLOT->-ID]. Returns the IDs that follow `marker`.
std::vector<std::string> target_ids(std::string_view text, const std::string& marker) {
  std::vector<std::string> ids;
  for (std::size_t at = text.find(marker); at != std::string_view::npos; at = text.find(marker)) {
    text.remove_prefix(at + marker.size());
    ids.emplace_back(text.substr(0, text.find(']')));
  }
  return ids;
}

/// The node that imports `slot`, if the CLUSTER NODES reply of its owner shows a migration.
std::optional<Endpoint> parse_importing_node(const Reply& reply, std::int64_t slot,
                                             const Endpoint& from) {
  const std::vector<std::string> ids = target_ids(reply.text, fmt::format("[{}->-", slot));
  return ids.empty() ? std::nullopt : node_by_id(reply.text, ids.front(), from);
}

}  // namespace

std::optional<Redirect> parse_redirect(const Reply& reply, const Endpoint& from) {
  if (reply.kind != Reply::Kind::error) return std::nullopt;

  // A redirect has the form "MOVED SLOT HOST:PORT" or "ASK SLOT HOST:PORT".
  std::string_view text = reply.text;
  const std::string_view code = take_field(text, " ");
  if (code != "MOVED" && code != "ASK") return std::nullopt;
  const std::string_view slot = take_field(text, " ");
  const std::optional<Endpoint> to = parse_host_port(text, from);
  if (!to) return std::nullopt;

  Redirect redirect{.to = *to, .is_ask = code == "ASK"};
  const std::string_view host = text.substr(0, text.rfind(':'));
  if (host == "?") redirect.unresolved_slot = parse_integer<std::int64_t>(slot).value_or(0);
  return redirect;
}

std::vector<Endpoint> parse_hash_slots(const Reply& reply, const Endpoint& from) {
  return parse_nodes(reply, from, kMaxNodes);
}

std::optional<Endpoint> parse_owner(const Reply& reply, std::int64_t slot, const Endpoint& from) {
  for (const Reply& range : reply.elements) {
    const std::vector<Reply>& parts = range.elements;
    if (parts.size() < 3 || slot < parts[0].integer || slot > parts[1].integer) continue;
    if (auto owner = parse_node(parts[2], from)) return owner;
  }
  return std::nullopt;
}

std::vector<Endpoint> parse_migration_targets(const Reply& nodes, const Reply& slots,
                                              const Endpoint& from) {
  std::vector<Endpoint> targets;
  for (const std::string& id : target_ids(nodes.text, "->-")) {
    std::optional<Endpoint> target = node_by_id(nodes.text, id, from);

    // Prefer the node's address in CLUSTER SLOTS, which omits only masters without slots.
    for (const Reply& range : slots.elements) {
      for (const Reply& node : range.elements) {
        if (node.elements.size() < 3 || node.elements[2].text != id) continue;
        if (const auto address = parse_node(node, from)) target = address;
      }
    }

    if (target) add(targets, *target);
  }
  return targets;
}

std::vector<Endpoint> parse_masters(const Reply& reply, const Endpoint& from) {
  return parse_nodes(reply, from, 1);
}

std::vector<Endpoint> parse_replicas(const Reply& reply, const Endpoint& from) {
  const Reply* const range = find_own_range(reply, from);
  if (range == nullptr) return {};

  std::vector<Endpoint> nodes = parse_nodes({.elements = {*range}}, from, kMaxNodes);
  std::erase(nodes, from);
  return nodes;
}

std::optional<std::int64_t> parse_own_slot(const Reply& reply, const Endpoint& from) {
  const Reply* const range = find_own_range(reply, from);
  return range == nullptr ? std::nullopt : std::optional(range->elements[0].integer);
}

std::deque<Endpoint> Router::in_order() const {
  std::vector<Endpoint> all;
  if (owner_) all.push_back(*owner_);
  for (const Endpoint& seed : seeds_) add(all, seed);
  for (const Endpoint& node : known_) add(all, node);

  if (avoided_ && std::erase(all, *avoided_) > 0) all.push_back(*avoided_);
  all.resize(std::min(all.size(), kMaxNodes));
  return {all.begin(), all.end()};
}

std::optional<Redirect> Router::redirect_for(const Reply& reply, const Endpoint& from) {
  if (auto redirect = parse_redirect(reply, from)) return redirect;
  if (kind_ != Url::Kind::cluster || reply.kind != Reply::Kind::error) return std::nullopt;
  if (!is_partitioned(reply.text)) return std::nullopt;

  // Try another node, because the rest of the cluster may have elected a new owner for the slot.
  avoid(from);
  partitioned_.push_back(from);
  for (const Endpoint& other : in_order()) {
    const bool tried = std::ranges::contains(partitioned_, other);
    if (!tried) return Redirect{.to = other, .guessed = true};
  }
  return std::nullopt;
}

bool Router::follow(const Redirect& redirect, int& redirects) {
  if (redirect.guessed) return true;
  if (++redirects > kMaxRedirects) return false;
  if (redirect.is_ask) return true;
  owner_ = redirect.to;
  if (avoided_ == owner_) avoided_.reset();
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
  // `eval` is EVAL SCRIPT NUMKEYS KEY..., so its keys start at index 3.
  const std::string key = eval[3 + index];
  std::fill_n(eval.begin() + 3, std::stoi(eval[2]), key);
  return eval;
}

}  // namespace redlock::redis
