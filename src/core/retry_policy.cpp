#include "core/retry_policy.h"

namespace redlock::core {
namespace {

/// How long a run without --wait retries after an error that a quick restart would explain.
constexpr Duration kBriefRetry = Duration::seconds(1);
/// Without --wait, the last attempt begins within --connect-timeout and gets this much extra time
/// to finish. The run then reports that attempt's error instead of a mere timeout.
constexpr Duration kLastAttemptGrace = Duration::milliseconds(250);
/// The longest backoff of a run without --wait or an outage limit, which retries only for seconds.
constexpr Duration kMaxQuickBackoff = Duration::milliseconds(500);
/// The longest backoff during an outage. It limits both the load on a server that has just
/// returned and the delay of the job.
constexpr Duration kMaxOutageBackoff = Duration::seconds(5);
/// After kMaxRapidAttempts that each begin within kRapidAttemptInterval of the previous one, a
/// backoff is mandatory. Otherwise a lock that is falsely reported free would cause a busy loop.
constexpr Duration kRapidAttemptInterval = Duration::milliseconds(50);
constexpr int kMaxRapidAttempts = 5;
/// The winner of a tie skips its backoff at most this often, because the blocking keys may belong
/// to runs that have died.
constexpr int kMaxQuickTies = 3;
/// The loser of a tie backs off for a time that depends on the measured round trip, within these
/// bounds. A shorter round trip is outweighed by scheduling delays, and a longer one was a stall.
constexpr Duration kMinTieRoundTrip = Duration::milliseconds(20);
constexpr Duration kMaxTieRoundTrip = Duration::seconds(1);

/// Whether this run retries first after a split vote. The contenders that have a key see each
/// other in their replies, and the one with the smallest ID wins.
bool wins_tie(const LeaseContext& context, const Tally& tally, const HeldKeys& keys) {
  const auto has_smaller_id = [&](std::size_t i) {
    return tally.has_replied(context, i, ReplyCode::held) &&
           context.servers[i].report.holder.id < context.config.id;
  };
  return keys.count() > 0 && context.count(has_smaller_id) == 0;
}

}  // namespace

void RetryPolicy::start(const LeaseContext& context) {
  const LeaseConfig& config = context.config;
  began_at_ = std::min(began_at_, context.now);
  outage_deadline_ = began_at_ + config.outage_limit;
  Duration timeout = config.timing.connect_timeout;
  // A shorter outage limit, such as --max-delay, also shortens a long --connect-timeout. The run
  // keeps the default time, which even healthy servers may need.
  if (config.outage_limit > Duration() && config.outage_limit < timeout)
    timeout = std::min(timeout, kDefaultConnectTimeout);
  const TimePoint last_attempt = std::max(context.now + timeout, outage_deadline_);
  give_up_at_ = waits_ ? context.now + config.wait : last_attempt + kLastAttemptGrace;
  failing_since_ = TimePoint::never();
}

void RetryPolicy::stop_waiting() {
  waits_ = false;
  give_up_at_ = std::max(give_up_at_, outage_deadline_ + kLastAttemptGrace);
}

void RetryPolicy::count_attempt(Duration interval) {
  rapid_attempts_ = interval < kRapidAttemptInterval ? rapid_attempts_ + 1 : 0;
}

bool RetryPolicy::is_throttled() const {
  return rapid_attempts_ >= kMaxRapidAttempts;
}

void RetryPolicy::on_failure(const LeaseContext& context, const FailedAttempt& failure,
                             const Tally& tally, const HeldKeys& keys, bool was_held) {
  const TimePoint now = context.now;
  const Retry retry = failure.retry;
  refusal_ = failure.why;
  vote_duration_ = now - tally.began();
  failing_since_ = retry == Retry::briefly ? std::min(failing_since_, now) : TimePoint::never();
  TimePoint last = give_up_at_ - kLastAttemptGrace;
  if (retry == Retry::until_outage_limit) last = std::min(last, outage_deadline_);
  if (retry == Retry::briefly)
    last = std::min(last, std::max(outage_deadline_, failing_since_ + kBriefRetry));
  retry_by_ = retry != Retry::never && now < last ? last : TimePoint::never();

  const bool is_outage = !failure.was_granted && waits_for_servers(now);
  if (is_outage) has_seen_outage_ = true;
  if (breaks_tie(context, was_held)) {
    skips_backoff_ = ++ties_ <= kMaxQuickTies && wins_tie(context, tally, keys);
    return;
  }
  // After a stall of the servers, all hosts retry at once. With random delays, a short job could
  // finish on one host before another retries, and that host would run it again. The record of an
  // occurrence prevents that, so such a run backs off during an outage.
  const bool has_stalled = refusal_ == Refusal::unavailable && keys.count() == 0 &&
                           !context.config.timing.strict_node_timeout &&
                           vote_duration_ >= kMaxQuickBackoff;
  skips_backoff_ = has_stalled && !(context.config.once && is_outage);
}

void RetryPolicy::on_already_done() {
  if (refusal_ != Refusal::misconfigured) refusal_ = Refusal::already_done;
}

bool RetryPolicy::waits_for_servers(TimePoint now) const {
  const bool lacks_servers = refusal_ == Refusal::unavailable || refusal_ == Refusal::unconfirmed;
  return lacks_servers && may_retry() && is_within_outage_limit(now);
}

bool RetryPolicy::breaks_tie(const LeaseContext& context, bool was_held) const {
  return refusal_ == Refusal::split && !was_held && !context.config.id.empty();
}

Duration RetryPolicy::next_backoff(const LeaseContext& context, const Tally& tally,
                                   const HeldKeys& keys, bool was_held) {
  Duration backoff = backoff_.next(context.random);
  if (!waits_ && backoff > kMaxQuickBackoff)
    backoff = random_between(context.random, kMaxQuickBackoff / 2, kMaxQuickBackoff);
  if (!breaks_tie(context, was_held))
    return is_after_outage(context.now) ? std::max(backoff, outage_backoff(context)) : backoff;
  if (wins_tie(context, tally, keys)) return backoff;
  Duration round_trip = kMinTieRoundTrip;
  for (const ServerState& server : context.servers)
    round_trip = std::clamp(server.report.round_trip, round_trip, kMaxTieRoundTrip);
  // After a first tie, retry while the winner holds the lock, so that this run does not repeat its
  // job. The winner's keys are set after half a round trip, and released after at least a whole
  // one.
  if (ties_ == 1 && !waits_) return round_trip * 3 / 4;
  return backoff + round_trip * std::min(ties_, kMaxQuickTies);
}

/// The delay grows with the length of the outage, so a short one delays the job only slightly. It
/// shrinks again before the limit, so that a server which returns just in time is still tried.
Duration RetryPolicy::outage_backoff(const LeaseContext& context) const {
  const Duration distance = std::min(context.now - began_at_, outage_deadline_ - context.now);
  const Duration longest = std::min(distance / 4, kMaxOutageBackoff);
  return random_between(context.random, longest / 2, longest);
}

}  // namespace redlock::core
