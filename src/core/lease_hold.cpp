// Holding the lease: renewal rounds, healing of servers without the key, and loss detection.
//
// Every renew_interval a round renews the key on all servers that have it; failed renewals are
// retried within the round. A server that lost the key is healed once enough others have renewed
// it, and one that never had it gets an early acquire (invariant (6)). Until then the lease may
// depend on a minimal quorum, which tolerates no further failure.
#include <algorithm>

#include "base/assert.h"
#include "core/lease.h"

namespace redlock::core {

/// Rate limit for rounds that begin early, for example to collect confirmations for a heal.
Duration Lease::min_round_interval() const {
  return std::min(Duration::milliseconds(100), config_.timing.ttl / 50);
}

void Lease::renew_and_heal() {
  if (next_round_at_ <= now_) begin_round();
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    ServerState& node = nodes_[i];
    if (node.pending || node.pending_release || node.report.duplicate_of) continue;
    const bool retry_due = node.retry_at <= now_;
    if (node.holds && (node.renewed_in < round_ || retry_due)) {
      node.renewed_in = round_;
      node.retry_at = TimePoint::never();
      send(i, RequestKind::renew, attempt_);
    } else if (!node.holds && (retry_due || is_due_for_healing(node))) {
      node.healed_in = round_;
      node.retry_at = TimePoint::never();
      send(i, restore_request_kind(node), attempt_);
    }
  }
}

/// Once per round. A server that lost the key or is below minimum uptime needs confirmations first.
bool Lease::is_due_for_healing(const ServerState& node) const {
  if (node.healed_in >= round_) return false;
  return node.missing == TimePoint::past() || is_retaking() || confirmations(node) >= quorum();
}

/// Selects the request for a server without our key. If it never had the key: acquire. A restart
/// may have erased its vote for a contender, but then it is below minimum uptime and refuses for as
/// long as that vote may count. If it lost the key: renew, which cannot create one. With
/// confirmations, such a server or one below minimum uptime gets a heal, but only over an
/// established connection, because it could restart again before the next connection.
RequestKind Lease::restore_request_kind(const ServerState& node) const {
  const bool confirmed = node.missing > TimePoint::past() && confirmations(node) >= quorum();
  const bool retakes = is_retaking() && node.lost_key;
  if ((confirmed || retakes) && node.up) return RequestKind::heal;
  return node.lost_key ? RequestKind::renew : RequestKind::acquire;
}

void Lease::begin_round() {
  ++round_;
  round_began_ = now_;
  next_round_at_ = now_ + config_.timing.renew_interval;
}

/// Counts the servers that renewed the key in this round through requests sent no earlier than the
/// one that found it absent on the server `missing`. That server is not counted.
std::size_t Lease::confirmations(const ServerState& missing) const {
  const TimePoint since = std::max(round_began_, missing.missing);
  return static_cast<std::size_t>(std::count_if(
      nodes_.begin(), nodes_.end(),
      [since](const ServerState& node) { return node.holds && node.confirmed >= since; }));
}

void Lease::handle_renew_reply(ServerState& node, const PendingRequest& request,
                               const Outcome& outcome) {
  if (request.attempt != attempt_) return;  // stale reply for an aborted attempt
  const TimePoint before = valid_until();
  record_reply(node, outcome);
  switch (outcome.reply_code) {
    case ReplyCode::granted:
      // The server may have had the key all along, if its reply to the acquire was lost.
      node.holds = true;
      node.lost_key = false;
      node.foreign = false;
      node.lease_end = std::max(node.lease_end, lease_end(request.sent, config_.timing));
      node.confirmed = request.sent;
      confirm_record(node, request);
      node.errors = 0;
      // The counter has reached the number in the request, which may be less than fence_ by now.
      if (outcome.raised) node.counter = std::max(node.counter, request.fence);
      break;
    case ReplyCode::held:
    case ReplyCode::foreign:
    case ReplyCode::gone:
      node.holds = false;
      node.lost_key = true;
      node.foreign = outcome.reply_code != ReplyCode::gone;
      node.may_have_key = false;
      node.lease_end = TimePoint::past();
      node.missing = request.sent;
      node.retry_at = TimePoint::never();
      if (is_retaking()) node.healed_in = 0;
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
      schedule_retry(node);
      break;
  }
  if (state_ != State::held) return;
  if (node.missing == request.sent) request_confirmations(request);
  evaluate_lease(before);
}

