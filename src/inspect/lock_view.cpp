#include "inspect/lock_view.h"

#include <algorithm>
#include <map>
#include <utility>

#include "core/validity.h"

namespace redlock::inspect {

LockView view_of(const LockKey& key, std::vector<LockView::Server> servers, std::size_t of) {
  LockView view{.key = key, .servers = std::move(servers)};
  std::size_t free = 0;
  std::map<std::string, std::size_t> holders;
  for (const LockView::Server& server : view.servers) {
    if (!server.seen) continue;
    if (!server.seen->exists) {
      ++free;
      continue;
    }
    const std::size_t count = ++holders[server.seen->holder];
    if (count <= view.agreeing) continue;
    view.agreeing = count;
    view.holder = server.seen;
  }
  // Servers with the same holder may differ in the other fields; use the maximum.
  for (const LockView::Server& server : view.servers) {
    const bool same =
        server.seen && server.seen->exists && server.seen->holder == view.holder->holder;
    if (!same) continue;
    view.holder->remaining = std::max(view.holder->remaining, server.seen->remaining);
    view.holder->fence = std::max(view.holder->fence, server.seen->fence);
    view.holder->waiting = std::max(view.holder->waiting, server.seen->waiting);
  }
  std::size_t held = 0;
  for (const auto& [holder, count] : holders) held += count;
  const std::size_t quorum = core::quorum_of(of);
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
