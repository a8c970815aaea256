// Between two attempts. A waiter joins the wait queue of each server that has another holder, and
// sleeps until it is notified. Notifications may be lost, so it also retries when the holder's
// lease expires, and polls periodically.
#include <algorithm>
#include <functional>
#include <utility>

#include "core/lease.h"

namespace redlock::core {
namespace {

/// A dead holder's key has expired at most this long after its TTL.
constexpr Duration kExpiryMargin = Duration::milliseconds(1);
/// Spreads the attempts of unqueued contenders that wait for the same expiry.
constexpr Duration kMaxExpiryJitter = Duration::milliseconds(20);
/// Time allowed for leaving the queues after --wait has expired.
constexpr Duration kLeaveQueueTimeout = Duration::milliseconds(60);
/// To avoid giving up on stale data, a final attempt begins shortly before --wait expires. The lead
/// time is twice the duration of the previous attempt, within these bounds.
constexpr Duration kMinFinalAttemptLead = Duration::milliseconds(20);
constexpr Duration kMaxFinalAttemptLead = Duration::milliseconds(500);
/// The lower bound of max_evidence_age(), which allows for scheduling delays.
constexpr Duration kMinEvidenceAge = Duration::seconds(1);
/// Poll interval of a waiter that can be notified. To limit server load, it is multiplied by the
/// queue position, up to kMaxPollFactor.
constexpr Duration kMinQueuedPoll = Duration::seconds(5);
constexpr Duration kMaxQueuedPoll = Duration::seconds(10);
constexpr std::int64_t kMaxPollFactor = 6;
/// How long a notified waiter has to acquire the lock before the next one tries.
constexpr Duration kTurnDuration = Duration::milliseconds(200);
/// Servers do not notify simultaneously. After the first notification, wait for the others for the
/// duration of the previous attempt, within these bounds.
constexpr Duration kMinNotificationWait = Duration::milliseconds(2);
constexpr Duration kMaxNotificationWait = Duration::milliseconds(50);
/// Caps the number of waiters ahead of us, which is untrusted server input.
constexpr std::int64_t kMaxAhead = 1000;
/// Consecutive rapid attempts before a forced backoff, in case the lock is falsely reported free.
constexpr int kMaxRapidAttempts = 5;

/// After a lease expires, a waiter delays its attempt by this much for each waiter ahead of it.
Duration turn_after_expiry(Duration ttl) {
  return std::clamp(ttl / 10, Duration::milliseconds(100), Duration::seconds(1));
}

}  // namespace

void Lease::finish_rollback() {
  // Replies may arrive after the attempt has failed, e.g. if this process was stopped past --wait.
  confirm_holder();
  if (suspending_) return finish_suspending();
  if (result_ && last_refusal_ != Refusal::misconfigured) last_refusal_ = Refusal::already_done;
  const bool final = result_ || last_refusal_ == Refusal::exhausted ||
                     last_refusal_ == Refusal::late || last_refusal_ == Refusal::denied ||
                     last_refusal_ == Refusal::misconfigured;
  const bool waiting = waits_ && !is_held_too_late();
  // If another slot was just reported free, try it now: that yields the lock or the error to
  // report. Not after a split vote, because all contenders would move to that slot together.
  const bool immediate = (sees_free_slot() && !is_throttled() && !breaks_tie()) || skips_backoff_;
  const bool definite = retry_by_.is_never() || (is_held() && !awaits_start_of_holder());
  const bool try_again = now_ < give_up_at_ && (waiting || !definite);
  if (!final && try_again) return immediate ? begin_attempt() : begin_backoff();
  const Refusal why = final ? last_refusal_ : conclude();
  const bool has_holder = why == Refusal::held || why == Refusal::contended;
  const bool has_result = final || (has_holder && !awaits_start_of_holder());
  const bool may_retry = waits_ || !retry_by_.is_never();
  if (!has_result && may_retry && now_ < outage_deadline()) return continue_without_wait();
  const bool in_queue = std::ranges::any_of(servers_, &ServerState::in_queue);
  if (in_queue && !handing_over_) return leave_queues();
  state_ = State::ended;
  // A dropped occurrence is reported with its holder, so that must be known even if the replies
  // were late, and a minority must not turn it into a pause.
  const bool held = has_holder && confirmed_holder_;
  if (held && (!last_held_ || (last_held_->holder.is_pause && !confirmed_holder_->holder.is_pause)))
    last_held_ = confirmed_holder_;
  effects_.emplace_back(GaveUp{.why = why,
                               .seen_held = last_held_ && last_held_->may_be_held(now_),
                               .paused = last_held_ && last_held_->holder.is_pause,
                               .late = is_late()});
}

void Lease::confirm_holder() {
  if (max_held_by_other() < quorum()) return;
  std::vector<TimePoint> times;
  for (const ServerState& server : servers_) {
    if (!server.replied_with(ReplyCode::held)) continue;
    times.push_back(server.report.received_at);
    if (held_count(server.report.holder.id) >= quorum()) confirmed_holder_ = server.report;
  }
  std::ranges::sort(times, std::greater());
  last_held_at_ = std::max(last_held_at_, times[quorum() - 1]);
  if (is_held()) first_held_at_ = std::min(first_held_at_, now_);
}

Duration Lease::max_evidence_age() const {
  Duration round_trip;
  for (const ServerState& server : servers_)
    round_trip = std::max(round_trip, server.report.round_trip);
  return std::max(kMinEvidenceAge, config_.timing.node_timeout) + round_trip * 4;
}

Refusal Lease::conclude() const {
  const TimePoint end = std::min(now_, give_up_at_);
  // Unlike a lease, a pause or a cooldown is not extended.
  const bool expired = last_held_ &&
                       (last_held_->holder.is_pause || last_held_->holder.is_retained) &&
                       !last_held_->may_be_held(end);
  const bool recent = last_held_at_ + max_evidence_age() >= end && (!expired || is_held());
  if (recent && is_held()) return Refusal::held;
  if (last_refusal_ == Refusal::unavailable) return Refusal::unavailable;
  // Waiters cause split votes when the lock changes hands.
  if (recent) return first_held_at_.is_never() ? Refusal::contended : Refusal::held;
  const bool stale = last_refusal_ == Refusal::held || last_refusal_ == Refusal::contended;
  return stale ? Refusal::unavailable : last_refusal_;
}

bool Lease::is_throttled() const {
  return rapid_attempts_ >= kMaxRapidAttempts;
}

void Lease::leave_queues() {
  handing_over_ = true;
  state_ = State::rolling_back;
  begin_releases(std::max(now_, std::min(now_, give_up_at_) + kLeaveQueueTimeout), Duration());
  if (releases_settled()) finish_rollback();
}

void Lease::finish_suspending() {
  suspending_ = false;
  state_ = State::suspended;
  phase_end_ = TimePoint::never();
  effects_.emplace_back(Suspended{});
}

void Lease::begin_backoff() {
  state_ = State::backing_off;
  handing_over_ = false;
  backoff_began_ = now_;
  poll_interval_ = next_backoff();
  throttled_until_ = is_throttled() ? now_ + error_backoff() : now_;
  queued_poll_interval_ = random_between(random_, kMinQueuedPoll, kMaxQueuedPoll);
  jitter_ = random_between(random_, Duration(), kMaxExpiryJitter);
  notified_attempt_at_ = TimePoint::never();
  standby_until_ = TimePoint::never();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    servers_[i].notified = false;
    servers_[i].queue_requested = false;
    servers_[i].queue_entry = {};
    send_queue(i);
  }
  plan_next_attempt();
}

