#include "core/lease.h"

#include <utility>

namespace redlock::core {
namespace {

/// Time allowed for the last rollback, and for leaving the wait queues, after --wait has expired.
constexpr Duration kFinalRollbackTimeout = Duration::milliseconds(60);

/// Whether no later attempt can have another result.
bool is_final(Refusal why) {
  return why == Refusal::already_done || why == Refusal::exhausted || why == Refusal::late ||
         why == Refusal::denied || why == Refusal::misconfigured;
}

}  // namespace

Lease::Lease(const LeaseConfig& config, const Random& random)
    : context_(config, random),
      attempt_(TimePoint::past(), config.servers),
      retry_(config),
      occurrence_(config.servers) {
  RR_ASSERT(config.servers > 0 && config.slots > 0);
  RR_ASSERT(!config.once || (config.slots == 1 && !config.id.empty()));
  RR_ASSERT(config.once || config.late_at.is_never());
  RR_ASSERT(check(config.timing) == TimingError::none);
}

LeaseEffects Lease::step(TimePoint now, const LeaseInput& input) {
  RR_ASSERT(now >= context_.now);
  context_.now = now;
  // Check for expiry before handling the input, so that a late reply cannot revive the lease.
  if (state_ == State::held) check_validity(valid_until());
  if (state_ != State::ended) std::visit([this](const auto& event) { on(event); }, input);
  return std::exchange(context_.effects, {});
}

// ---- Acquiring

void Lease::on(const Begin&) {
  RR_ASSERT(state_ == State::idle);
  retry_.start(context_);
  begin_attempt();
}

/// Chooses a slot and a new token, and sends the acquires.
void Lease::begin_attempt() {
  state_ = State::acquiring;
  retry_.count_attempt(now() - attempt_.tally.began());
  context_.attempt = next_attempt(context_.attempt, choose_slot(), config().slots);
  attempt_ = CurrentAttempt(now(), config().servers);
  for (std::size_t i = 0; i < config().servers; ++i) {
    context_.servers[i].report.overdue = false;
    send_acquire(i);
  }
  Vote::mark_overdue(vote_inputs());
  evaluate_vote();
}

/// The slot for the next attempt, counted from 0.
std::uint32_t Lease::choose_slot() const {
  if (config().slots == 1) return 0;
  if (attempt_.wait && attempt_.wait->notified_slot())
    return *attempt_.wait->notified_slot() % config().slots;
  return attempt_.tally.best_slot(context_);
}

/// Whether the server may still have our key for another slot than that of this attempt.
bool Lease::has_other_slot(std::size_t server) const {
  const ServerState& state = context_.servers[server];
  return state.may_have_key &&
         slot_of(state.key_attempt, config().slots) != slot_of(context_.attempt, config().slots);
}

/// Sends the server its acquire, once it is idle and has released any other slot.
void Lease::send_acquire(std::size_t server) {
  if (!context_.servers[server].is_idle() || attempt_.tally.has_replied(server)) return;
  if (has_other_slot(server)) return attempt_.release.send(context_, occurrence_, server);
  Vote::send_acquire(vote_inputs(), server);
}

void Lease::on_acquire_reply(const CompletedRequest& reply) {
  const bool is_current = reply.request.attempt == context_.attempt;
  if (reply.outcome.starts && !is_granted_or_ending()) {
    occurrence_.read_record(context_, reply.server, *reply.outcome.starts);
    if (is_current) attempt_.tally.add_starts(reply.server, *reply.outcome.starts);
    // The server may have a queue entry or a reservation from before a reconnect. If this record
    // ends the wait without the lock, the rollback has to pass that on to the next waiter.
    if (ticket_ > 0) context_.servers[reply.server].in_queue = true;
  }
  if (!is_current) return;
  context_.record_reply(reply);
  attempt_.tally.mark_replied(reply.server);
  if (state_ == State::held) attempt_.renewal.on_restore_reply(context_, attempt_.keys, reply);
  if (state_ != State::acquiring) return;
  attempt_.tally.add_vote(context_, reply);
  attempt_.keys.on_acquire_reply(context_, reply);
  if (reply.code() == ReplyCode::held)
    evidence_.observe(context_, attempt_.tally, context_.servers[reply.server].report);
}

/// Grants the lease or fails the attempt, once the vote is decided.
void Lease::evaluate_vote() {
  const VoteResult result = attempt_.vote.evaluate(vote_inputs());
  if (const auto* failure = std::get_if<FailedAttempt>(&result)) return fail_attempt(*failure);
  if (!std::holds_alternative<VoteWon>(result)) return;
  state_ = State::held;
  const HeldKeys& keys = attempt_.keys;
  attempt_.renewal.start(context_, keys, attempt_.tally);
  context_.effects.emplace_back(Granted{context_.attempt, keys.valid_until(), keys.fence()});
}

// ---- Rolling back

/// Plans the retry, and begins to release the keys of the attempt.
void Lease::fail_attempt(const FailedAttempt& failure) {
  const Refusal why = failure.why;
  retry_.on_failure(context_, failure, attempt_.tally, attempt_.keys, evidence_.was_held());
  occurrence_.set_exhausted(why == Refusal::exhausted);
  // Notify the next waiter if we had a quorum or are giving up, but not after a mere minority.
  const bool gives_up = retry_.give_up_at() <= now() || why == Refusal::already_done ||
                        why == Refusal::exhausted || why == Refusal::late;
  const TimePoint last = std::max(retry_.give_up_at(), now()) + kFinalRollbackTimeout;
  begin_rollback(std::min(now() + config().timing.node_timeout, last),
                 attempt_.keys.count() >= context_.quorum() || gives_up);
}

void Lease::begin_rollback(TimePoint deadline, bool hands_over) {
  state_ = State::rolling_back;
  attempt_.release.set_hand_over(hands_over);
  attempt_.release.begin(context_, occurrence_, deadline, Duration());
  if (is_release_settled()) finish_rollback();
}

/// Decides what follows a failed attempt: the next one, a backoff, a suspension, or giving up.
void Lease::finish_rollback() {
  const Tally& tally = attempt_.tally;
  // Replies may arrive after the attempt has failed, for example if this process was stopped.
  evidence_.confirm(context_, tally);
  if (std::exchange(is_suspending_, false)) {
    state_ = State::suspended;
    context_.effects.emplace_back(Suspended{});
    return;
  }
  if (result()) retry_.on_already_done();
  // If another slot was just reported free, try it now: that yields the lock or the error to
  // report. Not after a split vote, because all contenders would move to that slot together.
  const bool tries_free_slot =
      config().slots > 1 && tally.free_slot_count(context_, choose_slot()) >= context_.quorum() &&
      !retry_.is_throttled() && !retry_.breaks_tie(context_, evidence_.was_held());
  if (is_final(retry_.refusal())) return give_up(retry_.refusal());

  const bool awaits_start =
      evidence_.awaits_start(context_, tally, other_starts(), retry_.is_after_outage(now()));
  const bool is_held = tally.is_held(context_) && !awaits_start;
  // A late run cannot start COMMAND, so it waits only for the result of its own occurrence.
  const bool waits_in_vain = is_held && tally.began_late(context_) && !is_held_for_occurrence();
  const bool tries_again = (retry_.waits() && !waits_in_vain) || (retry_.may_retry() && !is_held);
  if (tries_again && now() < retry_.give_up_at())
    return tries_free_slot || retry_.skips_backoff() ? begin_attempt() : begin_backoff();

  // The time is up. A run that still has no result continues until the outage limit.
  const Refusal why = evidence_.conclude(context_, tally, retry_.refusal(), retry_.give_up_at());
  const bool has_result = (why == Refusal::held || why == Refusal::contended) && !awaits_start;
  const bool may_continue = retry_.waits() || retry_.may_retry();
  if (has_result || !may_continue || !retry_.is_within_outage_limit(now())) return give_up(why);
  retry_.stop_waiting();
  begin_attempt();
}

/// Emits GaveUp. A waiter first leaves the wait queues, with another rollback that ends here again.
void Lease::give_up(Refusal why) {
  const bool in_queue = std::ranges::any_of(context_.servers, &ServerState::in_queue);
  if (in_queue && !attempt_.release.hands_over()) {
    const TimePoint deadline = std::min(now(), retry_.give_up_at()) + kFinalRollbackTimeout;
    return begin_rollback(std::max(now(), deadline), true);
  }
  state_ = State::ended;
  // The report of a dropped occurrence names the holder.
  if (why == Refusal::held || why == Refusal::contended) evidence_.prefer_confirmed();
  const std::optional<ServerReport>& holder = evidence_.latest();
  context_.effects.emplace_back(GaveUp{.why = why,
                                       .seen_held = holder && holder->may_be_held(now()),
                                       .paused = holder && holder->holder.is_pause,
                                       .late = is_late()});
}

void Lease::on(const Suspend& suspend) {
  if (!is_contending()) return;
  is_suspending_ = true;
  begin_rollback(now() + suspend.limit, true);
}

void Lease::on(const TryAgain&) {
  if (state_ != State::suspended) {
    RR_ASSERT(state_ == State::held || state_ == State::lost);
    return fail_attempt({Refusal::unavailable, Retry::until_timeout, /*was_granted=*/true});
  }
  // The time for which this process was stopped counts towards --wait, but not towards the timeout
  // of a run without it.
  if (!retry_.waits()) {
    retry_.start(context_);
    evidence_.restart();
  }
  if (retry_.give_up_at() <= now()) return finish_rollback();
  begin_attempt();
}

// ---- Backing off

void Lease::begin_backoff() {
  state_ = State::backing_off;
  attempt_.release.set_hand_over(false);
  const Duration poll_interval =
      retry_.next_backoff(context_, attempt_.tally, attempt_.keys, evidence_.was_held());
  attempt_.wait.emplace(context_, poll_interval, retry_.is_throttled());
  for (std::size_t i = 0; i < config().servers; ++i) join_queue(i);
  attempt_.wait->plan(context_, attempt_.tally, retry_);
}

void Lease::join_queue(std::size_t server) {
  if (config().use_queue && retry_.waits())
    attempt_.wait->join(context_, attempt_.tally, server, ticket_);
}

void Lease::on_queue_reply(const CompletedRequest& reply) {
  const ServerReport& report = context_.servers[reply.server].report;
  const bool is_held = reply.code() == ReplyCode::held;
  const bool has_new_holder = is_held && reply.outcome.holder.token != report.holder.token;
  context_.record_reply(reply);
  if (!is_held && reply.code() != ReplyCode::gone) return;
  ticket_ = std::max(ticket_, reply.outcome.queue_entry.ticket);
  // Keep a holder that works on our occurrence. Only the next attempt can tell if a new one does.
  if (is_held && !is_held_for_occurrence()) evidence_.observe(context_, attempt_.tally, report);
  if (state_ != State::backing_off) return;
  attempt_.wait->set_entry(reply.server, reply.outcome.queue_entry);
  // The previous holder may have completed the occurrence before we subscribed, so read it again.
  if (config().once && has_new_holder && retry_.refusal() == Refusal::held)
    attempt_.wait->expedite(now());
  attempt_.wait->plan(context_, attempt_.tally, retry_);
}

void Lease::on(const Notified& notification) {
  // A notification that arrives during an attempt is superseded by the attempt's replies.
  if (state_ != State::backing_off) return;
  attempt_.wait->on_notified(context_, notification, retry_.vote_duration());
  attempt_.wait->plan(context_, attempt_.tally, retry_);
}

// ---- Holding

void Lease::on_renew_reply(const CompletedRequest& reply) {
  if (reply.request.attempt != context_.attempt) return;
  context_.record_reply(reply);
  attempt_.renewal.on_renew_reply(context_, attempt_.keys, reply);
}

/// Emits Lost if the lease has ended. `before` is valid_until() before the current input.
void Lease::check_validity(TimePoint before) {
  const std::optional<Loss> loss = attempt_.renewal.check_validity(context_, attempt_.keys, before);
  if (!loss) return;
  state_ = State::lost;
  context_.effects.emplace_back(Lost{*loss});
}

void Lease::on(const RenewNow&) {
  if (state_ != State::held) return;
  attempt_.renewal.renew_soon(context_);
  attempt_.renewal.send_due(context_, attempt_.keys);
}

/// Backdates the pending requests. A held lease is not shortened, because the clock may only have
/// been set; an immediate renewal checks it against the servers instead.
void Lease::on(const ClockJumped& jump) {
  context_.late_at = context_.late_at - jump.missed;
  for (ServerState& server : context_.servers) {
    if (server.pending) server.pending->sent = server.pending->sent - jump.missed;
  }
  if (state_ == State::acquiring) attempt_.keys.backdate(jump.missed);
  if (state_ != State::held) return;
  attempt_.renewal.renew_now(now());
  attempt_.renewal.send_due(context_, attempt_.keys);
}

// ---- Releasing

void Lease::on(const Release& release) {
  if (state_ == State::releasing) return;
  TimePoint keep_until = TimePoint::past();
  if (state_ == State::held || release.keep_until.is_never()) {
    keep_until = release.keep_until;
  } else if (state_ == State::lost && !attempt_.keys.is_any_lost()) {
    // The lease has expired, but keys that were set for --min-hold may still exist. Keep them.
    keep_until = std::min(release.keep_until, attempt_.renewal.hold_until());
  }
  std::optional<RunEnd> end = release.end;
  if (end) {
    end->lost_lock = state_ == State::lost && end->verdict.ending != Ending::lost;
    occurrence_.finish_start(context_, attempt_.tally, end->verdict);
  }
  state_ = State::releasing;
  attempt_.release.end_run(end, keep_until);
  // After a long run, the release can afford to wait slightly longer for slow servers.
  const Duration run_time = now() - attempt_.tally.began();
  attempt_.release.begin(context_, occurrence_, now() + release.limit,
                         std::min(run_time / 10, config().timing.max_linger()));
  if (is_release_settled()) finish_releasing();
}

void Lease::on_release_reply(const CompletedRequest& reply) {
  if (attempt_.release.on_reply(context_, attempt_.keys, occurrence_, reply, waits_for_servers()))
    found_key_missing_ = true;
  // A server that cannot release our other slot gets no acquire, so this error is its vote.
  if (state_ == State::acquiring && !is_release_executed(reply.code()) &&
      has_other_slot(reply.server))
    attempt_.tally.mark_replied(reply.server);
  if (state_ != State::rolling_back || reply.outcome.holder.token.empty()) return;
  // The reply names the current holder, which is newer information than the last poll.
  ServerReport& report = context_.servers[reply.server].report;
  report.received_at = now();
  report.holder.remaining = reply.outcome.holder.remaining;
  // It has no starts, however, so a new holder would appear to be blocking our occurrence.
  if (!config().once) evidence_.observe(context_, attempt_.tally, context_.report_of(reply));
}

void Lease::on(const Abandon&) {
  finish_releasing();
}

/// Ends the lease, and emits Released.
void Lease::finish_releasing() {
  state_ = State::ended;
  const HeldKeys& keys = attempt_.keys;
  const std::size_t free =
      context_.count([this](std::size_t i) { return !context_.servers[i].may_have_key; });
  Released released{.everywhere = free == config().servers,
                    .free = free >= context_.quorum(),
                    .found_key_missing = found_key_missing_,
                    .recorded = attempt_.release.is_result_recorded(context_, occurrence_)};
  const bool had_quorum = keys.fence() != FencingToken();
  if (found_key_missing_ && had_quorum && keys.count() < context_.quorum())
    released.loss = keys.cause_of_loss();
  context_.effects.emplace_back(released);
}

// ---- Inputs that concern all states

void Lease::on(const ServerLink& link) {
  context_.set_link(link);
  if (link.up) return;
  const std::size_t server = link.server.get();
  if (state_ == State::held) attempt_.renewal.on_disconnect(context_, attempt_.keys, server);
  if (state_ == State::backing_off && attempt_.wait->drop_entry(context_, server))
    attempt_.wait->plan(context_, attempt_.tally, retry_);
}

void Lease::on(const ServerReply& server_reply) {
  const TimePoint valid_before = valid_until();
  const CompletedRequest reply = context_.complete(server_reply);
  if (reply.request.sets_key()) on_acquire_reply(reply);
  if (reply.request.kind == RequestKind::renew) on_renew_reply(reply);
  if (reply.request.kind == RequestKind::queue) on_queue_reply(reply);
  if (reply.request.kind == RequestKind::release) on_release_reply(reply);
  if (state_ == State::held) check_validity(valid_before);

  if (state_ == State::acquiring) {
    send_acquire(reply.server);
    evaluate_vote();
  } else if (state_ == State::rolling_back) {
    if (is_release_settled()) finish_rollback();
  } else if (state_ == State::backing_off) {
    if (result()) return fail_attempt({Refusal::already_done, Retry::never});
    // This request may have been pending when the backoff began, so that we are not queued yet.
    join_queue(reply.server);
  } else if (state_ == State::held) {
    attempt_.renewal.send_due(context_, attempt_.keys);
  } else if (state_ == State::releasing) {
    if (is_release_settled()) finish_releasing();
  }
}

void Lease::on(const Tick&) {
  KeyRelease& release = attempt_.release;
  if (state_ == State::acquiring) {
    Vote::mark_overdue(vote_inputs());
    if (now() < attempt_.vote.deadline(context_, attempt_.keys, retry_.give_up_at()))
      return evaluate_vote();
    // An aborted attempt keeps the result of the previous one; HolderEvidence checks its age.
    fail_attempt({retry_.refusal(), Retry::never});
  } else if (state_ == State::backing_off && attempt_.wait->end() <= now()) {
    if (retry_.give_up_at() <= now()) return finish_rollback();
    if (retry_.has_seen_outage()) release.repeat_failed(context_, occurrence_);
    begin_attempt();
  } else if (state_ == State::backing_off || state_ == State::suspended) {
    release.send_due(context_, occurrence_);
  } else if (state_ == State::rolling_back || state_ == State::releasing) {
    release.send_due(context_, occurrence_);
    if (now() < release.deadline() && !is_release_settled()) return;
    return state_ == State::releasing ? finish_releasing() : finish_rollback();
  } else if (state_ == State::held) {
    attempt_.renewal.send_due(context_, attempt_.keys);
  }
}

TimePoint Lease::wakeup() const {
  switch (state_) {
    case State::acquiring:
      return std::min(attempt_.vote.wakeup(context_, attempt_.tally),
                      attempt_.vote.deadline(context_, attempt_.keys, retry_.give_up_at()));
    case State::backing_off:
      return std::min(attempt_.release.wakeup(context_, occurrence_), attempt_.wait->end());
    case State::suspended:
      return attempt_.release.wakeup(context_, occurrence_);
    case State::rolling_back:
    case State::releasing:
      return std::min(attempt_.release.wakeup(context_, occurrence_), attempt_.release.deadline());
    case State::held:
      return attempt_.renewal.wakeup(context_, attempt_.keys);
    case State::idle:
    case State::lost:
    case State::ended:
      return TimePoint::never();
  }
  RR_UNREACHABLE();
}

Duration Lease::connect_limit() const {
  const Timing& timing = config().timing;
  return is_granted_or_ending() ? timing.connect_limit() : timing.initial_connect_limit();
}

bool Lease::needs_record(ServerIndex server) const {
  return occurrence_.needs_record(context_, server.get());
}

bool Lease::is_contending() const {
  return state_ == State::acquiring || state_ == State::rolling_back ||
         state_ == State::backing_off;
}

bool Lease::is_granted_or_ending() const {
  return state_ == State::held || state_ == State::lost || state_ == State::releasing;
}

bool Lease::is_release_settled() const {
  return attempt_.release.is_settled(context_, attempt_.keys, occurrence_);
}

Vote::Inputs Lease::vote_inputs() {
  return {context_, attempt_.keys, occurrence_, attempt_.tally, retry_};
}

}  // namespace redlock::core
