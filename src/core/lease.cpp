// The lease's inputs, and what all its phases share.
#include "core/lease.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace redlock::core {

bool Lease::sets_key(RequestKind kind) {
  return kind == RequestKind::acquire || kind == RequestKind::heal;
}

Lease::Lease(const LeaseConfig& config, const Random& random)
    : config_(config), random_(random), nodes_(config.nodes), backoff_(config.timing.ttl) {
  RR_ASSERT(config.nodes > 0 && config.slots > 0);
  RR_ASSERT(check(config.timing) == TimingFault::none);
}

LeaseEffects Lease::step(TimePoint now, const LeaseInput& input) {
  RR_ASSERT(now >= now_);
  now_ = now;
  effects_.clear();
  // An expired lease is lost before the input is looked at, so that no late answer revives it.
  if (state_ == State::held) judge_lease(valid_until());
  if (state_ != State::ended) {
    std::visit([this](const auto& what) { on(what); }, input);
  }
  return std::exchange(effects_, {});
}

void Lease::on(const Begin&) {
  RR_ASSERT(state_ == State::idle);
  start_budget();
  begin_attempt();
}

void Lease::on(const NodeLink& link) {
  NodeState& node = nodes_.at(link.node.get());
  node.up = link.up;
  node.doubtful = link.doubtful;
  if (!link.up) {
    forget_line(node);
    // A request that does not fail with the connection leaves by the next one.
    if (node.question) node.question->on_wire = TimePoint::never();
    // The server may have restarted and lost the key: the sooner we know, the sooner it is healed.
    const bool idle = node.holds && !node.question && node.ask_again_at.is_never();
    if (state_ == State::held && idle) ask_again_later(node);
    return;
  }
  // What was queued while connecting leaves now.
  for (std::optional<Flight>* flight : {&node.question, &node.giving_back}) {
    if (!flight->has_value() || !(*flight)->on_wire.is_never()) continue;
    (*flight)->on_wire = now_;
    node.report.silent = false;
    note_on_wire(node, **flight);
  }
}

/// From here on the server may execute it, whatever becomes of the answer.
void Lease::note_on_wire(NodeState& node, const Flight& flight) {
  if (!sets_key(flight.kind)) return;
  node.may_carry = true;
  node.carried = flight.attempt;
}

void Lease::on(const NodeAnswer& answer) {
  const std::size_t index = answer.node.get();
  NodeState& node = nodes_.at(index);
  if (node.giving_back && node.giving_back->id == answer.request) {
    const Flight flight = *std::exchange(node.giving_back, std::nullopt);
    note_release_answer(node, flight, answer.outcome);
  } else {
    RR_ASSERT(node.question && node.question->id == answer.request);
    const Flight flight = *std::exchange(node.question, std::nullopt);
    switch (flight.kind) {
      case RequestKind::acquire:
      case RequestKind::heal:
        note_acquire_answer(index, flight, answer.outcome);
        break;
      case RequestKind::renew:
        note_renew_answer(node, flight, answer.outcome);
        break;
      case RequestKind::queue:
        note_queue_answer(node, answer.outcome);
        break;
      case RequestKind::release:
        RR_ASSERT(false);
        break;
    }
  }
  switch (state_) {
    case State::acquiring:
      ask_acquire(index);
      judge_attempt();
      break;
    case State::clearing:
      if (nothing_to_wait_for()) finish_clearing();
      break;
    case State::releasing:
      if (nothing_to_wait_for()) finish_releasing();
      break;
    case State::held:
      keep_up();
      break;
    case State::pausing:
      // The server still owed this answer when the pause began: it may have no place for us yet.
      ask_to_queue(index);
      break;
    case State::idle:
    case State::aside:
    case State::lost:
    case State::ended:
      break;
  }
}