void Lease::send_queue(std::size_t index) {
  const ServerState& server = servers_[index];
  const bool held = server.replied_with(ReplyCode::held);
  if (!config_.use_queue || !waits_ || !held || server.queue_requested) return;
  if (server.up && !server.pending && !server.pending_release)
    send(index, RequestKind::queue, attempt_);
}

void Lease::handle_queue_reply(ServerState& server, const PendingRequest& request,
                               const Outcome& outcome) {
  // The previous holder may have completed the occurrence before we subscribed.
  const bool replaced =
      outcome.reply_code == ReplyCode::held && outcome.holder.token != server.report.holder.token;
  if (config_.once && replaced && last_refusal_ == Refusal::held) notified_attempt_at_ = now_;
  record_reply(server, request, outcome);
  const bool valid = outcome.reply_code == ReplyCode::held || outcome.reply_code == ReplyCode::gone;
  if (!valid) return;
  server.queue_entry = outcome.queue_entry;
  ticket_ = std::max(ticket_, outcome.queue_entry.ticket);
  // Only the next attempt can tell whether a new holder also works on the occurrence.
  if (outcome.reply_code == ReplyCode::held && !is_held_for_occurrence())
    set_last_held(server.report);
  if (state_ == State::backing_off) plan_next_attempt();
}

