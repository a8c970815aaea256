// One attempt, from the question to the verdict: votes, fencing numbers, Granted.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/assert.h"
#include "core/lease.h"

namespace redlock::core {
namespace {

/// A rival that lost releases its servers within moments. They are asked again after this time, so
/// that the lease does not stay on a bare quorum.
constexpr Duration kAfterRivalLeast = Duration::milliseconds(5);
constexpr Duration kAfterRivalMost = Duration::milliseconds(25);
/// When a quorum has granted, the other servers get 1/kStragglerFraction of the time that it took:
/// most answer at once, and mistakes in the list show.
constexpr std::int64_t kStragglerFraction = 8;
constexpr Duration kStragglersLeast = Duration::microseconds(500);
constexpr Duration kStragglersMost = Duration::milliseconds(20);
/// An attempt that begins this soon after the one before is hurried.
constexpr Duration kHurry = Duration::milliseconds(50);
/// A wait that has run out leaves this much time for taking back what the last attempt got.
constexpr Duration kLastClearing = Duration::milliseconds(60);

}  // namespace

void Lease::begin_attempt() {
  state_ = State::acquiring;
  attempt_ = next_attempt(attempt_, choose_slot(), config_.slots);
  called_slot_.reset();
  hurries_ = now_ - attempt_began_ < kHurry ? hurries_ + 1 : 0;
  attempt_began_ = now_;
  stragglers_until_ = TimePoint::never();
  handing_over_ = false;
  fence_ = FencingToken();
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    NodeState& node = nodes_[i];
    node.holds = false;
    node.answered = false;
    node.denies = false;
    node.foreign = false;
    node.hopeless = false;
    node.counter = FencingToken();
    node.raise_asked = FencingToken();
    node.lease_end = TimePoint::past();
    node.confirmed = TimePoint::past();
    node.missing = TimePoint::past();
    node.errors = 0;
    node.report.silent = false;
    ask_acquire(i);
  }
  mark_silent();
  judge_attempt();
}

/// The slot that we were called for, else the one that most servers report free, else a random one,
/// so that simultaneous starts rarely collide.
std::uint32_t Lease::choose_slot() const {
  if (config_.slots == 1) return 0;
  if (called_slot_) return *called_slot_ % config_.slots;
  auto best = static_cast<std::uint32_t>(random_() % config_.slots);
  const std::uint32_t first = best;
  for (std::uint32_t i = 1; i < config_.slots; ++i) {
    const std::uint32_t slot = (first + i) % config_.slots;
    if (free_on(slot) > free_on(best)) best = slot;
  }
  return best;
}

/// How many servers have said in this attempt, or the one before, that nobody has this slot.
std::size_t Lease::free_on(std::uint32_t slot) const {
  return static_cast<std::size_t>(
      std::count_if(nodes_.begin(), nodes_.end(), [slot](const NodeState& node) {
        const bool said = node.answered && slot < node.report.slots.size();
        return said && node.report.slots[slot].empty();
      }));
}

bool Lease::sees_free_slot() const {
  return config_.slots > 1 && free_on(choose_slot()) >= quorum();
}

/// Whether the server may still hold our key for another slot, which has to be released before the
/// next acquire.
bool Lease::has_other_slot(const NodeState& node) const {
  return node.may_carry && slot_of(node.carried, config_.slots) != slot_of(attempt_, config_.slots);
}

void Lease::ask_acquire(std::size_t index) {
  NodeState& node = nodes_[index];
  if (node.question || node.giving_back || node.answered) return;
  if (has_other_slot(node)) return send(index, RequestKind::release, node.carried);
  NodeReport previous = std::exchange(node.report, {});
  node.report.uptime_hidden = previous.uptime_hidden;
  node.report.round_trip = previous.round_trip;
  node.report.latency = previous.latency;
  node.report.previous_reason = std::move(previous.reason);
  node.report.previous_holder = std::move(previous.holder);
  send(index, RequestKind::acquire, attempt_);
}

