// Input handlers of the lease, and helpers shared by all phases.
#include "core/lease.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace redlock::core {

bool Lease::sets_key(RequestKind kind) {
  return kind == RequestKind::acquire || kind == RequestKind::heal;
}

Lease::Lease(const LeaseConfig& config, const Random& random)
    : config_(config), random_(random), servers_(config.servers), backoff_(config.timing.ttl) {
  RR_ASSERT(config.servers > 0 && config.slots > 0);
  RR_ASSERT(!config.once || (config.slots == 1 && !config.id.empty()));
  RR_ASSERT(config.once || config.late_at.is_never());
  RR_ASSERT(check(config.timing) == TimingError::none);
}

LeaseEffects Lease::step(TimePoint now, const LeaseInput& input) {
  RR_ASSERT(now >= now_);
  now_ = now;
  effects_.clear();
  // Check for expiry before handling the input, so that a late reply cannot revive the lease.
  if (state_ == State::held) evaluate_lease(valid_until());
  if (state_ != State::ended) {
    std::visit([this](const auto& event) { on(event); }, input);
  }
  return std::exchange(effects_, {});
}

void Lease::on(const Begin&) {
  RR_ASSERT(state_ == State::idle);
  began_at_ = now_;
  start_budget();
  begin_attempt();
}

void Lease::on(const ServerLink& link) {
  ServerState& server = servers_.at(link.server.get());
  server.up = link.up;
  server.suspect = link.suspect;
  if (!link.up) {
    drop_queue_entry(server);
    // A request that does not fail with this connection is sent on the next one.
    if (server.pending) server.pending->written_at = TimePoint::never();
    // The server may have restarted and lost the key: renew early, so that it is healed early.
    const bool idle = server.holds && !server.pending && server.retry_at.is_never();
    if (state_ == State::held && idle) schedule_retry(server);
    return;
  }
  // Requests buffered while connecting are sent now.
  for (std::optional<PendingRequest>* request : {&server.pending, &server.pending_release}) {
    if (!request->has_value() || !(*request)->written_at.is_never()) continue;
    (*request)->written_at = now_;
    server.report.overdue = false;
    record_written(server, **request);
  }
}

void Lease::record_written(ServerState& server, const PendingRequest& request) {
  if (request.records == Start::State::running) server.may_have_start = true;
  if (!sets_key(request.kind)) return;
  server.may_have_key = true;
  server.key_attempt = request.attempt;
}

void Lease::on(const ServerReply& reply) {
  const std::size_t index = reply.server.get();
  ServerState& server = servers_.at(index);
  if (server.pending_release && server.pending_release->id == reply.request) {
    const PendingRequest request = *std::exchange(server.pending_release, std::nullopt);
    handle_release_reply(server, request, reply.outcome);
  } else {
    RR_ASSERT(server.pending && server.pending->id == reply.request);
    const PendingRequest request = *std::exchange(server.pending, std::nullopt);
    switch (request.kind) {
      case RequestKind::acquire:
      case RequestKind::heal:
        handle_acquire_reply(index, request, reply.outcome);
        break;
      case RequestKind::renew:
        handle_renew_reply(server, request, reply.outcome);
        break;
      case RequestKind::queue:
        handle_queue_reply(server, request, reply.outcome);
        break;
      case RequestKind::release:
        RR_UNREACHABLE();
        break;
    }
  }
  switch (state_) {
    case State::acquiring:
      send_acquire(index);
      evaluate_attempt();
      break;
    case State::rolling_back:
      if (releases_settled()) finish_rollback();
      break;
    case State::releasing:
      if (releases_settled()) finish_releasing();
      break;
    case State::held:
      renew_and_heal();
      break;
    case State::backing_off:
      if (result_) return fail_attempt(Refusal::already_done, Retry::never);
      // A request was still pending when the backoff began, so we may not be queued here yet.
      send_queue(index);
      break;
    case State::idle:
    case State::suspended:
    case State::lost:
    case State::ended:
      break;
  }
}

