// Holding the lease: renewal rounds, healing of servers without the key, and loss detection.
//
// Every renew_interval a round renews the key on all servers that have it; failed renewals are
// retried within the round. A server that lost the key is healed once enough others have renewed
// it, and one that never had it gets an early acquire (invariant (6)). Until then the lease may
// depend on a minimal quorum, which tolerates no further failure.
#include <algorithm>

#include "core/lease.h"

namespace redlock::core {

Duration Lease::min_round_interval() const {
  return std::min(Duration::milliseconds(100), config_.timing.ttl / 50);
}

void Lease::renew_and_heal() {
  if (next_round_at_ <= now_) begin_round();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    ServerState& server = servers_[i];
    if (server.pending || server.pending_release || server.report.duplicate_of) continue;
    const bool retry_due = server.retry_at <= now_;
    if (server.holds && (server.renewed_in < round_ || retry_due)) {
      server.renewed_in = round_;
      server.retry_at = TimePoint::never();
      send(i, RequestKind::renew, attempt_);
    } else if (!server.holds && (retry_due || is_due_for_healing(server))) {
      server.healed_in = round_;
      server.retry_at = TimePoint::never();
      send(i, restore_request_kind(server), attempt_);
    }
  }
}

bool Lease::is_due_for_healing(const ServerState& server) const {
  if (server.healed_in >= round_) return false;
  return server.missing == TimePoint::past() || is_retaking() || confirmations(server) >= quorum();
}

/// Selects the request for a server without our key. If it never had the key: acquire. A restart
/// may have erased its vote for a contender, but then it is below minimum uptime and refuses for as
/// long as that vote may count. If it lost the key: renew, which cannot create one. With
/// confirmations, such a server or one below minimum uptime gets a heal, but only over an
/// established connection, because it could restart again before the next connection.
RequestKind Lease::restore_request_kind(const ServerState& server) const {
  const bool confirmed = server.missing > TimePoint::past() && confirmations(server) >= quorum();
  const bool retakes = is_retaking() && server.lost_key;
  if ((confirmed || retakes) && server.up) return RequestKind::heal;
  return server.lost_key ? RequestKind::renew : RequestKind::acquire;
}

void Lease::begin_round() {
  ++round_;
  round_began_ = now_;
  next_round_at_ = now_ + config_.timing.renew_interval;
}

std::size_t Lease::confirmations(const ServerState& missing) const {
  const TimePoint since = std::max(round_began_, missing.missing);
  return count_servers(
      [since](const ServerState& server) { return server.holds && server.confirmed >= since; });
}

void Lease::handle_renew_reply(ServerState& server, const PendingRequest& request,
                               const Outcome& outcome) {
  if (request.attempt != attempt_) return;  // stale reply for an aborted attempt
  const TimePoint before = valid_until();
  record_reply(server, request, outcome);
  switch (outcome.reply_code) {
    case ReplyCode::granted:
      // The server may have had the key all along, if its reply to the acquire was lost.
      server.holds = true;
      server.lost_key = false;
      server.foreign = false;
      server.lease_end = std::max(server.lease_end, lease_end(request.sent, config_.timing));
      server.confirmed = request.sent;
      confirm_record(server, request);
      server.errors = 0;
      // The counter has reached the number in the request, which may be less than fence_ by now.
      if (outcome.raised) server.counter = std::max(server.counter, request.fence);
      break;
    case ReplyCode::held:
    case ReplyCode::foreign:
    case ReplyCode::gone:
      server.holds = false;
      server.lost_key = true;
      server.foreign = outcome.reply_code != ReplyCode::gone;
      server.may_have_key = false;
      server.lease_end = TimePoint::past();
      server.missing = request.sent;
      server.retry_at = TimePoint::never();
      if (is_retaking()) server.healed_in = 0;
      break;
    case ReplyCode::below_min_uptime:
    case ReplyCode::finished:
    case ReplyCode::invalid_record:
    case ReplyCode::failed:
    case ReplyCode::refused:
    case ReplyCode::misconfigured:
    case ReplyCode::is_sentinel:
    case ReplyCode::unknown:
      // Not a loss: the previous lease_end of this server still applies.
      schedule_retry(server);
      break;
  }
  if (state_ != State::held) return;
  if (server.missing == request.sent) request_confirmations(request);
  evaluate_lease(before);
}