void Lease::note_acquire_answer(std::size_t index, const Flight& flight, const Outcome& outcome) {
  NodeState& node = nodes_[index];
  const bool denied = outcome.answer == Answer::held || outcome.answer == Answer::young ||
                      outcome.answer == Answer::refused ||
                      outcome.answer == Answer::misconfigured ||
                      outcome.answer == Answer::misplaced;
  if (denied && node.carried == flight.attempt) node.may_carry = false;
  if (outcome.answer != Answer::unknown && !flight.on_wire.is_never()) {
    node.report.round_trip = now_ - flight.on_wire;
    node.report.latency = now_ - flight.sent;
  }
  if (flight.attempt != attempt_) return;
  node.answered = true;
  if (!outcome.server.empty()) node.server = outcome.server;
  // The server does not have our key, and may have forgotten a rival's.
  if (outcome.answer == Answer::young) node.missing = flight.sent;
  note_said(node, outcome);
  if (state_ == State::held) {
    note_heal_answer(index, flight, outcome);
  } else if (state_ == State::acquiring) {
    if (outcome.answer == Answer::held) last_held_ = node.report;
    if (outcome.answer == Answer::granted) take(node, flight, outcome);
  }
}

/// Notes that the server has granted us its key.
void Lease::take(NodeState& node, const Flight& flight, const Outcome& outcome) {
  // A release under way would delete the key that this answer is about.
  RR_ASSERT(!node.giving_back);
  node.holds = true;
  node.has_record = true;
  node.denies = false;
  node.foreign = false;
  node.errors = 0;
  node.lease_end = std::max(node.lease_end, lease_end(flight.sent, config_.timing));
  node.counter = outcome.fence;
  // A key that was asked for before this round began is renewed in it, like all others.
  node.renewed_in = flight.sent >= round_began_ ? round_ : 0;
  node.ask_again_at = TimePoint::never();
}

/// How many servers have granted this attempt.
std::size_t Lease::holding() const {
  return static_cast<std::size_t>(std::ranges::count_if(nodes_, &NodeState::holds));
}

/// An attempt ends as soon as nothing that is still out can change its verdict.
void Lease::judge_attempt() {
  if (list_is_wrong()) {
    fail_attempt(Refusal::misconfigured, Retry::never);
    return;
  }
  std::size_t held = 0;
  std::size_t open = 0;
  for (const NodeState& node : nodes_) {
    if (node.answered && node.report.answer == Answer::held) ++held;
    if (!node.answered && !node.report.silent) ++open;
  }
  if (holding() >= quorum() && outlived_by_rival()) {
    fail_attempt(Refusal::contended, Retry::until_timeout);
    return;
  }
  if (holding() >= quorum()) {
    grant_or_raise();
    return;
  }
  const bool grant_possible = holding() + open >= quorum();
  const bool held_possible = held_by_one() < quorum() && held_by_one() + open >= quorum();
  if (open > 0 && (grant_possible || held_possible)) return;
  // A run that goes on to wait needs a place in each line, so late servers get as much time again.
  if (config_.lines && config_.wait > Duration() && waits_for_stragglers(1)) return;
  Refusal why = refusal_of_votes();
  if (why == Refusal::unavailable && holding() + held >= quorum()) {
    if (is_blocked_by_finished_run() || may_be_held_out_of_reach()) {
      return fail_attempt(Refusal::contended, Retry::briefly);
    }
    why = Refusal::split;
  }
  fail_attempt(why, retry_for(why));
}

/// A mistake that is certain: one server named twice would vote twice, and a Sentinel never votes.
bool Lease::list_is_wrong() {
  bool wrong = false;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    NodeState& node = nodes_[i];
    if (!node.answered) continue;
    const std::optional<std::size_t> twin = twin_of(i);
    if (twin) node.report.twin = NodeIndex(*twin);
    wrong = wrong || twin || node.report.answer == Answer::misplaced;
  }
  return wrong;
}

