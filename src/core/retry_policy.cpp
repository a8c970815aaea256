#include "core/retry_policy.h"

namespace redlock::core {
namespace {

/// How long a run without --wait retries after an error that a quick restart would explain.
constexpr Duration kBriefRetry = Duration::seconds(1);
/// Except at the end of --wait, the last attempt begins within its limit and gets this much extra
/// time to finish. The run then reports that attempt's error instead of a mere timeout.
constexpr Duration kLastAttemptGrace = Duration::milliseconds(250);
/// The longest backoff of a run without --wait or an outage limit, which retries only for seconds.
constexpr Duration kMaxQuickBackoff = Duration::milliseconds(500);
/// The longest backoff during an outage. It limits both the load on a server that has just
/// returned and the delay of the job.
constexpr Duration kMaxOutageBackoff = Duration::seconds(5);
/// After an outage, the other runs have made their next attempt, or repeated their release, within
/// this time. Timing::connect_limit() is by default no longer than that backoff.
constexpr Duration kRecoveryTime = kMaxOutageBackoff + Duration::seconds(1);
/// An attempt that waits this long for its servers has seen an outage even if it gets its replies,
/// as when TCP has retransmitted its packets. It is the longest default node timeout.
constexpr Duration kMinSilentOutage = Duration::seconds(2);
/// Healthy servers and their replicas complete an attempt within this time, even if distant.
constexpr Duration kMaxHealthyAttempt = Duration::seconds(1);
/// A healthy replica acknowledges a write within this time, unless it is very distant.
constexpr Duration kMinReplicaWait = Duration::milliseconds(100);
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
bool wins_tie(const LeaseContext& context, const AttemptReplies& replies, const OwnKeys& keys) {
  const auto has_smaller_id = [&](std::size_t i) {
    return replies.has_replied(context, i, ReplyCode::held) &&
           context.servers[i].report().holder.id < context.config.id;
  };
  return keys.count() > 0 && context.count(has_smaller_id) == 0;
}

/// Whether no later attempt can have another result.
bool is_definite(Refusal why) {
  return why == Refusal::already_done || why == Refusal::exhausted || why == Refusal::late ||
         why == Refusal::denied || why == Refusal::misconfigured;
}

}  // namespace

void RetryPolicy::start(const LeaseContext& context) {
  const WaitLimits& limits = context.config.limits;
  began_at_ = std::min(began_at_, context.now);
  outage_deadline_ = limits.outage.end(began_at_);
  fallback_at_ = limits.fallback.end(began_at_);
  const TimePoint last_attempt = std::max(limits.answer.end(context.now), outage_deadline_);
  give_up_at_ = waits_ ? limits.lock.end(began_at_) : last_attempt + kLastAttemptGrace;
  failing_since_ = TimePoint::never();
}

TimePoint RetryPolicy::give_up_at() const {
  return std::min(give_up_at_, fallback_at_ + kLastAttemptGrace);
}

TimePoint RetryPolicy::backoff_limit() const {
  const TimePoint limit = waits_ ? give_up_at_ : retry_by_.value_or(give_up_at_);
  return std::min(limit, fallback_at_);
}

void RetryPolicy::count_attempt(Duration interval) {
  rapid_attempts_ = interval < kRapidAttemptInterval ? rapid_attempts_ + 1 : 0;
  lookup_time_ = Duration();
}

bool RetryPolicy::is_throttled() const {
  return rapid_attempts_ >= kMaxRapidAttempts;
}

void RetryPolicy::on_failure(const LeaseContext& context, const FailedAttempt& failure,
                             const AttemptReplies& replies, const OwnKeys& keys,
                             const HolderEvidence& evidence) {
  const TimePoint now = context.now;
  const Retry retry = failure.retry;
  refusal_ = failure.why;
  vote_duration_ = now - replies.began();

  failing_since_ = retry == Retry::briefly ? std::min(failing_since_, now) : TimePoint::never();
  TimePoint last = give_up_at_ - kLastAttemptGrace;
  if (retry == Retry::until_outage_limit) last = std::min(last, outage_deadline_);
  if (retry == Retry::briefly)
    last = std::min(last, std::max(outage_deadline_, failing_since_ + kBriefRetry));
  const bool retries = retry != Retry::never && now < last;
  retry_by_ = retries ? std::optional(last) : std::nullopt;

  lacks_servers_ =
      !failure.had_quorum && (refusal_ == Refusal::unavailable || refusal_ == Refusal::unconfirmed);
  const bool is_outage = waits_for_servers(now);
  if (vote_duration_ - lookup_time_ >= kMinSilentOutage) has_seen_outage_ = true;
  recovered_at_ = std::min(recovered_at_, now);
  if (is_outage) record_outage();

  if (breaks_tie(context, evidence)) {
    ++ties_;
    skips_backoff_ = ties_ <= kMaxQuickTies && wins_tie(context, replies, keys);
    return;
  }

  // Retry at once after a stall of the servers, so that all hosts compete at the same time. With
  // random delays, one host could finish a short job before another retries and runs it again. An
  // occurrence cannot be repeated like that, so during an outage such a run backs off to spare the
  // servers.
  const bool has_stalled = refusal_ == Refusal::unavailable && keys.count() == 0 &&
                           !context.config.timing.strict_node_timeout &&
                           vote_duration_ >= kMaxQuickBackoff;
  skips_backoff_ = has_stalled && !(context.config.once && is_outage);
}

NextStep RetryPolicy::decide(const LeaseContext& context, const AttemptReplies& replies,
                             const HolderEvidence& evidence, const OccurrenceProgress& occurrence,
                             bool sees_free_slot) {
  awaits_expiry_ = false;
  // Check for a success of the occurrence again, because a reply may have arrived in the rollback.
  if (occurrence.result() && refusal_ != Refusal::misconfigured) refusal_ = Refusal::already_done;
  if (is_definite(refusal_)) return refusal_;

  // An aborted attempt has kept the refusal of the previous one, but its own errors may have
  // arrived since, because the release ends the wait for the replicas. After only a brief wait,
  // these may be healthy, so the errors then count only if the run can still retry.
  const bool counts_errors = vote_duration_ >= kMinReplicaWait || context.now < outage_deadline_;
  if (counts_errors && replies.lacks_servers(context)) refusal_ = Refusal::unavailable;

  if (fallback_at_ <= context.now) {
    if (takes_fallback(context, replies, evidence)) return Refusal::unavailable;
    fallback_at_ = TimePoint::never();
  }

  // Without --wait, give up if the lock is held, unless its holder may yet start our occurrence.
  const Starts starts = occurrence.other_starts(context, replies);
  const bool awaits_start =
      evidence.awaits_start(context, replies, starts, had_recent_outage(context.now));
  const bool is_blocked = replies.is_held_by_other(context) && !awaits_start;
  // A late run cannot start COMMAND, so it waits only for the result of its own occurrence.
  const bool waits_in_vain =
      is_blocked && replies.began_late(context) && !evidence.is_among(starts);
  const bool tries_again = (waits_ && !waits_in_vain) || (may_retry() && !is_blocked);
  if (tries_again && context.now < give_up_at_) {
    // A free slot is tried at once, except after a split vote: all contenders would choose it.
    const bool tries_slot = sees_free_slot && !is_throttled() && !breaks_tie(context, evidence);
    if (tries_slot || skips_backoff_) return RetryNow{};
    return BackOff{};
  }

  const Refusal why = evidence.conclude(context, replies, refusal_, give_up_at_);
  const bool is_conclusive = why == Refusal::held && !awaits_start;
  if (is_conclusive && outlasts_holder(context, evidence, starts)) {
    await_expiry(context, *evidence.unrenewed_lease());
    return BackOff{};
  }

  const bool may_continue = (waits_ || may_retry()) && context.now < outage_deadline_;
  if (is_conclusive || !may_continue) return why;

  // It is unknown whether the job runs, so retry until the outage limit, as if without --wait.
  if (replies.lacks_servers(context)) record_outage();
  waits_ = false;
  give_up_at_ = std::max(give_up_at_, outage_deadline_ + kLastAttemptGrace);
  return RetryNow{};
}

/// Whether the holder is broken or seems to be dead, and this run could start COMMAND after it.
bool RetryPolicy::outlasts_holder(const LeaseContext& context, const HolderEvidence& evidence,
                                  const Starts& starts) const {
  const LeaseConfig& config = context.config;
  const std::optional<LeaseEnd>& lease = evidence.unrenewed_lease();
  if (!lease || context.now >= last_attempt_after(context, *lease)) return false;

  // --break usually frees the lock long before the lease ends.
  const bool is_broken = evidence.latest() && evidence.latest()->holder.is_broken;
  if (!is_broken && lease->latest >= config.limits.expiry.end(began_at_)) return false;

  // A lease that now ends later has been renewed, so its holder merely has a shorter TTL.
  if (lease->earliest > first_expiry_ + config.timing.drift()) return false;

  const bool has_start_left = config.max_starts == 0 || starts.size() < config.max_starts;
  return has_start_left && !(config.limits.is_polled && evidence.is_among(starts));
}

/// After the end of `lease`, a run has the usual time for an answer.
TimePoint RetryPolicy::last_attempt_after(const LeaseContext& context,
                                          const LeaseEnd& lease) const {
  const WaitLimits& limits = context.config.limits;
  return std::min(limits.answer.end(lease.latest), limits.expiry.end(began_at_));
}

/// Continues as a run without --wait, which also retries unavailable servers meanwhile.
void RetryPolicy::await_expiry(const LeaseContext& context, const LeaseEnd& lease) {
  awaits_expiry_ = true;
  if (first_expiry_.is_never()) first_expiry_ = lease.latest;

  waits_ = false;
  outage_deadline_ = std::max(outage_deadline_, last_attempt_after(context, lease));
  retry_by_ = outage_deadline_;
  give_up_at_ = std::max(give_up_at_, outage_deadline_ + kLastAttemptGrace);
}

void RetryPolicy::record_outage() {
  has_seen_outage_ = true;
  recovered_at_ = TimePoint::never();
}

/// Whether giving up now lets COMMAND start without the lock; see Supervision::on(GaveUp).
/// Otherwise the run waits as long as any other, because the servers may still give an answer.
bool RetryPolicy::takes_fallback(const LeaseContext& context, const AttemptReplies& replies,
                                 const HolderEvidence& evidence) const {
  return lacks_servers_ && refusal_ == Refusal::unavailable && !context.is_late() &&
         !evidence.forbids_unlocked_start(context, replies);
}

bool RetryPolicy::waits_for_servers(TimePoint now) const {
  return lacks_servers_ && may_retry() && now < outage_deadline_;
}

bool RetryPolicy::has_lost_servers() const {
  return lacks_servers_ || vote_duration_ >= kMaxHealthyAttempt;
}

bool RetryPolicy::had_recent_outage(TimePoint now) const {
  return has_seen_outage_ && now < std::min(recovered_at_ + kRecoveryTime, outage_deadline_);
}

/// Whether the last vote was split, and the run IDs decide who retries first. Once the lock has had
/// a holder, the wait queue determines the order instead.
bool RetryPolicy::breaks_tie(const LeaseContext& context, const HolderEvidence& evidence) const {
  return refusal_ == Refusal::split && !evidence.was_held() && !context.config.id.empty();
}

Duration RetryPolicy::next_poll_interval(const LeaseContext& context, const AttemptReplies& replies,
                                         const OwnKeys& keys, const HolderEvidence& evidence) {
  Duration backoff = delay_.next(context.random);
  if (!waits_ && !awaits_expiry_ && backoff > kMaxQuickBackoff)
    backoff = random_between(context.random, kMaxQuickBackoff / 2, kMaxQuickBackoff);

  if (!breaks_tie(context, evidence)) {
    if (waits_for_servers(context.now)) return std::max(backoff, outage_backoff(context));
    return backoff;
  }
  if (wins_tie(context, replies, keys)) return backoff;

  Duration round_trip = kMinTieRoundTrip;
  for (const ServerState& server : context.servers)
    round_trip = std::clamp(server.report().round_trip, round_trip, kMaxTieRoundTrip);
  // After losing a first tie, retry while the winner holds the lock, and so skip the job. It is
  // held from half a round trip on, when the winner's acquires arrive, until at least a whole one.
  if (ties_ == 1 && !waits_) return round_trip * 3 / 4;
  return backoff + round_trip * std::min(ties_, kMaxQuickTies);
}

/// The backoff during an outage. It grows with time, so a short outage delays the job only
/// slightly, and shrinks before the outage limit, so as to find a server that returns just in time.
Duration RetryPolicy::outage_backoff(const LeaseContext& context) const {
  const Duration distance = std::min(context.now - began_at_, outage_deadline_ - context.now);
  const Duration longest = std::min(distance / 4, kMaxOutageBackoff);
  return random_between(context.random, longest / 2, longest);
}

}  // namespace redlock::core
