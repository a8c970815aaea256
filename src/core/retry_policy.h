// Decides whether a failed attempt is repeated, after which delay, and when the run gives up. It
// affects only whether the job runs, never mutual exclusion.
#pragma once

#include "core/held_keys.h"
#include "core/tally.h"

namespace redlock::core {

/// How long a run without --wait retries after a failed attempt.
enum class Retry {
  never,               ///< the result is definite
  until_outage_limit,  ///< servers are below minimum uptime, or exceed --node-timeout
  briefly,             ///< an error that a restart would explain: 1 s, or until the outage limit
  until_timeout,       ///< there is no result yet
};

struct FailedAttempt {
  Refusal why;
  Retry retry;
  /// The lease was granted, but COMMAND could not start in time. That is not an outage.
  bool was_granted = false;
};

class RetryPolicy {
  friend class model::LeaseText;

 public:
  explicit RetryPolicy(const LeaseConfig& config)
      : waits_(config.wait > Duration()), backoff_(config.timing.ttl) {}

  /// Starts the time for acquiring the lock: --wait or, without it, --connect-timeout and the
  /// outage limit. A later call starts it again, but does not extend the outage limit.
  void start(const LeaseContext& context);
  /// Continues until the outage limit like a run without --wait, instead of giving up.
  void stop_waiting();
  /// Counts an attempt that begins `interval` after the previous one, for is_throttled().
  void count_attempt(Duration interval);
  /// Plans the next attempt. `was_held` is HolderEvidence::was_held(), here and below.
  void on_failure(const LeaseContext& context, const FailedAttempt& failure, const Tally& tally,
                  const HeldKeys& keys, bool was_held);
  /// Replaces refusal() when a late reply shows that the occurrence has succeeded.
  void on_already_done();
  /// The delay before the next attempt if no notification arrives. It grows with each call.
  Duration next_backoff(const LeaseContext& context, const Tally& tally, const HeldKeys& keys,
                        bool was_held);

  /// Why the last attempt has failed, and how long it took.
  Refusal refusal() const { return refusal_; }
  Duration vote_duration() const { return vote_duration_; }
  /// Whether the run waits for another holder (--wait).
  bool waits() const { return waits_; }
  TimePoint give_up_at() const { return give_up_at_; }
  /// Whether a run without --wait may make another attempt.
  bool may_retry() const { return !retry_by_.is_never(); }
  /// The latest time at which the backoff ends.
  TimePoint backoff_limit() const { return waits_ ? give_up_at_ : retry_by_; }
  /// Whether the next attempt begins right after the rollback.
  bool skips_backoff() const { return skips_backoff_; }
  /// Whether so many attempts have followed each other at once that a backoff is mandatory.
  bool is_throttled() const;
  /// Whether the last vote was split, and the run IDs decide who retries first. Once the lock has
  /// had a holder, the wait queue determines the order instead.
  bool breaks_tie(const LeaseContext& context, bool was_held) const;

  bool is_within_outage_limit(TimePoint now) const { return now < outage_deadline_; }
  /// Whether the last attempt has failed for lack of servers, and is repeated.
  bool waits_for_servers(TimePoint now) const;
  /// Whether waits_for_servers() was true after any attempt.
  bool has_seen_outage() const { return has_seen_outage_; }
  /// Whether other runs may still be recovering from that outage, with a key or a start from a
  /// request whose reply was lost.
  bool is_after_outage(TimePoint now) const { return has_seen_outage_ && now < outage_deadline_; }

 private:
  Duration outage_backoff(const LeaseContext& context) const;

  bool waits_;
  Backoff backoff_;
  TimePoint began_at_ = TimePoint::never();  ///< the first call of start()
  TimePoint outage_deadline_ = TimePoint::past();
  TimePoint give_up_at_ = TimePoint::never();
  /// Without --wait: the latest start of the next attempt; never() if there is none.
  TimePoint retry_by_ = TimePoint::never();
  /// The first of the consecutive Retry::briefly failures; never() after any other failure.
  TimePoint failing_since_ = TimePoint::never();
  Refusal refusal_ = Refusal::unavailable;
  Duration vote_duration_;
  int rapid_attempts_ = 0;  ///< consecutive attempts, each begun right after the previous one
  int ties_ = 0;            ///< split votes for which breaks_tie() was true
  bool skips_backoff_ = false;
  bool has_seen_outage_ = false;
};

}  // namespace redlock::core
