// Enabled actions and state invariants.
#include "model/world.h"

#include <algorithm>

#include "base/assert.h"

namespace redlock::model {
namespace {

using Phase = core::Lease::State;

bool is_releasing(const LeaseSummary& summary) {
  return summary.state == Phase::releasing;
}

bool waits_for_connection(const Link& link) {
  return link.messages[0].stage == Stage::waiting;
}

/// The next message that has not been executed, if it can arrive.
const Message* next_on_wire(const Link& link) {
  if (link.dead != 0) return nullptr;
  for (const Message& message : link.messages) {
    if (message.stage == Stage::wire) return &message;
  }
  return nullptr;
}

bool is_first_of_its_connection(const Server& server, std::size_t which) {
  const Orphan& orphan = server.orphans[which];
  for (std::size_t i = 0; i < which; ++i) {
    const Orphan& other = server.orphans[i];
    const bool same = other.client == orphan.client && other.run == orphan.run &&
                      other.connection == orphan.connection;
    if (same) return false;
  }
  return true;
}

std::uint8_t to_byte(std::size_t number) {
  return static_cast<std::uint8_t>(number);
}

}  // namespace

World::World(const Rules& rules) : rules_(rules), cache_(rules.lease, rules.random_bits) {}

State World::initial() const {
  State state;
  state.delays = rules_.delays;
  state.disconnects = rules_.disconnects;
  state.restarts = rules_.restarts;
  state.pauses = rules_.pauses;
  state.crashes = rules_.crashes;
  state.declines = rules_.declines;
  return state;
}

bool World::considers_lease_valid(const Client& client) const {
  return client.lease != 0 && summary(client).state == Phase::holding &&
         summary(client).valid_for > client.age;
}

bool World::at_search_bound(const Client& client) const {
  const LeaseSummary& now = summary(client);
  if (now.state == Phase::backing_off) return now.attempt >= rules_.attempts;
  if (now.state != Phase::holding || now.round < rules_.rounds) return false;
  return !rules_.timed || next_tick(client) <= 0;
}

/// Nanoseconds until the client's next wakeup.
std::int64_t World::next_tick(const Client& client) const {
  if (client.lease == 0 || summary(client).wakeup == kNever) return kNever;
  return summary(client).wakeup - client.age;
}

std::optional<std::int32_t> World::next_deadline(const State& state) const {
  std::int64_t next = kNever;
  const auto at = [&next](std::int64_t when) {
    if (when > 0) next = std::min(next, when);
  };
  for (const Client& client : state.clients) {
    if (client.lease == 0) continue;
    const std::int64_t due = next_tick(client);
    if (client.paused == 0 && due <= 0) return std::nullopt;
    at(due);
    if (considers_lease_valid(client)) at(summary(client).valid_for - client.age);
  }
  for (const Site& site : state.sites) {
    at(site.server.remaining);
    // A run that begins then finds a lease that ends just after, or well before, its next time.
    for (const Duration lead : {rules_.next_time * 5 / 4, rules_.next_time / 2})
      at(site.server.remaining - lead.ns());
    at(site.server.until_min_uptime);
  }
  if (next == kNever) return std::nullopt;
  return static_cast<std::int32_t>(next);
}

/// Without clocks: whether the client's local time may advance to its wakeup.
bool World::may_advance_clock(const Client& client) const {
  if (summary(client).state != Phase::acquiring) return true;
  switch (rules_.time_advance) {
    case TimeAdvance::none:
      return false;
    case TimeAdvance::stragglers:
      return next_tick(client) < rules_.lease.timing.node_timeout.ns() / 2;
    case TimeAdvance::any:
      return true;
  }
  return true;
}

std::size_t World::count_newly_delayed(const State& state) const {
  std::size_t late = 0;
  for (const Site& site : state.sites) {
    for (std::size_t i = 0; i < kClients; ++i) {
      for (const Message& message : site.links[i].messages) {
        if (becomes_delayed(state.clients[i], site.links[i], message)) ++late;
      }
    }
    for (const Orphan& orphan : site.server.orphans) late += orphan.present == 1;
  }
  return late;
}

/// Lost requests and replies to a paused client do not count as delayed.
bool World::becomes_delayed(const Client& client, const Link& link, const Message& message) {
  if (message.delayed != 0) return false;
  if (message.stage == Stage::reply) return client.paused == 0;
  return message.stage == Stage::wire && link.dead == 0;
}

void World::client_actions(const State& state, std::uint8_t index,
                           std::vector<Action>& list) const {
  const Client& client = state.clients[index];
  if (client.paused != 0) {
    list.push_back({Action::resume, index});
    return;
  }
  if (client.lease == 0) {
    const int begun = state.clients[0].run + state.clients[1].run;
    if (client.run >= rules_.runs || begun >= rules_.total_runs) return;
    if (rules_.sequential && state.clients[1U - index].lease != 0) return;
    for (std::size_t i = 0; i < rules_.floors.size(); ++i) {
      list.push_back({Action::begin, index, 0, rules_.floors[i]});
    }
    return;
  }
  const LeaseSummary& now = summary(client);
  const std::int64_t due = next_tick(client);
  if (due != kNever && !at_search_bound(client) &&
      (rules_.timed ? due <= 0 : may_advance_clock(client))) {
    list.push_back({Action::tick, index});
  }
  const bool may_release = rules_.releases_early || now.state == Phase::holding ||
                           now.state == Phase::lost || at_search_bound(client);
  if (client.job != Job::none) {
    job_actions(state, index, list);
  } else if (may_release && !is_releasing(now)) {
    list.push_back({Action::release, index});
  }
  if (state.crashes > 0) list.push_back({Action::crash, index});
  if (state.pauses > 0) list.push_back({Action::pause, index});
}

void World::reply_actions(const State& state, std::uint8_t node, std::vector<Action>& list) const {
  for (std::uint8_t i = 0; i < kClients; ++i) {
    const Client& client = state.clients[i];
    if (client.lease == 0 || client.paused != 0) continue;
    // Like a tick, a reply would begin a round that is due, exceeding the bound.
    if (rules_.timed && at_search_bound(client)) continue;
    if (state.sites[node].links[i].messages[0].stage == Stage::reply) {
      list.push_back({Action::reply, i, node});
    }
  }
}

void World::link_actions(const State& state, std::uint8_t client, std::uint8_t node,
                         std::vector<Action>& list) const {
  const Link& link = state.sites[node].links[client];
  if (state.clients[client].paused != 0) return;
  if (link.dead != 0) list.push_back({Action::detect_restart, client, node});
  if (waits_for_connection(link)) list.push_back({Action::connect, client, node});
  if (state.disconnects == 0 || state.clients[client].lease == 0) return;
  if (waits_for_connection(link)) {
    list.push_back({Action::fail_connect, client, node});
  } else if (link.up != 0 && link.dead == 0) {
    list.push_back({Action::disconnect, client, node});
  }
}

void World::server_actions(const State& state, std::uint8_t node, std::vector<Action>& list) const {
  const Server& server = state.sites[node].server;
  for (std::uint8_t client = 0; client < kClients; ++client) {
    if (next_on_wire(state.sites[node].links[client]) != nullptr) {
      list.push_back({Action::serve, client, node});
    }
  }
  for (std::size_t i = 0; i < kMaxOrphans; ++i) {
    if (server.orphans[i].present != 0 && is_first_of_its_connection(server, i)) {
      list.push_back({Action::serve_orphan, 0, node, to_byte(i)});
    }
  }
  if (!rules_.timed && server.owner != 0) list.push_back({Action::expire, 0, node});
}

/// Partial-order reduction. A server's actions are observable only through replies and the passage
/// of time, so they are deferred until just before its next reply, its restart or the next time
/// step. This keeps all observable behaviour and removes most interleavings between servers. A
/// server is `dirty` from its first action until then.
void World::actions(const State& state, std::vector<Action>& list) const {
  list.clear();
  const std::uint8_t nodes = to_byte(rules_.lease.servers);
  std::size_t dirty = 0;
  for (const Site& site : state.sites) dirty += site.server.dirty;
  for (std::uint8_t client = 0; client < kClients && dirty == 0; ++client) {
    client_actions(state, client, list);
    for (std::uint8_t node = 0; node < nodes; ++node) link_actions(state, client, node, list);
  }
  for (std::uint8_t node = 0; node < nodes; ++node) {
    const bool is_dirty = state.sites[node].server.dirty != 0;
    if (dirty == 0 || rules_.timed || is_dirty) server_actions(state, node, list);
    if (dirty == 0 || (dirty == 1 && is_dirty)) reply_actions(state, node, list);
    if (state.restarts > 0 && (dirty == 0 || (dirty == 1 && is_dirty))) {
      list.push_back({Action::restart, 0, node});
    }
  }
  const bool may_advance = rules_.timed && count_newly_delayed(state) <= state.delays;
  if (may_advance && next_deadline(state)) list.push_back({Action::advance_time});
}

std::optional<Action> World::next_towards_termination(const State& state) const {
  std::vector<Action> list;
  actions(state, list);
  const bool all_ended = std::all_of(state.clients.begin(), state.clients.end(),
                                     [](const Client& client) { return client.lease == 0; });
  if (all_ended) return std::nullopt;
  constexpr Action::Kind kinds[] = {Action::resume,         Action::release, Action::start,
                                    Action::reply,          Action::serve,   Action::serve_orphan,
                                    Action::detect_restart, Action::connect, Action::tick,
                                    Action::advance_time};
  for (const Action::Kind kind : kinds) {
    for (const Action& action : list) {
      if (action.kind == kind) return action;
    }
  }
  return std::nullopt;
}

std::optional<Violation> World::check_invariants(const State& state) const {
  const auto broken = [this](Property property, const char* what) {
    return (rules_.properties & property) != 0 ? std::optional(Violation{property, what})
                                               : std::nullopt;
  };
  bool all_ended = true;
  bool in_flight = false;
  for (const Site& site : state.sites) in_flight |= site.server.orphans[0].present != 0;
  for (std::uint8_t i = 0; i < kClients; ++i) {
    const Client& client = state.clients[i];
    all_ended &= client.lease == 0;
    if (!rules_.timed || !considers_lease_valid(client)) continue;
    std::size_t keys = 0;
    for (const Site& site : state.sites) {
      const Server& server = site.server;
      const bool key = server.owner == i + 1 && server.run == client.run &&
                       server.attempt == summary(client).attempt;
      if (key || server.until_min_uptime > 0) ++keys;
    }
    if (keys < quorum()) {
      if (auto found = broken(lease_backed, "a valid lease has its key on less than a quorum")) {
        return found;
      }
    }
  }
  if (rules_.timed && considers_lease_valid(state.clients[0]) &&
      considers_lease_valid(state.clients[1])) {
    if (auto found = broken(exclusion, "two clients consider their leases valid")) return found;
  }
  if (!all_ended || in_flight || state.faulted != 0) return std::nullopt;
  if (counts_unused_start(state)) {
    if (auto found = broken(no_start_left, "a start counts although COMMAND was not executed")) {
      return found;
    }
  }
  for (const Site& site : state.sites) {
    if (site.server.owner == 0) continue;
    if (auto found = broken(no_key_left, "a key remains after all clients exited cleanly"))
      return found;
  }
  return std::nullopt;
}

}  // namespace redlock::model
