#include "incident/clock_check.h"

#include <algorithm>
#include <chrono>

#include "base/wall_time.h"

namespace redlock::incident {

void ClockCheck::on_request(const core::Send& send, WallTime now) {
  if (send.request.reads_starts) sent_[send.server.get()] = now;
}

void ClockCheck::on_reply(const core::ServerReply& reply, WallTime now) {
  const core::Outcome& outcome = reply.outcome;
  if (!outcome.starts) return;

  // The request was executed between `sent` and `now`. Assumes the time that gives the smallest
  // offset, so that a delayed reply is not mistaken for a wrong clock.
  const WallTime sent = std::min(sent_[reply.server.get()], now);
  if (outcome.diagnostics.server_time) {
    const WallTime time = *outcome.diagnostics.server_time;
    offsets_[reply.server.get()] = std::clamp(time, sent, now) - time;
  }

  const std::optional<core::PastRun>& run = outcome.previous_run;
  if (!run || run->unfinished) return;

  const WallTime started = std::min(run->origin.since, from_unix(1LL << 40));
  const WallTime peer_now = started + whole_seconds(run->age);
  const Seconds offset = peer_now - std::clamp(peer_now, sent, now);
  if (!peer_ || std::chrono::abs(offset) < std::chrono::abs(peer_->offset)) peer_ = {*run, offset};
}

std::optional<Seconds> ClockCheck::server_offset() const {
  std::optional<Seconds> closest;
  for (const auto& [server, offset] : offsets_) {
    if (!closest || std::chrono::abs(offset) < std::chrono::abs(*closest)) closest = offset;
  }
  return closest;
}

}  // namespace redlock::incident