/// Begins the next round early, unless the current round can still confirm the heal.
void Lease::request_confirmations(const PendingRequest& found_missing) {
  // The acquisition, round 0, confirms nothing.
  if (round_ > 0 && round_began_ >= found_missing.sent) return;
  next_round_at_ = std::min(next_round_at_, std::max(now_, round_began_ + min_round_interval()));
}

void Lease::handle_heal_reply(std::size_t index, const PendingRequest& request,
                              const Outcome& outcome) {
  ServerState& node = nodes_[index];
  switch (outcome.reply_code) {
    case ReplyCode::granted: {
      if (const std::optional<std::size_t> duplicate_of = find_duplicate(index)) {
        // Both entries are the same server, with one vote and one key; the other entry releases it.
        node.report.duplicate_of = ServerIndex(*duplicate_of);
        node.may_have_key = false;
        return;
      }
      const TimePoint before = valid_until();
      // The counter proves that another run has held the lock since our key was lost.
      if (is_retaking() && outcome.fence > fence_) {
        node.foreign = true;
        evaluate_lease(before);
        return;
      }
      record_grant(node, request, outcome);
      evaluate_lease(before);
      break;
    }
    case ReplyCode::held:
    case ReplyCode::foreign:
    case ReplyCode::gone:
      // The key may belong to a contender that is about to release it.
      node.foreign = true;
      schedule_retry(node);
      if (is_retaking()) evaluate_lease(valid_until());
      break;
    case ReplyCode::below_min_uptime:
      request_confirmations(request);
      schedule_retry(node);
      break;
    case ReplyCode::finished:
    case ReplyCode::invalid_record:
    case ReplyCode::failed:
    case ReplyCode::refused:
    case ReplyCode::misconfigured:
    case ReplyCode::is_sentinel:
    case ReplyCode::unknown:
      schedule_retry(node);
      break;
  }
}

/// Retries quickly while the server may be needed for a quorum. Otherwise backs off exponentially,
/// down to once per round, but less far if a contender's key is there, which may be released soon.
void Lease::schedule_retry(ServerState& node) {
  const Duration backoff = error_backoff();
  const int doublings = std::min(node.errors, node.report.reply_code == ReplyCode::held ? 2 : 8);
  ++node.errors;
  const bool needed = confirmations(node) < quorum();
  const TimePoint when = now_ + (needed ? backoff : backoff * (std::int64_t{1} << doublings));
  node.retry_at = when < next_round_at_ ? when : TimePoint::never();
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
  const bool foreign = std::any_of(nodes_.begin(), nodes_.end(), [](const ServerState& node) {
    return node.lost_key && node.foreign;
  });
  if (key_lost && !foreign && config_.retakes) {
    if (!is_retaking()) begin_retaking(before);
    if (now_ < retake_until_) return;
  }
  state_ = State::lost;
  const Loss denied = foreign ? Loss::foreign : Loss::gone;
  effects_.emplace_back(Lost{key_lost ? denied : Loss::expired});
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
  for (const ServerState& node : nodes_) {
    if (node.holds) fence_ = std::max(fence_, node.counter);
  }
  effects_.emplace_back(Retaken{fence_});
}

TimePoint Lease::held_wakeup() const {
  TimePoint when = is_retaking() ? retake_until_ : valid_until();
  for (const ServerState& node : nodes_) {
    if (node.pending || node.pending_release || node.report.duplicate_of) continue;
    when = std::min({when, next_round_at_, node.retry_at});
  }
  return when;
}

}  // namespace redlock::core
