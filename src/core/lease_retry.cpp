// Timeouts and retries before the lock is granted. They affect only liveness: whenever a reply
// arrives, the validity of the lease counts from the sending of its request.
#include <algorithm>

#include "core/lease.h"

namespace redlock::core {
namespace {

/// How long a run without --wait retries after an error that a quick restart would explain.
constexpr Duration kBriefRetry = Duration::seconds(1);
/// Without --wait, the last attempt begins within --connect-timeout and gets this much extra time
/// to finish. The run then reports that attempt's error instead of a mere timeout.
constexpr Duration kBudgetGrace = Duration::milliseconds(250);
/// How long an attempt waits at least for a connection. Meanwhile it keeps its keys on the servers
/// that have replied, which blocks other runs.
constexpr Duration kConnectWait = Duration::seconds(1);
/// The longest backoff of a run without --wait or an outage limit, which retries only for seconds.
constexpr Duration kMaxQuickBackoff = Duration::milliseconds(500);
/// The longest backoff during an outage. It limits both the load on a server that has just
/// returned and the delay of the job.
constexpr Duration kMaxOutageBackoff = Duration::seconds(5);
/// The winner of a tie skips its backoff at most this often, because the blocking keys may be
/// stale.
constexpr int kMaxQuickTies = 3;
/// The loser of a tie backs off for a time that depends on the measured round trip, within these
/// bounds. A shorter round trip is outweighed by scheduling delays, and a longer one was a stall.
constexpr Duration kMinTieRoundTrip = Duration::milliseconds(20);
constexpr Duration kMaxTieRoundTrip = Duration::seconds(1);

}  // namespace

void Lease::start_budget() {
  Duration budget = config_.timing.connect_timeout;
  // A shorter outage limit, such as --max-delay, also shortens a long --connect-timeout. The run
  // keeps the default time, which even healthy servers may need.
  if (config_.outage_limit > Duration() && config_.outage_limit < budget)
    budget = std::min(budget, kDefaultConnectTimeout);
  const TimePoint timeout = std::max(now_ + budget, outage_deadline());
  give_up_at_ = waits_ ? now_ + config_.wait : timeout + kBudgetGrace;
  failing_since_ = TimePoint::never();
  first_held_at_ = TimePoint::never();
}

void Lease::continue_without_wait() {
  waits_ = false;
  give_up_at_ = std::max(give_up_at_, outage_deadline() + kBudgetGrace);
  begin_attempt();
}

bool Lease::waits_for_servers() const {
  const bool retries =
      !retry_by_.is_never() &&
      (state_ == State::acquiring || state_ == State::rolling_back || state_ == State::backing_off);
  const bool lacks_servers =
      last_refusal_ == Refusal::unavailable || last_refusal_ == Refusal::unconfirmed;
  return retries && lacks_servers && now_ < outage_deadline();
}

Duration Lease::connect_limit() const {
  const bool leased = state_ == State::held || state_ == State::lost || state_ == State::releasing;
  return leased ? config_.timing.connect_limit() : config_.timing.initial_connect_limit();
}

void Lease::mark_overdue() {
  for (ServerState& server : servers_) {
    if (overdue_at(server) <= now_) server.report.overdue = true;
  }
}

TimePoint Lease::overdue_at(const ServerState& server) const {
  const std::optional<PendingRequest>& awaited =
      server.pending ? server.pending : server.pending_release;
  if (!awaited || server.report.overdue) return TimePoint::never();
  const Timing& timing = config_.timing;
  if (!timing.strict_node_timeout && std::ranges::none_of(servers_, &ServerState::replied)) {
    // No server has replied, so a new attempt would be no faster. Give up just before the
    // connection is replaced, so that the release is sent on the same connection and executes after
    // the acquire.
    return awaited->written_at + connect_limit() * 19 / 20;
  }
  const auto timeout = [&timing](Duration observed) {
    if (timing.strict_node_timeout) return timing.node_timeout;
    return std::clamp(observed * 2, timing.node_timeout, timing.renew_interval);
  };
  if (!awaited->written_at.is_never())
    return awaited->written_at + timeout(server.report.round_trip);
  // A contender may need the servers that this run holds while it connects to the others.
  if (max_held_by_other() > 0) return awaited->sent + timeout(server.report.latency);
  if (timing.strict_node_timeout) return TimePoint::never();
  return awaited->sent + std::max(timeout(server.report.latency), kConnectWait);
}

Lease::Retry Lease::retry_for(Refusal why) const {
  // finish_rollback() decides whether a holder is the final result.
  if (why == Refusal::split || why == Refusal::contended || why == Refusal::held)
    return Retry::until_timeout;
  if (why != Refusal::unavailable) return Retry::never;
  std::size_t expected = 0;
  std::size_t failing = 0;
  for (const ServerState& server : servers_) {
    const ServerReport& report = server.report;
    if (!server.replied) {
      const bool timed_out = config_.timing.strict_node_timeout && report.overdue && server.up;
      if (!timed_out) ++expected;
    } else if (report.reply_code == ReplyCode::granted || report.reply_code == ReplyCode::held ||
               report.reply_code == ReplyCode::finished) {
      ++expected;
    } else if (report.reply_code == ReplyCode::failed || report.reply_code == ReplyCode::unknown) {
      // After a lost reply the server may have our key, which makes other hosts skip the job.
      const bool orphan = report.reply_code == ReplyCode::unknown && server.may_have_key;
      ++(report.transient || orphan ? expected : failing);
    }
  }
  if (expected >= quorum()) return Retry::until_timeout;
  if (expected + failing >= quorum()) return Retry::briefly;
  const std::size_t usable = servers_.size() - count_servers(&ServerState::has_permanent_error);
  return usable >= quorum() ? Retry::until_outage_limit : Retry::never;
}

void Lease::plan_retry(Retry retry) {
  failing_since_ = retry == Retry::briefly ? std::min(failing_since_, now_) : TimePoint::never();
  TimePoint last = outage_deadline();
  if (retry != Retry::until_outage_limit) last = std::max(last, failing_since_ + kBriefRetry);
  last = std::min(last, give_up_at_ - kBudgetGrace);
  retry_by_ = retry != Retry::never && now_ < last ? last : TimePoint::never();
  if (waits_for_servers()) has_seen_outage_ = true;
  if (breaks_tie()) {
    skips_backoff_ = ++ties_ <= kMaxQuickTies && wins_tie();
    return;
  }
  // After a stall of the servers, all hosts retry at once. With random delays, a short job could
  // finish on one host before another retries, and that host would run it again. The record of an
  // occurrence prevents that, so such a run backs off during an outage.
  const bool backs_off = config_.once && waits_for_servers();
  skips_backoff_ = !backs_off && last_refusal_ == Refusal::unavailable && grant_count() == 0 &&
                   !config_.timing.strict_node_timeout && vote_duration_ >= kMaxQuickBackoff;
}

bool Lease::breaks_tie() const {
  return last_refusal_ == Refusal::split && first_held_at_.is_never() && !config_.id.empty();
}

bool Lease::wins_tie() const {
  return grant_count() > 0 && std::ranges::none_of(servers_, [this](const ServerState& server) {
           return server.replied_with(ReplyCode::held) && server.report.holder.id < config_.id;
         });
}

Duration Lease::next_backoff() {
  Duration backoff = backoff_.next(random_);
  if (!waits_ && backoff > kMaxQuickBackoff) {
    backoff = random_between(random_, kMaxQuickBackoff / 2, kMaxQuickBackoff);
  }
  if (is_after_outage() && !breaks_tie()) return std::max(backoff, outage_backoff());
  if (!breaks_tie() || wins_tie()) return backoff;
  Duration round_trip = kMinTieRoundTrip;
  for (const ServerState& server : servers_) {
    round_trip = std::clamp(server.report.round_trip, round_trip, kMaxTieRoundTrip);
  }
  // The winner's requests arrive after half a round trip, and it cannot release before a whole one.
  if (ties_ == 1 && !waits_) return round_trip * 3 / 4;
  return backoff + round_trip * std::min(ties_, kMaxQuickTies);
}

/// The delay grows with the time since Begin, so a short outage delays the job only slightly. It
/// shrinks again before the limit, so that a server which returns just in time is still tried.
Duration Lease::outage_backoff() const {
  const Duration distance = std::min(now_ - began_at_, outage_deadline() - now_);
  const Duration longest = std::min(distance / 4, kMaxOutageBackoff);
  return random_between(random_, longest / 2, longest);
}

}  // namespace redlock::core