void Lease::on(const Release& release) {
  if (state_ == State::releasing) return;
  const bool left_to_expire = release.keep_until.is_never();
  if (state_ == State::held || left_to_expire) keep_until_ = release.keep_until;
  // The key may have outlasted a lease that could not be renewed.
  const bool expired =
      state_ == State::lost && std::ranges::none_of(servers_, &ServerState::lost_key);
  if (expired && !left_to_expire) keep_until_ = std::min(release.keep_until, hold_until_);
  end_ = release.end;
  if (end_) end_->lost_lock = state_ == State::lost && end_->verdict.ending != Ending::lost;
  if (end_ && config_.once) set_own_result(end_->verdict);
  state_ = State::releasing;
  handing_over_ = true;
  // After a long run the release can afford to wait slightly longer for slow servers.
  const Duration elapsed = (now_ - attempt_began_) / 10;
  begin_releases(now_ + release.limit, std::min(elapsed, max_linger()));
  if (releases_settled()) finish_releasing();
}

void Lease::on(const TryAgain&) {
  if (state_ == State::suspended) {
    // --wait may have expired while this process was stopped.
    if (!waits_) start_budget();
    if (give_up_at_ <= now_) return finish_rollback();
    return begin_attempt();
  }
  RR_ASSERT(state_ == State::held || state_ == State::lost);
  fail_attempt(Refusal::unavailable, Retry::until_timeout);
}

void Lease::on(const Abandon&) {
  finish_releasing();
}

/// Backdates the pending requests. A held lease is not shortened, because the clock may only have
/// been set; an immediate renewal checks it against the servers instead.
void Lease::on(const ClockJumped& jump) {
  late_at_ = late_at_ - jump.missed;
  for (ServerState& server : servers_) {
    if (server.pending) server.pending->sent = server.pending->sent - jump.missed;
    if (state_ == State::acquiring) server.lease_end = server.lease_end - jump.missed;
  }
  if (state_ != State::held) return;
  next_round_at_ = now_;
  renew_and_heal();
}

void Lease::on(const RenewNow&) {
  if (state_ != State::held) return;
  next_round_at_ = std::min(next_round_at_, std::max(now_, round_began_ + min_round_interval()));
  renew_and_heal();
}

void Lease::on(const Suspend& suspend) {
  switch (state_) {
    case State::acquiring:
    case State::rolling_back:
    case State::backing_off:
      suspending_ = true;
      handing_over_ = true;
      state_ = State::rolling_back;
      begin_releases(now_ + suspend.limit, Duration());
      if (releases_settled()) finish_rollback();
      break;
    case State::idle:
    case State::suspended:
    case State::held:
    case State::lost:
    case State::releasing:
    case State::ended:
      break;
  }
}

void Lease::on(const Tick&) {
  switch (state_) {
    case State::acquiring:
      mark_overdue();
      if (attempt_deadline() <= now_) {
        // An aborted attempt keeps the result of the previous one; conclude() checks its age.
        fail_attempt(last_refusal_, Retry::never);
      } else {
        evaluate_attempt();
      }
      break;
    case State::backing_off:
      if (phase_end_ <= now_) {
        if (give_up_at_ <= now_) return finish_rollback();
        if (has_seen_outage_) repeat_releases();
        begin_attempt();
      } else {
        send_due_releases();
      }
      break;
    case State::rolling_back:
      send_due_releases();
      if (phase_end_ <= now_ || releases_settled()) finish_rollback();
      break;
    case State::releasing:
      send_due_releases();
      if (phase_end_ <= now_ || releases_settled()) finish_releasing();
      break;
    case State::held:
      renew_and_heal();
      break;
    case State::suspended:
      send_due_releases();
      break;
    case State::idle:
    case State::lost:
    case State::ended:
      break;
  }
}

TimePoint Lease::valid_until() const {
  std::vector<TimePoint> ends;
  ends.reserve(servers_.size());
  for (const ServerState& server : servers_) ends.push_back(server.lease_end);
  return core::valid_until(std::move(ends));
}

