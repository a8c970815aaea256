#include "core/own_keys.h"

namespace redlock::core {

void OwnKeys::on_acquire_reply(LeaseContext& context, const CompletedRequest& reply) {
  Key& key = keys_[reply.server];
  // Mark the key as missing on a server below minimum uptime, so that Renewal heals it once the
  // lease is confirmed. An acquire is refused, as the restart may have erased a contender's key.
  if (reply.code() == ReplyCode::below_min_uptime) key.missing_at = reply.request.sent;
  if (reply.code() != ReplyCode::granted) return;

  ServerState& server = context.servers[reply.server];
  // No release may be pending, because it would delete the key that was just granted.
  RR_ASSERT(!server.pending_release());
  server.on_key_counted();
  key.counter = reply.outcome.fence;
  extend(context, reply);
}

void OwnKeys::on_renew_reply(const LeaseContext& context, const CompletedRequest& reply) {
  Key& key = keys_[reply.server];
  if (reply.code() == ReplyCode::granted) {
    extend(context, reply);
    key.confirmed_at = reply.request.sent;
    // Record the fencing token that was sent, not `fence_`, which may have increased since.
    if (reply.outcome.raised) key.counter = std::max(key.counter, reply.request.fence);
  } else if (lacks_our_key(reply.code())) {
    mark_lost(reply);
    key.missing_at = reply.request.sent;
  }
}

void OwnKeys::extend(const LeaseContext& context, const CompletedRequest& reply) {
  Key& key = keys_[reply.server];
  key.is_ours = true;
  key.is_lost = false;
  key.is_foreign = false;
  key.lease_end = std::max(key.lease_end, lease_end(reply.request.sent, context.config.timing));
  if (reply.request.start_state == Start::State::running) key.has_start = true;
}

void OwnKeys::mark_lost(const CompletedRequest& reply) {
  Key& key = keys_[reply.server];
  key.is_ours = false;
  key.is_lost = true;
  key.is_foreign = reply.code() != ReplyCode::gone;
  key.lease_end = TimePoint::past();
}

void OwnKeys::backdate(Duration missed) {
  for (Key& key : keys_) key.lease_end = key.lease_end - missed;
}

void OwnKeys::adopt_highest_counter() {
  for (const Key& key : keys_) {
    if (key.is_ours) fence_ = std::max(fence_, key.counter);
  }
}

std::size_t OwnKeys::count() const {
  return static_cast<std::size_t>(std::ranges::count_if(keys_, &Key::is_ours));
}

TimePoint OwnKeys::valid_until() const {
  std::vector<TimePoint> ends;
  ends.reserve(keys_.size());
  for (const Key& key : keys_) ends.push_back(key.lease_end);
  return core::valid_until(std::move(ends));
}

Loss OwnKeys::cause_of_loss() const {
  const auto is_replaced = [](const Key& key) { return key.is_lost && key.is_foreign; };
  return std::ranges::any_of(keys_, is_replaced) ? Loss::foreign : Loss::gone;
}

}  // namespace redlock::core