void Lease::drop_queue_entry(ServerState& server) {
  server.in_queue = false;
  if (!std::exchange(server.queue_entry, {}).subscribed || state_ != State::backing_off) return;
  // All waiters on this server see the disconnect at once; a random delay spreads their retries.
  backoff_began_ = now_;
  poll_interval_ = std::min(poll_interval_, error_backoff());
  plan_next_attempt();
}

void Lease::on(const Notified& notification) {
  // A notification received during an attempt is superseded by the attempt's replies.
  if (state_ != State::backing_off) return;
  notified_slot_ = notification.slot;
  ServerState& server = servers_.at(notification.server.get());
  if (notification.turns > 0) {
    // By then the waiters notified ahead of us have had their turns.
    standby_until_ = now_ + kTurnDuration * notification.turns;
  } else {
    server.notified = true;
    const auto notifications = count_servers(&ServerState::notified);
    const Duration others = std::clamp(vote_duration_, kMinNotificationWait, kMaxNotificationWait);
    notified_attempt_at_ =
        std::min(notified_attempt_at_, notifications >= quorum() ? now_ : now_ + others);
  }
  plan_next_attempt();
}

void Lease::plan_next_attempt() {
  std::size_t notifiers = 0;
  std::size_t awaited = 0;
  for (const ServerState& server : servers_) {
    if (server.queue_entry.subscribed && server.report.holder.notifies_next) ++notifiers;
    if (server.up && server.pending && server.pending->kind == RequestKind::queue) ++awaited;
  }
  const bool held = last_refusal_ == Refusal::held;
  const bool in_queue = held && notifiers >= quorum();
  const std::int64_t before_us = ahead();
  TimePoint next = backoff_began_ + (in_queue ? queued_poll_interval_ : poll_interval_) *
                                        std::min<std::int64_t>(before_us + 1, kMaxPollFactor);
  if (held) {
    const Duration turn = turn_after_expiry(config_.timing.ttl) * before_us;
    next = std::min(next, quorum_free_at() + turn + (in_queue ? Duration() : jitter_));
  }
  next = std::min({next, notified_attempt_at_, standby_until_});
  // Wait for the queue replies: they report whether the lock is now free, and our position.
  const bool too_early = servers_.size() - awaited < quorum();
  if (too_early) next = std::max(next, backoff_began_ + config_.timing.node_timeout);
  if (!is_late_attempt()) next = std::min(next, late_at_);
  next = std::max(next, throttled_until_);
  if (!give_up_at_.is_never()) {
    const Duration lead_time =
        std::clamp(vote_duration_ * 2, kMinFinalAttemptLead, kMaxFinalAttemptLead);
    const TimePoint last = give_up_at_ - lead_time;
    if (backoff_began_ < last) next = std::min(next, last);
    // The final attempt may be aborted, so an earlier one has to confirm the holder.
    const TimePoint confirmation = give_up_at_ - max_evidence_age() / 2;
    if (held && backoff_began_ < confirmation - max_evidence_age() / 4)
      next = std::min(next, confirmation);
  }
  phase_end_ = std::min(next, waits_ ? give_up_at_ : retry_by_);
}

std::int64_t Lease::ahead() const {
  std::vector<std::int64_t> all;
  for (const ServerState& server : servers_) {
    const std::uint64_t ahead = server.queue_entry.ahead;
    all.push_back(static_cast<std::int64_t>(std::min<std::uint64_t>(ahead, kMaxAhead)));
  }
  const auto nth = all.begin() + static_cast<std::ptrdiff_t>(quorum() - 1);
  std::nth_element(all.begin(), nth, all.end());
  return *nth;
}

TimePoint Lease::quorum_free_at() const {
  std::vector<TimePoint> free;
  for (const ServerState& server : servers_) {
    const ServerReport& report = server.report;
    const bool blocking = server.replied_with(ReplyCode::held);
    free.push_back(blocking ? report.received_at + report.holder.remaining + kExpiryMargin
                            : report.received_at);
  }
  const auto nth = free.begin() + static_cast<std::ptrdiff_t>(quorum() - 1);
  std::nth_element(free.begin(), nth, free.end());
  return std::max(*nth, backoff_began_);
}

}  // namespace redlock::core
