// Releasing keys, both to roll back a failed attempt and at the end of the run.
#include <algorithm>

#include "core/lease.h"

namespace redlock::core {

void Lease::begin_releases(TimePoint end, Duration linger) {
  phase_end_ = end;
  linger_until_ = now_ + linger;
  // Any one copy of a start counts, so every quorum has to find its cancellation.
  const bool started = std::ranges::any_of(servers_, &ServerState::may_have_start);
  for (ServerState& server : servers_) {
    server.may_have_start = started;
    server.retry_at = now_;
    server.release_failed = false;
  }
  send_due_releases();
}

bool Lease::needs_release(const ServerState& server) const {
  return server.may_have_key || (server.pending && sets_key(server.pending->kind)) ||
         (end_ && server.in_history) || needs_record(server) || (handing_over_ && server.in_queue);
}

void Lease::send_due_releases() {
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const ServerState& server = servers_[i];
    if (!needs_release(server) || server.release_refused || server.pending_release) continue;
    const bool follows_acquire = server.pending && sets_key(server.pending->kind);
    const Attempt attempt = follows_acquire ? server.pending->attempt : server.key_attempt;
    if (server.retry_at <= now_) send(i, RequestKind::release, attempt);
  }
}

/// A restarted server may refuse the next acquire, which is then not released. The earlier attempt
/// would stay in its history, and be reported as a dead run.
void Lease::repeat_releases() {
  for (ServerState& server : servers_) server.retry_at = now_;
  send_due_releases();
}

void Lease::handle_release_reply(ServerState& server, const PendingRequest& request,
                                 const Outcome& outcome) {
  // Leaving the queue is not retried: the server skips a waiter that is no longer subscribed.
  if (request.hand_over) server.in_queue = false;
  // After a late reply the server may have the key of a later attempt.
  const bool same_attempt = request.attempt == server.key_attempt;
  switch (outcome.reply_code) {
    case ReplyCode::granted:
      if (same_attempt) server.may_have_key = server.in_history = false;
      confirm_record(server, request);
      break;
    case ReplyCode::held:
    case ReplyCode::foreign:
    case ReplyCode::gone:
      if (same_attempt) server.may_have_key = server.in_history = false;
      confirm_record(server, request);
      // A missing key proves no loss if an earlier release, whose reply was lost, may have deleted
      // it. That exception does not apply to a kept lock, whose key is never deleted.
      if (server.holds && (!server.release_failed ||
                           (kept_for() > Duration() && outcome.reply_code == ReplyCode::gone))) {
        untouched_ = false;
        if (state_ == State::releasing) record_reply(server, request, outcome);
        server.holds = false;
        server.lost_key = true;
        server.foreign = outcome.reply_code != ReplyCode::gone;
      }
      record_last_holder(server, request, outcome);
      break;
    case ReplyCode::below_min_uptime:
    case ReplyCode::finished:
    case ReplyCode::failed:
    case ReplyCode::unknown:
      record_reply(server, request, outcome);
      server.release_failed = true;
      // During an outage, repeat_releases() does this before the next attempt.
      server.retry_at = waits_for_servers() ? TimePoint::never() : now_ + error_backoff();
      if (state_ == State::acquiring && has_other_slot(server)) server.replied = true;
      break;
    case ReplyCode::invalid_record:
      if (same_attempt) server.may_have_key = false;
      [[fallthrough]];
    case ReplyCode::refused:
    case ReplyCode::misconfigured:
    case ReplyCode::is_sentinel:
      record_reply(server, request, outcome);
      server.release_refused = true;
      if (state_ == State::acquiring && has_other_slot(server)) server.replied = true;
      break;
  }
}

void Lease::record_last_holder(ServerState& server, const PendingRequest& request,
                               const Outcome& outcome) {
  if (state_ != State::rolling_back || outcome.holder.token.empty()) return;
  server.report.received_at = now_;
  server.report.holder.remaining = outcome.holder.remaining;
  // This reply has no starts, so a new holder would appear to be blocking the occurrence.
  if (config_.once) return;
  ServerState scratch;
  record_reply(scratch, request, outcome);
  set_last_held(scratch.report);
}

Duration Lease::max_linger() const {
  return std::min(Duration::milliseconds(200), config_.timing.node_timeout);
}

bool Lease::is_lagging(const ServerState& server) const {
  if (!server.pending_release) return server.release_failed;
  if (server.pending_release->sent + max_linger() <= now_) return true;
  return server.pending_release->written_at.is_never() ? !server.may_have_key
                                                       : server.pending.has_value();
}

bool Lease::releases_settled() const {
  std::size_t free = 0;
  bool all_lagging = true;
  bool waiting = false;
  for (const ServerState& server : servers_) {
    // Only a server that has the key can keep the lock taken.
    if (!server.may_have_key && (server.holds || kept_for() == Duration())) ++free;
    if (!needs_release(server) || server.release_refused) continue;
    waiting = true;
    all_lagging = all_lagging && is_lagging(server);
  }
  return !waiting ||
         (free >= quorum() && is_result_recorded() && all_lagging && linger_until_ <= now_);
}

void Lease::finish_releasing() {
  state_ = State::ended;
  const auto free = count_servers([](const ServerState& server) { return !server.may_have_key; });
  effects_.emplace_back(Released{.everywhere = free == servers_.size(),
                                 .free = free >= quorum(),
                                 .untouched = untouched_,
                                 .loss = loss_found_on_release(),
                                 .recorded = is_result_recorded()});
}

std::optional<Loss> Lease::loss_found_on_release() const {
  if (untouched_ || fence_ == FencingToken() || grant_count() >= quorum()) return std::nullopt;
  return is_key_replaced() ? Loss::foreign : Loss::gone;
}

TimePoint Lease::release_wakeup() const {
  TimePoint when = phase_end_;
  if (linger_until_ > now_) when = std::min(when, linger_until_);
  for (const ServerState& server : servers_) {
    if (!needs_release(server) || server.release_refused) continue;
    if (!server.pending_release) {
      when = std::min(when, server.retry_at);
    } else if (!is_lagging(server)) {
      when = std::min(when, server.pending_release->sent + max_linger());
    }
  }
  return when;
}

}  // namespace redlock::core
