// Giving back: after a failed attempt, and at the end.
#include <algorithm>

#include "core/lease.h"

namespace redlock::core {

void Lease::begin_giving_back(TimePoint end, Duration patience) {
  phase_end_ = end;
  patient_until_ = now_ + patience;
  for (NodeState& node : nodes_) {
    node.ask_again_at = now_;
    node.try_failed = false;
  }
  give_back_due();
}

/// Whether the server may hold our key, or has yet to get a request that sets it, or to hear how
/// the run ended, or we have to leave its waiting line.
bool Lease::needs_release(const NodeState& node) const {
  return node.may_carry || (node.question && sets_key(node.question->kind)) ||
         (end_ && node.has_record) || (handing_over_ && node.in_line);
}

void Lease::give_back_due() {
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    const NodeState& node = nodes_[i];
    if (!needs_release(node) || node.hopeless || node.giving_back) continue;
    const bool behind = node.question && sets_key(node.question->kind);
    const Attempt attempt = behind ? node.question->attempt : node.carried;
    if (node.ask_again_at <= now_) send(i, RequestKind::release, attempt);
  }
}

void Lease::note_release_answer(NodeState& node, const Flight& flight, const Outcome& outcome) {
  // Leaving the line is tried once: a waiter that is gone does not hear its call, and is passed
  // over.
  if (flight.hand_over) node.in_line = false;
  // After a late answer the server may have the key of a later attempt.
  const bool of_what_it_carries = flight.attempt == node.carried;
  switch (outcome.answer) {
    case Answer::granted:
      if (of_what_it_carries) node.may_carry = node.has_record = false;
      break;
    case Answer::held:
    case Answer::foreign:
    case Answer::gone:
      if (of_what_it_carries) node.may_carry = node.has_record = false;
      // An earlier try whose answer was lost may have deleted the key: that is no sign of a rival.
      // A key that is to be kept is never deleted.
      if (node.holds &&
          (!node.try_failed || (kept_for() > Duration() && outcome.answer == Answer::gone))) {
        untouched_ = false;
        if (state_ == State::releasing) note_said(node, outcome);
        node.holds = false;
        node.denies = true;
        node.foreign = outcome.answer != Answer::gone;
      }
      note_last_holder(outcome);
      break;
    case Answer::young:
    case Answer::failed:
    case Answer::unknown:
      note_said(node, outcome);
      node.try_failed = true;
      node.ask_again_at = now_ + retry_pause();
      if (state_ == State::acquiring && has_other_slot(node)) node.answered = true;
      break;
    case Answer::refused:
    case Answer::misconfigured:
    case Answer::misplaced:
      note_said(node, outcome);
      node.hopeless = true;
      if (state_ == State::acquiring && has_other_slot(node)) node.answered = true;
      break;
  }
}

/// A waiter that leaves the line learns here who holds the lock: its last look may be old.
void Lease::note_last_holder(const Outcome& outcome) {
  if (state_ != State::clearing || outcome.holder.empty()) return;
  NodeState asked;
  note_said(asked, outcome);
  last_held_ = asked.report;
}

/// Once the lock is free on a quorum, the other servers get this long to answer.
Duration Lease::patience_most() const {
  return std::min(Duration::milliseconds(200), config_.timing.node_timeout);
}

/// Whether the server need not be waited for once the lock is free: its release stands behind an
/// unanswered request and will be executed without us, or no request of ours has ever reached it,
/// or its time is up.
bool Lease::is_laggard(const NodeState& node) const {
  if (!node.giving_back) return node.try_failed;
  if (node.giving_back->sent + patience_most() <= now_) return true;
  return node.giving_back->on_wire.is_never() ? !node.may_carry : node.question.has_value();
}

bool Lease::nothing_to_wait_for() const {
  std::size_t free = 0;
  bool all_laggards = true;
  bool waiting = false;
  for (const NodeState& node : nodes_) {
    // Only a server that has the key can keep the lock taken.
    if (!node.may_carry && (node.holds || kept_for() == Duration())) ++free;
    if (!needs_release(node) || node.hopeless) continue;
    waiting = true;
    all_laggards = all_laggards && is_laggard(node);
  }
  return !waiting || (free >= quorum() && all_laggards && patient_until_ <= now_);
}

void Lease::finish_releasing() {
  state_ = State::ended;
  const auto free = static_cast<std::size_t>(std::count_if(
      nodes_.begin(), nodes_.end(), [](const NodeState& node) { return !node.may_carry; }));
  effects_.emplace_back(Released{.everywhere = free == nodes_.size(),
                                 .free = free >= quorum(),
                                 .untouched = untouched_,
                                 .loss = unnoticed_loss()});
}

/// Why a granted lease was already over when it was released; nullopt if it was not.
std::optional<Loss> Lease::unnoticed_loss() const {
  const auto count = [this](const auto& fact) {
    return static_cast<std::size_t>(std::count_if(nodes_.begin(), nodes_.end(), fact));
  };
  const std::size_t holding = count([](const NodeState& node) { return node.holds; });
  if (untouched_ || fence_ == FencingToken() || holding >= quorum()) return std::nullopt;
  const bool foreign = count([](const NodeState& node) { return node.denies && node.foreign; }) > 0;
  return foreign ? Loss::foreign : Loss::gone;
}

TimePoint Lease::giving_back_wakeup() const {
  TimePoint when = phase_end_;
  if (patient_until_ > now_) when = std::min(when, patient_until_);
  for (const NodeState& node : nodes_) {
    if (!needs_release(node) || node.hopeless) continue;
    if (!node.giving_back) {
      when = std::min(when, node.ask_again_at);
    } else if (!is_laggard(node)) {
      when = std::min(when, node.giving_back->sent + patience_most());
    }
  }
  return when;
}

}  // namespace redlock::core
