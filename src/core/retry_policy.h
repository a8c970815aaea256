// Decides whether a failed attempt is repeated, at once or after a backoff, and when the run gives
// up. Backoff (core/backoff.h) decides how long the wait is; this class only supplies its poll
// interval and limits. It affects only whether the job runs, never mutual exclusion.
#pragma once

#include "core/holder_evidence.h"
#include "core/occurrence_progress.h"
#include "core/own_keys.h"

namespace redlock::core {

/// How long a run without --wait retries after a failed attempt.
enum class Retry {
  never,               ///< the result is definite
  until_outage_limit,  ///< for servers that are below minimum uptime, or exceed --node-timeout
  briefly,        ///< 1 s, or until the outage limit, for an error that a restart would explain
  until_timeout,  ///< until WaitLimits::answer or the outage limit, if nothing is known yet
};

struct FailedAttempt {
  Refusal why;
  Retry retry;
  /// A quorum has replied, so this is no outage, even if `why` is `unavailable`.
  bool had_quorum = false;
};

struct RetryNow {};
struct BackOff {};
/// What follows a rollback: another attempt, a backoff, or giving up for the given Refusal.
using NextStep = std::variant<RetryNow, BackOff, Refusal>;

class RetryPolicy {
  friend class model::LeaseText;

 public:
  explicit RetryPolicy(const LeaseConfig& config)
      : waits_(!config.limits.lock.is_none()), delay_(config.timing.ttl) {}

  /// Starts the WaitLimits. A later call restarts only WaitLimits::answer.
  void start(const LeaseContext& context);
  /// Records that an attempt begins, `interval` after the previous one.
  void count_attempt(Duration interval);
  /// Records that the attempt has spent `time` on lookups, which does not indicate an outage.
  void add_lookup_time(Duration time) { lookup_time_ = lookup_time_ + time; }
  /// Records a failure, before its rollback.
  void on_failure(const LeaseContext& context, const FailedAttempt& failure,
                  const AttemptReplies& replies, const OwnKeys& keys,
                  const HolderEvidence& evidence);
  /// Decides what follows the rollback. `sees_free_slot`: a quorum has reported another slot free.
  NextStep decide(const LeaseContext& context, const AttemptReplies& replies,
                  const HolderEvidence& evidence, const OccurrenceProgress& occurrence,
                  bool sees_free_slot);
  /// How often the next Backoff polls if it expects no notification. Grows with each call.
  Duration next_poll_interval(const LeaseContext& context, const AttemptReplies& replies,
                              const OwnKeys& keys, const HolderEvidence& evidence);

  /// Why the last attempt has failed, and how long it took.
  Refusal refusal() const { return refusal_; }
  Duration vote_duration() const { return vote_duration_; }
  /// Whether the run waits for another holder (--wait).
  bool waits() const { return waits_; }
  /// Whether the last decision was to wait, without or beyond --wait, for a dead holder's lease.
  bool awaits_expiry() const { return awaits_expiry_; }
  /// When the current attempt is aborted, and decide() may end the run.
  TimePoint give_up_at() const;
  /// The latest time at which the backoff ends.
  TimePoint backoff_limit() const;
  /// Whether so many attempts have followed each other at once that a backoff is mandatory.
  bool is_throttled() const;

  /// Whether the last attempt has failed for lack of servers, and is repeated: an outage.
  bool waits_for_servers(TimePoint now) const;
  /// Whether the last complete attempt has failed for lack of servers, or a later one was aborted
  /// after so long a wait that the end of --wait does not explain it.
  bool has_lost_servers() const;
  bool has_seen_outage() const { return has_seen_outage_; }
  /// Whether an outage has ended only seconds ago, within the outage limit. Other runs may not have
  /// retried yet, and have a key or a start from a lost reply, or from a release that has failed.
  bool had_recent_outage(TimePoint now) const;

 private:
  bool may_retry() const { return retry_by_.has_value(); }
  void record_outage();
  bool outlasts_holder(const LeaseContext& context, const HolderEvidence& evidence,
                       const Starts& starts) const;
  TimePoint last_attempt_after(const LeaseContext& context, const LeaseEnd& lease) const;
  void await_expiry(const LeaseContext& context, const LeaseEnd& lease);
  bool takes_fallback(const LeaseContext& context, const AttemptReplies& replies,
                      const HolderEvidence& evidence) const;
  bool breaks_tie(const LeaseContext& context, const HolderEvidence& evidence) const;
  Duration outage_backoff(const LeaseContext& context) const;

  bool waits_;
  GrowingDelay delay_;
  TimePoint began_at_ = TimePoint::never();  ///< the first call of start()
  TimePoint outage_deadline_ = TimePoint::past();
  TimePoint give_up_at_ = TimePoint::never();
  /// The end of WaitLimits::fallback; never() once it has passed without ending the run.
  TimePoint fallback_at_ = TimePoint::never();
  /// Without --wait: the latest start of the next attempt; nullopt if there is none.
  std::optional<TimePoint> retry_by_;
  /// When the current series of Retry::briefly failures began; never() after any other failure.
  TimePoint failing_since_ = TimePoint::never();
  Refusal refusal_ = Refusal::unavailable;
  Duration vote_duration_;
  Duration lookup_time_;        ///< of the current attempt
  int rapid_attempts_ = 0;      ///< consecutive attempts, each begun right after the previous one
  int ties_ = 0;                ///< split votes for which breaks_tie() was true
  bool skips_backoff_ = false;  ///< the next attempt begins right after the rollback
  bool lacks_servers_ = false;  ///< the last attempt has failed for lack of servers
  bool has_seen_outage_ = false;
  /// When the first attempt after the last outage has failed; never() until then.
  TimePoint recovered_at_ = TimePoint::never();
  bool awaits_expiry_ = false;
  /// LeaseEnd::latest of a dead holder, as of when the run has begun to wait for it.
  TimePoint first_expiry_ = TimePoint::never();
};

}  // namespace redlock::core