/// Whether a rival on another host has a longer ttl than ours. A server that has restarted since
/// may have forgotten that lease, although it is old enough to vote by our ttl.
bool Lease::outlived_by_rival() const {
  return std::any_of(nodes_.begin(), nodes_.end(), [this](const NodeState& node) {
    const bool held = node.answered && node.report.answer == Answer::held && node.report.runs;
    return held && !node.report.remaining.is_infinite() &&
           node.report.remaining > config_.timing.ttl;
  });
}

/// How many servers are held by the same other holder.
std::size_t Lease::held_by_one() const {
  std::size_t most = 0;
  for (const NodeState& one : nodes_) {
    if (!one.answered || one.report.answer != Answer::held) continue;
    const auto same = static_cast<std::size_t>(
        std::count_if(nodes_.begin(), nodes_.end(), [&one](const NodeState& node) {
          return node.answered && node.report.answer == Answer::held &&
                 node.report.holder_id == one.report.holder_id;
        }));
    most = std::max(most, same);
  }
  return most;
}

/// Whether a quorum says that the lock is held; of several slots, each has to be.
bool Lease::is_held() const {
  if (held_by_one() < quorum()) return false;
  for (std::uint32_t slot = 0; config_.slots > 1 && slot < config_.slots; ++slot) {
    std::map<std::string, std::size_t> servers;
    std::size_t most = 0;
    for (const NodeState& node : nodes_) {
      const bool said = node.answered && slot < node.report.slots.size();
      if (!said || node.report.slots[slot].empty()) continue;
      most = std::max(most, ++servers[node.report.slots[slot]]);
    }
    if (most < quorum()) return false;
  }
  return true;
}

Refusal Lease::refusal_of_votes() const {
  const auto saying = [this](Answer answer) {
    return static_cast<std::size_t>(std::count_if(
        nodes_.begin(), nodes_.end(),
        [answer](const NodeState& node) { return node.answered && node.report.answer == answer; }));
  };
  const std::size_t blocking = nodes_.size() - quorum() + 1;
  if (held_by_one() >= quorum()) return is_held() ? Refusal::held : Refusal::contended;
  if (saying(Answer::misconfigured) >= blocking) return Refusal::misconfigured;
  if (saying(Answer::refused) >= blocking) return Refusal::denied;
  return Refusal::unavailable;
}

/// Whether all keys in the way were kept after a run. Even one of them proves that the job has run.
bool Lease::is_blocked_by_finished_run() const {
  return std::ranges::all_of(nodes_, [](const NodeState& node) {
    return !node.answered || node.report.answer != Answer::held || node.report.finished;
  });
}

/// Whether a holder may have a quorum that includes servers which this host cannot use. Its token
/// stays the same, whereas that of a contender changes with each attempt.
bool Lease::may_be_held_out_of_reach() const {
  std::size_t unknown = 0;
  for (const NodeState& node : nodes_) {
    const NodeReport& report = node.report;
    if (node.answered && report.answer == Answer::held) {
      if (report.holder.empty() || report.holder != report.previous_holder) return false;
    } else if (!node.holds) {
      ++unknown;
    }
  }
  return held_by_one() + unknown >= quorum();
}

/// The job may start when a quorum of the servers that hold our key have a counter of at least the
/// largest one seen on them: the next holder shares one of those servers with us and counts on from
/// there. Taking the largest without raising the others, or raising servers that do not hold our
/// key, gives duplicates.
void Lease::grant_or_raise() {
  if (waits_for_stragglers(kStragglerFraction)) return;
  for (const NodeState& node : nodes_) {
    if (node.holds) fence_ = std::max(fence_, node.counter);
  }
  std::size_t agreeing = 0;
  std::size_t possible = 0;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    ask_to_raise(i);
    const NodeState& node = nodes_[i];
    if (node.holds && node.counter >= fence_) {
      ++agreeing;
      continue;
    }
    const bool open = node.question || !node.answered;
    if (open && !node.report.silent) ++possible;
  }
  if (agreeing >= quorum()) {
    grant();
  } else if (agreeing + possible < quorum()) {
    fail_attempt(Refusal::unavailable, Retry::until_timeout);
  }
}

