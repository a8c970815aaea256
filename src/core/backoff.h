// Decides when the backoff after a failed attempt ends, and so how the lock is handed over.
//
// A waiter that has seen another holder joins the wait queue of each server that has voted, and
// sleeps. A release reserves the key for the first waiter for one *turn* of 200 ms, and notifies
// it. In case that waiter is stuck, up to three others are told to try after one, two or three
// turns (lua/lib/notify.lua in store). Notifications may be lost, so a waiter also retries when the
// holder's lease expires, and polls: rarely if it expects a notification. A run without --wait only
// polls.
//
// During an attempt a waiter is not subscribed, so a release skips it. After its turns or an expiry
// the lock is normally taken, so the waiter first *rechecks* it: it joins the queues again, which
// reports the holder without interrupting the subscription.
#pragma once

#include "core/retry_policy.h"

namespace redlock::core {

class Backoff {
 public:
  /// Begins the backoff. `poll_interval` applies if no notification is expected.
  Backoff(const LeaseContext& context, Duration poll_interval, bool is_throttled);

  /// Joins the queue of `server` with `ticket` (see Request::ticket), unless that was done before.
  /// A server that has granted the key is included, or the servers would reserve the lock for
  /// different waiters at each release.
  void join(LeaseContext& context, const AttemptReplies& replies, std::size_t server,
            std::uint64_t ticket);
  void set_entry(std::size_t server, const QueueEntry& entry) { queues_[server].entry = entry; }
  /// Forgets our place in the queue of a disconnected `server`. Returns whether we were subscribed.
  bool drop_entry(const LeaseContext& context, std::size_t server);
  /// Makes the next attempt due soon, or after the turns of the waiters ahead of us.
  void on_notified(const LeaseContext& context, const Notified& notification,
                   Duration vote_duration);
  /// Makes the next attempt due now.
  void expedite(TimePoint now) { notified_attempt_at_ = now; }
  /// Lets join() be repeated for the servers that can notify us. Call it at recheck_at().
  void begin_recheck(TimePoint now);
  /// Sets end() and recheck_at(), from the next poll, the expiry of the holder's key, and our turn
  /// after a notification. Call it after any function that changes this object.
  void plan(const LeaseContext& context, const AttemptReplies& replies, const RetryPolicy& retry);

  /// When the next attempt begins, or the run gives up.
  TimePoint end() const { return end_; }
  /// When the next recheck is due; never() if there is none.
  TimePoint recheck_at() const { return recheck_at_; }
  /// The slot that the last notification has announced as free.
  std::optional<std::uint32_t> notified_slot() const { return notified_slot_; }
  /// The most waiters that any server has ahead of us; nullopt unless a quorum can notify us.
  std::optional<std::uint64_t> max_ahead(const LeaseContext& context) const;

 private:
  struct Queue {
    bool is_requested = false;
    bool has_notified = false;
    QueueEntry entry;
  };

  bool awaits_queues(const LeaseContext& context) const;
  bool may_recheck(const LeaseContext& context, TimePoint when) const;

  std::vector<Queue> queues_;
  TimePoint began_;  ///< the poll intervals count from here
  Duration poll_interval_;
  TimePoint throttled_until_;      ///< no attempt begins before this, even after a notification
  Duration queued_poll_interval_;  ///< applies if a notification is expected
  Duration jitter_;                ///< added to the holder's expiry, to spread the attempts
  TimePoint notified_attempt_at_ = TimePoint::never();  ///< after a notification that we are next
  /// When the waiters that were notified ahead of us have had their turns.
  TimePoint standby_until_ = TimePoint::never();
  std::optional<std::uint32_t> notified_slot_;
  TimePoint rechecked_at_ = TimePoint::past();
  TimePoint recheck_at_ = TimePoint::never();
  TimePoint end_ = TimePoint::never();
};

}  // namespace redlock::core
