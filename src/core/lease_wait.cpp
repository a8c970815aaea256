// Between two attempts. A waiter stands in the waiting line of each server that somebody else
// holds, and sleeps until it is called. Nothing relies on the call: the waiter also tries again
// when the lease in its way expires, and from time to time.
#include <algorithm>
#include <utility>

#include "core/lease.h"

namespace redlock::core {
namespace {

/// The key of a holder that died is gone this long after its ttl at the latest.
constexpr Duration kAfterExpiry = Duration::milliseconds(1);
/// Rivals that are in no line and wait for the same instant spread over this span.
constexpr Duration kSpread = Duration::milliseconds(20);
/// A wait that has run out leaves this much time for leaving the line.
constexpr Duration kLeaving = Duration::milliseconds(60);
/// The last attempt of a wait begins this long before its end: twice as long as the attempt before
/// took, within these bounds. So nobody gives up on old news.
constexpr Duration kLastAttemptLeast = Duration::milliseconds(20);
constexpr Duration kLastAttemptMost = Duration::milliseconds(500);
/// A waiter that can be called polls after this time, multiplied by its place in the line
/// (kPatientMost at most), so that waiters do not keep the server busy.
constexpr Duration kRestLeast = Duration::seconds(5);
constexpr Duration kRestMost = Duration::seconds(10);
constexpr std::int64_t kPatientMost = 6;
/// How long a called waiter has to come before it is the next one's turn.
constexpr Duration kTurn = Duration::milliseconds(200);
/// The servers do not call at the same moment: after the first call a waiter gives the others as
/// long as its last verdict took, within these bounds.
constexpr Duration kCallsLeast = Duration::milliseconds(2);
constexpr Duration kCallsMost = Duration::milliseconds(50);
/// Limits how many waiters a server says are ahead of us, since it may answer with any number.
constexpr std::int64_t kAheadMost = 1000;
/// After so many hurried attempts in a row a waiter pauses: the lock was called free, and was not.
constexpr int kHurriesMost = 5;

/// When a lease expires, a waiter waits this long for each one ahead of it.
Duration turn_after_expiry(Duration ttl) {
  return std::clamp(ttl / 10, Duration::milliseconds(100), Duration::seconds(1));
}

}  // namespace

void Lease::finish_clearing() {
  // Answers may have come after the verdict, as when this process was stopped until its wait ran
  // out.
  if (is_held()) seen_held_ = true;
  if (standing_back_) return stand_aside();
  const bool final = last_refusal_ == Refusal::denied || last_refusal_ == Refusal::misconfigured;
  const bool waiting = config_.wait > Duration();
  // Another slot was reported free a moment ago. Trying that one decides: the lock may be ours, or
  // its error is the reason. After a split vote, all contenders would move to it in step.
  const bool at_once = (sees_free_slot() && !is_hurried() && !breaks_tie()) || skips_pause_;
  const bool try_again = now_ < give_up_at_ && (waiting || (!seen_held_ && !retry_by_.is_never()));
  if (!final && try_again) return at_once ? begin_attempt() : begin_pause();
  const bool in_line =
      std::any_of(nodes_.begin(), nodes_.end(), [](const NodeState& node) { return node.in_line; });
  if (in_line && !handing_over_) return leave_lines();
  state_ = State::ended;
  const bool held = !final && seen_held_;
  effects_.emplace_back(GaveUp{.why = held ? Refusal::held : last_refusal_,
                               .seen_held = last_held_ && last_held_->may_be_held(now_)});
}

bool Lease::is_hurried() const {
  return hurries_ >= kHurriesMost;
}

void Lease::leave_lines() {
  handing_over_ = true;
  state_ = State::clearing;
  begin_giving_back(std::max(now_, std::min(now_, give_up_at_) + kLeaving), Duration());
  if (nothing_to_wait_for()) finish_clearing();
}

void Lease::stand_aside() {
  standing_back_ = false;
  state_ = State::aside;
  phase_end_ = TimePoint::never();
  effects_.emplace_back(StoodBack{});
}

void Lease::begin_pause() {
  state_ = State::pausing;
  handing_over_ = false;
  paused_at_ = now_;
  pause_ = next_pause();
  unhurried_at_ = is_hurried() ? now_ + retry_pause() : now_;
  rest_ = random_between(random_, kRestLeast, kRestMost);
  jitter_ = random_between(random_, Duration(), kSpread);
  called_for_ = TimePoint::never();
  stand_by_until_ = TimePoint::never();
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    nodes_[i].called = false;
    nodes_[i].queued = false;
    nodes_[i].standing = {};
    ask_to_queue(i);
  }
  plan_next_attempt();
}