void Lease::send(std::size_t index, RequestKind kind, Attempt attempt) {
  ServerState& server = servers_[index];
  // If a slow server executes our acquire late, the release that follows it must notify the next
  // waiter, because we may have exited by then.
  const bool follows_acquire = server.pending && sets_key(server.pending->kind);
  const bool may_have_waiters = server.in_queue || servers_.size() == 1;
  const bool releases = kind == RequestKind::release;
  const bool ends = releases && attempt == attempt_;
  const Duration life = releases ? Duration() : min_key_life();
  Request request{.id = RequestId(next_request_++),
                  .kind = kind,
                  .attempt = attempt,
                  .fence = fence_,
                  .ticket = kind == RequestKind::queue ? ticket_ : 0,
                  .hand_over = releases && (handing_over_ || (follows_acquire && may_have_waiters)),
                  .keep = ends ? kept_for() : life,
                  .end = ends ? end_ : std::nullopt};
  if (kind == RequestKind::acquire) request.checks_pause = state_ == State::acquiring;
  if (kind == RequestKind::queue) request.checks_pause = server.report.holder.is_pause;
  if (config_.once) add_occurrence(request, server);
  std::optional<PendingRequest>& pending = releases ? server.pending_release : server.pending;
  RR_ASSERT(!pending);  // invariant (2)
  pending = {.id = request.id,
             .kind = kind,
             .attempt = attempt,
             .fence = fence_,
             .sent = now_,
             .written_at = server.up ? now_ : TimePoint::never(),
             .hand_over = request.hand_over};
  if (request.start) pending->records = request.start->state;
  if (server.up) record_written(server, *pending);
  if (kind == RequestKind::queue) server.in_queue = server.queue_requested = true;
  if (!releases && server.report.awaiting_since.is_never()) server.report.awaiting_since = now_;
  effects_.emplace_back(Send{ServerIndex(index), std::move(request)});
}

Duration Lease::kept_for() const {
  if (keep_until_.is_never()) return Duration::infinite();
  return std::max(keep_until_ - now_, Duration());
}

/// The remainder of min_hold. With several servers it applies only after the grant, because a key
/// orphaned by a failed attempt would block other hosts for that long.
Duration Lease::min_key_life() const {
  if (state_ == State::held) return std::max(hold_until_, now_) - now_;
  return servers_.size() == 1 ? config_.min_hold : Duration();
}

void Lease::record_reply(ServerState& server, const PendingRequest& request,
                         const Outcome& outcome) const {
  ServerReport& report = server.report;
  report.reply_code = outcome.reply_code;
  report.holder = outcome.holder;
  report.slot = slot_of(request.attempt, config_.slots);
  report.transient = outcome.transient;
  report.reason = outcome.reason;
  report.uptime_hidden = report.uptime_hidden || outcome.uptime_hidden;
  report.overdue = false;
  report.received_at = now_;
  switch (outcome.reply_code) {
    case ReplyCode::granted:
    case ReplyCode::held:
    case ReplyCode::foreign:
    case ReplyCode::gone:
    case ReplyCode::below_min_uptime:
    case ReplyCode::finished:
      report.awaiting_since = TimePoint::never();
      break;
    case ReplyCode::invalid_record:
    case ReplyCode::failed:
    case ReplyCode::refused:
    case ReplyCode::misconfigured:
    case ReplyCode::is_sentinel:
    case ReplyCode::unknown:
      break;
  }
}

std::optional<std::size_t> Lease::find_duplicate(std::size_t index) const {
  const std::string& id = servers_[index].id;
  for (std::size_t i = 0; i < servers_.size() && !id.empty(); ++i) {
    if (i != index && servers_[i].id == id) return i;
  }
  return std::nullopt;
}

Duration Lease::error_backoff() const {
  const Duration ttl = config_.timing.ttl;
  return random_between(random_, std::min(Duration::milliseconds(100), ttl / 50),
                        std::min(Duration::milliseconds(500), ttl / 10));
}

TimePoint Lease::wakeup() const {
  switch (state_) {
    case State::acquiring:
      return acquiring_wakeup();
    case State::backing_off:
    case State::suspended:
    case State::rolling_back:
    case State::releasing:
      return release_wakeup();
    case State::held:
      return held_wakeup();
    case State::idle:
    case State::lost:
    case State::ended:
      return TimePoint::never();
  }
  RR_UNREACHABLE();
}

}  // namespace redlock::core