void Lease::on(const GiveBack& give_back) {
  if (state_ == State::releasing) return;
  const bool stays = give_back.keep_until.is_never();
  if (state_ == State::held || stays) keep_until_ = give_back.keep_until;
  // The key may have outlasted a lease that could not be renewed.
  const bool expired = state_ == State::lost && std::ranges::none_of(nodes_, &NodeState::denies);
  if (expired && !stays) keep_until_ = std::min(give_back.keep_until, hold_until_);
  end_ = give_back.end;
  if (end_) end_->lost_lock = state_ == State::lost && end_->verdict.ending != Ending::lost;
  state_ = State::releasing;
  handing_over_ = true;
  // After a long job the release may wait a little longer for servers that are late.
  const Duration worked = (now_ - attempt_began_) / 10;
  begin_giving_back(now_ + give_back.limit, std::min(worked, patience_most()));
  if (nothing_to_wait_for()) finish_releasing();
}

void Lease::on(const TryAgain&) {
  if (state_ == State::aside) {
    // The wait may have run out while this process was stopped.
    if (config_.wait == Duration()) start_budget();
    if (give_up_at_ <= now_) return finish_clearing();
    return begin_attempt();
  }
  RR_ASSERT(state_ == State::held || state_ == State::lost);
  fail_attempt(Refusal::unavailable, Retry::until_timeout);
}

void Lease::on(const Abandon&) {
  finish_releasing();
}

/// Requests under way count as sent that much earlier. A lease that is held is not shortened, since
/// somebody may only have set the clock: the servers know better, and are asked at once.
void Lease::on(const TimeSlipped& slip) {
  for (NodeState& node : nodes_) {
    if (node.question) node.question->sent = node.question->sent - slip.missed;
    if (state_ == State::acquiring) node.lease_end = node.lease_end - slip.missed;
  }
  if (state_ != State::held) return;
  next_round_at_ = now_;
  keep_up();
}

void Lease::on(const RenewNow&) {
  if (state_ != State::held) return;
  next_round_at_ = std::min(next_round_at_, std::max(now_, round_began_ + least_between_rounds()));
  keep_up();
}

void Lease::on(const StandBack& stand_back) {
  switch (state_) {
    case State::acquiring:
    case State::clearing:
    case State::pausing:
      standing_back_ = true;
      handing_over_ = true;
      state_ = State::clearing;
      begin_giving_back(now_ + stand_back.limit, Duration());
      if (nothing_to_wait_for()) finish_clearing();
      break;
    case State::idle:
    case State::aside:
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
      mark_silent();
      if (give_up_at_ <= now_) {
        // An attempt that is cut short does not change the verdict of the one before.
        fail_attempt(last_refusal_, Retry::never);
      } else {
        judge_attempt();
      }
      break;
    case State::pausing:
      if (phase_end_ <= now_) {
        if (give_up_at_ <= now_) return finish_clearing();
        begin_attempt();
      } else {
        give_back_due();
      }
      break;
    case State::clearing:
      give_back_due();
      if (phase_end_ <= now_ || nothing_to_wait_for()) finish_clearing();
      break;
    case State::releasing:
      give_back_due();
      if (phase_end_ <= now_ || nothing_to_wait_for()) finish_releasing();
      break;
    case State::held:
      keep_up();
      break;
    case State::aside:
      give_back_due();
      break;
    case State::idle:
    case State::lost:
    case State::ended:
      break;
  }
}

TimePoint Lease::valid_until() const {
  std::vector<TimePoint> ends;
  ends.reserve(nodes_.size());
  for (const NodeState& node : nodes_) ends.push_back(node.lease_end);
  return core::valid_until(std::move(ends));
}

