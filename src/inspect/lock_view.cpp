#include "inspect/lock_view.h"

#include <algorithm>
#include <map>
#include <utility>

#include "core/deadlines.h"

namespace redlock::inspect {

std::size_t servers_to_pause(std::size_t total) {
  return total - core::quorum_of(total) + 1;
}

bool is_pause_undecided(std::size_t paused, std::size_t failed, std::size_t total) {
  return paused < servers_to_pause(total) && paused + failed >= servers_to_pause(total);
}

std::optional<std::int64_t> LockView::waiting() const {
  std::optional<std::int64_t> count;
  for (const Server& server : servers) {
    if (server.status) count = std::max(count, server.status->waiting);
  }
  return count;
}

PauseSpread LockView::pause_spread() const {
  PauseSpread spread;
  for (const Server& server : servers) {
    if (server.status) spread.add(server.name, server.status->pause.has_value());
  }
  return spread;
}

bool LockView::is_undecided() const {
  std::size_t failed = 0;
  std::size_t taken = 0;
  for (const Server& server : servers) {
    if (!server.status) ++failed;
    if (server.status && server.status->exists) ++taken;
  }
  const std::size_t total = servers.size();
  if (state == State::split) return total - taken >= core::quorum_of(total);
  return state == State::free && is_pause_undecided(pause_spread().with.size(), failed, total);
}

LockView view_of(const LockKey& key, std::vector<LockView::Server> servers, std::size_t total) {
  LockView view{.key = key, .servers = std::move(servers)};
  std::size_t free = 0;
  std::map<std::string, std::size_t> holders;
  for (const LockView::Server& server : view.servers) {
    if (!server.status) continue;
    if (!server.status->exists) {
      ++free;
      continue;
    }
    const std::size_t count = ++holders[server.status->holder];
    if (count <= view.agreeing) continue;
    view.agreeing = count;
    view.holder = server.status;
  }
  // Servers with the same holder may differ in the other fields; use the maximum.
  for (const LockView::Server& server : view.servers) {
    const bool same =
        server.status && server.status->exists && server.status->holder == view.holder->holder;
    if (!same) continue;
    view.holder->remaining = std::max(view.holder->remaining, server.status->remaining);
    view.holder->fence = std::max(view.holder->fence, server.status->fence);
    view.holder->waiting = std::max(view.holder->waiting, server.status->waiting);
  }
  std::size_t held = 0;
  for (const auto& [holder, count] : holders) held += count;
  const std::size_t quorum = core::quorum_of(total);
  if (view.agreeing >= quorum) {
    view.state = LockView::State::held;
  } else if (free >= quorum) {
    view.state = LockView::State::free;
  } else if (free + held >= quorum) {
    view.state = LockView::State::split;
  }
  return view;
}

}  // namespace redlock::inspect
