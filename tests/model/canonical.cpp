// Symmetry reduction: merges states that differ only in the order of clients and servers.
#include <algorithm>
#include <cstring>
#include <numeric>
#include <utility>

#include "model/world.h"

namespace redlock::model {
namespace {

void sort_orphans(Server& server) {
  auto& orphans = server.orphans;
  const auto end = std::find_if(orphans.begin(), orphans.end(),
                                [](const Orphan& orphan) { return orphan.present == 0; });
  // Insertion sort, because std::stable_sort allocates.
  for (auto next = orphans.begin(); next != end; ++next) {
    const Orphan orphan = *next;
    auto at = next;
    const auto key = [](const Orphan& one) {
      return one.client << 16 | one.run << 8 | one.connection;
    };
    for (; at != orphans.begin() && key(*(at - 1)) > key(orphan); --at) *at = *(at - 1);
    *at = orphan;
  }
  std::uint8_t connection = 0;
  std::uint8_t old = 0;
  for (auto next = orphans.begin(); next != end; ++next) {
    const bool first = next == orphans.begin() || (next - 1)->client != next->client ||
                       (next - 1)->run != next->run;
    if (first) {
      connection = 0;
    } else if (next->connection != old) {
      ++connection;
    }
    old = next->connection;
    next->connection = connection;
  }
}

/// Swaps the two clients in a bit mask indexed by tag_of().
std::uint8_t swap_tags(std::uint8_t bits) {
  constexpr unsigned kOne = (1U << kRuns) - 1;
  return static_cast<std::uint8_t>((bits & kOne) << kRuns | (bits >> kRuns & kOne));
}

void swap_clients(State& state) {
  std::swap(state.clients[0], state.clients[1]);
  std::rotate(state.numbers.begin(), state.numbers.begin() + kRuns, state.numbers.end());
  History& history = state.history;
  for (std::uint8_t* tags : {&history.won, &history.started, &history.succeeded}) {
    *tags = swap_tags(*tags);
  }
  for (Site& site : state.sites) {
    std::swap(site.views[0], site.views[1]);
    std::swap(site.links[0], site.links[1]);
    Server& server = site.server;
    if (server.owner != 0) server.owner = static_cast<std::uint8_t>(3 - server.owner);
    server.counted = swap_tags(server.counted);
    for (std::size_t i = 0; i < kRuns; ++i) std::swap(server.record[i], server.record[i + kRuns]);
    for (std::uint8_t& tag : server.order) {
      if (tag != 0) tag = static_cast<std::uint8_t>((tag - 1 + kRuns) % (2 * kRuns) + 1);
    }
    for (Orphan& orphan : server.orphans) {
      if (orphan.present != 0) orphan.client = static_cast<std::uint8_t>(1 - orphan.client);
    }
    sort_orphans(server);
  }
}

int compare(const Site& a, const Site& b) {
  return std::memcmp(&a, &b, sizeof(Site));
}

Permutation sort_sites(State& state, std::size_t nodes) {
  Permutation order = {0, 1, 2};
  if (nodes == 1) return order;
  auto& sites = state.sites;
  const auto arrange = [&](std::size_t a, std::size_t b) {
    if (compare(sites[a], sites[b]) <= 0) return;
    std::swap(sites[a], sites[b]);
    std::swap(order[a], order[b]);
  };
  arrange(0, 1);
  arrange(1, 2);
  arrange(0, 1);
  return order;
}

}  // namespace

Symmetry World::make_canonical(State& state) {
  Symmetry symmetry;
  for (std::size_t node = 0; node < kNodes; ++node) {
    sort_orphans(state.sites[node].server);
    for (std::size_t i = 0; i < kClients; ++i) {
      const LeaseId lease = state.clients[i].lease;
      state.sites[node].views[i] = lease == 0 ? 0 : cache_.summary(lease).views[node];
    }
  }
  if (rules_.mutant == Mutant::private_server) return symmetry;  // the servers are not symmetric
  State other = state;
  swap_clients(other);
  symmetry.order = sort_sites(state, rules_.lease.servers);
  const Permutation other_order = sort_sites(other, rules_.lease.servers);
  // State that is not specific to a server is compared through the lease IDs.
  for (std::size_t i = 0; i < kClients; ++i) {
    state.clients[i].lease = cache_.permuted(state.clients[i].lease, symmetry.order);
    other.clients[i].lease = cache_.permuted(other.clients[i].lease, other_order);
  }
  if (std::memcmp(&other, &state, sizeof(State)) < 0) {
    state = other;
    symmetry = {other_order, true};
  }
  return symmetry;
}

}  // namespace redlock::model