void Lease::send(std::size_t index, RequestKind kind, Attempt attempt) {
  NodeState& node = nodes_[index];
  // If a silent server executes our acquire late, the release behind it has to call the next
  // waiter: we may be gone by then.
  const bool behind = node.question && sets_key(node.question->kind);
  const bool matters = node.in_line || nodes_.size() == 1;
  const Flight flight{
      .id = RequestId(next_request_++),
      .kind = kind,
      .attempt = attempt,
      .fence = fence_,
      .sent = now_,
      .on_wire = node.up ? now_ : TimePoint::never(),
      .hand_over = kind == RequestKind::release && (handing_over_ || (behind && matters))};
  std::optional<Flight>& place = kind == RequestKind::release ? node.giving_back : node.question;
  RR_ASSERT(!place);  // keeps (2)
  place = flight;
  if (node.up) note_on_wire(node, flight);
  if (kind == RequestKind::queue) node.in_line = node.queued = true;
  const bool wants_answer = kind != RequestKind::release && node.report.wanting_since.is_never();
  if (wants_answer) node.report.wanting_since = now_;
  const bool ends = kind == RequestKind::release && attempt == attempt_;
  const Duration life = kind == RequestKind::release ? Duration() : min_key_life();
  effects_.emplace_back(Send{NodeIndex(index),
                             {.id = flight.id,
                              .kind = kind,
                              .attempt = attempt,
                              .fence = fence_,
                              .place = kind == RequestKind::queue ? place_ : 0,
                              .hand_over = flight.hand_over,
                              .keep = ends ? kept_for() : life,
                              .end = ends ? end_ : std::nullopt}});
}

/// How long the key of a lease that ends stays taken from now on.
Duration Lease::kept_for() const {
  if (keep_until_.is_never()) return Duration::infinite();
  return std::max(keep_until_ - now_, Duration());
}

/// What is left of min_hold. With several servers it is applied only after the grant, because a key
/// that a lost vote leaves behind would block other hosts for that long.
Duration Lease::min_key_life() const {
  if (state_ == State::held) return std::max(hold_until_, now_) - now_;
  return nodes_.size() == 1 ? config_.min_hold : Duration();
}

void Lease::note_said(NodeState& node, const Outcome& outcome) const {
  NodeReport& report = node.report;
  report.answer = outcome.answer;
  report.remaining = outcome.remaining;
  report.holder = outcome.holder;
  report.holder_id = outcome.holder_id;
  report.slots = outcome.slots;
  report.calls_next = outcome.calls_next;
  report.runs = outcome.runs;
  report.finished = outcome.finished;
  report.transient = outcome.transient;
  report.reason = outcome.reason;
  report.uptime_hidden = report.uptime_hidden || outcome.uptime_hidden;
  report.silent = false;
  report.said = now_;
  switch (outcome.answer) {
    case Answer::granted:
    case Answer::held:
    case Answer::foreign:
    case Answer::gone:
    case Answer::young:
      report.wanting_since = TimePoint::never();
      break;
    case Answer::failed:
    case Answer::refused:
    case Answer::misconfigured:
    case Answer::misplaced:
    case Answer::unknown:
      break;
  }
}

std::optional<std::size_t> Lease::twin_of(std::size_t index) const {
  const std::string& server = nodes_[index].server;
  for (std::size_t i = 0; i < nodes_.size() && !server.empty(); ++i) {
    if (i != index && nodes_[i].server == server) return i;
  }
  return std::nullopt;
}

/// The pause after an error or silence: short, but out of step with rivals, and long enough that a
/// short outage does not cause a busy loop.
Duration Lease::retry_pause() const {
  const Duration ttl = config_.timing.ttl;
  return random_between(random_, std::min(Duration::milliseconds(100), ttl / 50),
                        std::min(Duration::milliseconds(500), ttl / 10));
}

TimePoint Lease::wakeup() const {
  switch (state_) {
    case State::acquiring:
      return acquiring_wakeup();
    case State::pausing:
    case State::aside:
    case State::clearing:
    case State::releasing:
      return giving_back_wakeup();
    case State::held:
      return held_wakeup();
    case State::idle:
    case State::lost:
    case State::ended:
      return TimePoint::never();
  }
  RR_ASSERT(false);
  return TimePoint::never();
}

}  // namespace redlock::core