void Lease::request_confirmations(const PendingRequest& found_missing) {
  // The acquisition, round 0, confirms nothing.
  if (round_ > 0 && round_began_ >= found_missing.sent) return;
  next_round_at_ = std::min(next_round_at_, std::max(now_, round_began_ + min_round_interval()));
}

void Lease::handle_heal_reply(std::size_t index, const PendingRequest& request,
                              const Outcome& outcome) {
  ServerState& server = servers_[index];
  switch (outcome.reply_code) {
    case ReplyCode::granted: {
      if (const std::optional<std::size_t> duplicate_of = find_duplicate(index)) {
        // Both entries are the same server, with one vote and one key; the other entry releases it.
        server.report.duplicate_of = ServerIndex(*duplicate_of);
        server.may_have_key = false;
        return;
      }
      const TimePoint before = valid_until();
      // The counter proves that another run has held the lock since our key was lost.
      if (is_retaking() && outcome.fence > fence_) {
        server.foreign = true;
        evaluate_lease(before);
        return;
      }
      record_grant(server, request, outcome);
      evaluate_lease(before);
      break;
    }
    case ReplyCode::held:
    case ReplyCode::foreign:
    case ReplyCode::gone:
      // The key may belong to a contender that is about to release it.
      server.foreign = true;
      schedule_retry(server);
      if (is_retaking()) evaluate_lease(valid_until());
      break;
    case ReplyCode::below_min_uptime:
      request_confirmations(request);
      schedule_retry(server);
      break;
    case ReplyCode::finished:
    case ReplyCode::invalid_record:
    case ReplyCode::failed:
    case ReplyCode::refused:
    case ReplyCode::misconfigured:
    case ReplyCode::is_sentinel:
    case ReplyCode::unknown:
      schedule_retry(server);
      break;
  }
}

/// Retries quickly while the server may be needed for a quorum. Otherwise backs off exponentially,
/// down to once per round, but less far if a contender's key is there, which may be released soon.
void Lease::schedule_retry(ServerState& server) {
  const Duration backoff = error_backoff();
  const int doublings =
      std::min(server.errors, server.report.reply_code == ReplyCode::held ? 2 : 8);
  ++server.errors;
  const bool needed = confirmations(server) < quorum();
  const TimePoint when = now_ + (needed ? backoff : backoff * (std::int64_t{1} << doublings));
  server.retry_at = when < next_round_at_ ? when : TimePoint::never();
}

void Lease::evaluate_lease(TimePoint before) {
  const TimePoint until = valid_until();
  if (until > now_) {
    if (is_retaking()) finish_retaking();
    if (until != before) effects_.emplace_back(Extended{until});
    return;
  }
  // If the lease was valid until this reply, it ended through a lost key rather than by expiry.
  const bool key_lost = before > now_ || is_retaking();
  const bool foreign = is_key_replaced();
  if (key_lost && !foreign && config_.retakes) {
    if (!is_retaking()) begin_retaking(before);
    if (now_ < retake_until_) return;
  }
  state_ = State::lost;
  const Loss denied = foreign ? Loss::foreign : Loss::gone;
  effects_.emplace_back(Lost{key_lost ? denied : Loss::expired});
}

bool Lease::is_key_replaced() const {
  return std::ranges::any_of(
      servers_, [](const ServerState& server) { return server.lost_key && server.foreign; });
}

/// COMMAND keeps running within the previous validity. Reacquiring increments the fencing counter
/// by one; a larger increase means that another run held the lock in between.
void Lease::begin_retaking(TimePoint until) {
  retake_until_ = until;
  next_round_at_ = now_;
  fence_ = FencingToken(fence_.get() + 1);
}

void Lease::finish_retaking() {
  retake_until_ = TimePoint::past();
  for (const ServerState& server : servers_) {
    if (server.holds) fence_ = std::max(fence_, server.counter);
  }
  effects_.emplace_back(Retaken{fence_});
}

TimePoint Lease::held_wakeup() const {
  TimePoint when = is_retaking() ? retake_until_ : valid_until();
  for (const ServerState& server : servers_) {
    if (server.pending || server.pending_release || server.report.duplicate_of) continue;
    when = std::min({when, next_round_at_, server.retry_at});
  }
  return when;
}

}  // namespace redlock::core