/// Asks for a place in line if somebody else holds the server and we have none yet. A server that
/// is free, or did not answer, has no reason to call us.
void Lease::ask_to_queue(std::size_t index) {
  const NodeState& node = nodes_[index];
  const bool held = node.answered && node.report.answer == Answer::held;
  if (!config_.lines || config_.wait == Duration() || !held || node.queued) return;
  if (node.up && !node.question && !node.giving_back) send(index, RequestKind::queue, attempt_);
}

void Lease::note_queue_answer(NodeState& node, const Outcome& outcome) {
  note_said(node, outcome);
  const bool said = outcome.answer == Answer::held || outcome.answer == Answer::gone;
  if (!said) return;
  node.standing = outcome.standing;
  place_ = std::max(place_, outcome.standing.place);
  if (outcome.answer == Answer::held) last_held_ = node.report;
  if (state_ == State::pausing) plan_next_attempt();
}

/// A server does not call waiters whose connection is gone.
void Lease::forget_line(NodeState& node) {
  node.in_line = false;
  if (!std::exchange(node.standing, {}).listening || state_ != State::pausing) return;
  // All who waited there notice the broken connection at once: a random pause spreads them.
  paused_at_ = now_;
  pause_ = std::min(pause_, retry_pause());
  plan_next_attempt();
}

void Lease::on(const Called& call) {
  // A call during an attempt was sent before it, and the attempt's answers are newer.
  if (state_ != State::pausing) return;
  called_slot_ = call.slot;
  NodeState& node = nodes_.at(call.node.get());
  if (call.turns > 0) {
    // By then the waiters that were called before us have had their turns.
    stand_by_until_ = now_ + kTurn * call.turns;
  } else {
    node.called = true;
    const auto calls = static_cast<std::size_t>(std::count_if(
        nodes_.begin(), nodes_.end(), [](const NodeState& one) { return one.called; }));
    const Duration others = std::clamp(verdict_took_, kCallsLeast, kCallsMost);
    called_for_ = std::min(called_for_, calls >= quorum() ? now_ : now_ + others);
  }
  plan_next_attempt();
}

void Lease::plan_next_attempt() {
  std::size_t callers = 0;
  std::size_t owing = 0;
  for (const NodeState& node : nodes_) {
    if (node.standing.listening && node.report.calls_next) ++callers;
    if (node.up && node.question && node.question->kind == RequestKind::queue) ++owing;
  }
  const bool held = last_refusal_ == Refusal::held;
  const bool in_line = held && callers >= quorum();
  const std::int64_t before_us = ahead();
  TimePoint next =
      paused_at_ + (in_line ? rest_ : pause_) * std::min<std::int64_t>(before_us + 1, kPatientMost);
  if (held) {
    const Duration turn = turn_after_expiry(config_.timing.ttl) * before_us;
    next = std::min(next, quorum_free_at() + turn + (in_line ? Duration() : jitter_));
  }
  next = std::min({next, called_for_, stand_by_until_});
  // The servers' answers say whether the lock is free by now, and who is ahead of us.
  const bool too_early = nodes_.size() - owing < quorum();
  if (too_early) next = std::max(next, paused_at_ + config_.timing.node_timeout);
  next = std::max(next, unhurried_at_);
  if (!give_up_at_.is_never()) {
    const Duration took = std::clamp(verdict_took_ * 2, kLastAttemptLeast, kLastAttemptMost);
    const TimePoint last = give_up_at_ - took;
    if (paused_at_ < last) next = std::min(next, last);
  }
  phase_end_ = std::min(next, config_.wait > Duration() ? give_up_at_ : retry_by_);
}

/// How many waiters are ahead of us: a quorum of the servers reports no more than this.
std::int64_t Lease::ahead() const {
  std::vector<std::int64_t> all;
  for (const NodeState& node : nodes_) {
    const std::uint64_t ahead = node.standing.ahead;
    all.push_back(static_cast<std::int64_t>(std::min<std::uint64_t>(ahead, kAheadMost)));
  }
  const auto nth = all.begin() + static_cast<std::ptrdiff_t>(quorum() - 1);
  std::nth_element(all.begin(), nth, all.end());
  return *nth;
}

bool Lease::may_be_next() const {
  const auto listens = [](const NodeState& node) { return node.standing.listening; };
  const bool in_line = std::any_of(nodes_.begin(), nodes_.end(), listens);
  return state_ == State::pausing && in_line && ahead() <= 1;
}

/// When enough of the keys in the way have expired for a quorum to be free.
TimePoint Lease::quorum_free_at() const {
  std::vector<TimePoint> free;
  for (const NodeState& node : nodes_) {
    const NodeReport& report = node.report;
    const bool in_the_way = node.answered && report.answer == Answer::held;
    free.push_back(in_the_way ? report.said + report.remaining + kAfterExpiry : report.said);
  }
  const auto nth = free.begin() + static_cast<std::ptrdiff_t>(quorum() - 1);
  std::nth_element(free.begin(), nth, free.end());
  return std::max(*nth, paused_at_);
}

}  // namespace redlock::core