void Lease::ask_to_raise(std::size_t index) {
  NodeState& node = nodes_[index];
  if (!node.holds || node.question || node.counter >= fence_ || node.raise_asked >= fence_) return;
  node.raise_asked = fence_;
  send(index, RequestKind::renew, attempt_);
}

/// Whether the clear verdict still waits for late servers: for 1/`fraction` of the time it took.
bool Lease::waits_for_stragglers(std::int64_t fraction) {
  if (stragglers_until_.is_never()) {
    const Duration share = (now_ - attempt_began_) / fraction;
    stragglers_until_ = now_ + std::clamp(share, kStragglersLeast, kStragglersMost);
  }
  const bool patient = now_ < stragglers_until_;
  // Without a connection, or behind a release, a server cannot be about to answer.
  return std::any_of(nodes_.begin(), nodes_.end(), [patient](const NodeState& node) {
    return node.up && !node.giving_back && !node.answered && !node.report.silent &&
           (patient || node.doubtful);
  });
}

void Lease::grant() {
  const TimePoint stop = deadlines_for(valid_until(), config_.timing).stop;
  if (stop - now_ < config_.timing.renew_interval) {
    fail_attempt(Refusal::unavailable, Retry::until_timeout);
    return;
  }
  state_ = State::held;
  round_ = 0;
  round_began_ = attempt_began_;
  next_round_at_ = attempt_began_ + config_.timing.renew_interval;
  for (NodeState& node : nodes_) {
    node.renewed_in = 0;
    node.healed_in = 0;
    node.ask_again_at = TimePoint::never();
    if (node.holds) continue;
    if (!node.answered) {
      // The server may still owe an answer to an earlier attempt, or be releasing another slot: it
      // is asked as soon as that is over.
      node.ask_again_at = now_;
      continue;
    }
    // A young server needs a round's confirmations to take the key: the next one begins early.
    if (node.report.answer == Answer::young) {
      next_round_at_ = attempt_began_ + least_between_rounds();
      continue;
    }
    const bool rival = node.report.answer == Answer::held;
    node.ask_again_at =
        now_ + (rival ? random_between(random_, kAfterRivalLeast, kAfterRivalMost) : retry_pause());
  }
  if (config_.min_hold > config_.timing.ttl) {
    hold_until_ = now_ + config_.min_hold;
    // Sent before COMMAND starts, which may take this host down at once; see min_key_life().
    if (nodes_.size() > 1) {
      begin_round();
      keep_up();
    }
  }
  effects_.emplace_back(
      Granted{.attempt = attempt_, .valid_until = valid_until(), .fence = fence_});
}

void Lease::fail_attempt(Refusal why, Retry retry) {
  last_refusal_ = why;
  if (why == Refusal::held) seen_held_ = true;
  verdict_took_ = now_ - attempt_began_;
  plan_retry(retry);
  // Waiters are called if the lock was ours, not if a loser releases the few servers that it got.
  handing_over_ = holding() >= quorum() || give_up_at_ <= now_;
  state_ = State::clearing;
  const TimePoint last = std::max(give_up_at_, now_) + kLastClearing;
  begin_giving_back(std::min(now_ + config_.timing.node_timeout, last), Duration());
  if (nothing_to_wait_for()) finish_clearing();
}

TimePoint Lease::acquiring_wakeup() const {
  TimePoint when = give_up_at_;
  if (stragglers_until_ > now_) when = std::min(when, stragglers_until_);
  for (const NodeState& node : nodes_) {
    when = std::min(when, silent_at(node));
  }
  return when;
}

}  // namespace redlock::core
