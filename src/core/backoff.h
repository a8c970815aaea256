// Decides when the backoff after a failed attempt ends, and so how the lock is handed over.
//
// A waiter joins the wait queue of each server that has another holder, and sleeps. A release
// reserves the key for the first waiter for one *turn* of 200 ms, and notifies it. In case that
// waiter is stuck, up to three others are told to try after one, two or three turns
// (lua/lib/notify.lua in store). Notifications may be lost, so a waiter also retries when the
// holder's lease expires, and polls: rarely if it expects a notification. A run without --wait only
// polls.
#pragma once

#include "core/retry_policy.h"

namespace redlock::core {

class Backoff {
 public:
  /// Begins the backoff. `poll_interval` applies if no notification is expected.
  Backoff(const LeaseContext& context, Duration poll_interval, bool is_throttled);

  /// Joins the queue of `server` with `ticket` (see Request::ticket), unless that was done before.
  /// A server that is free or has not replied is skipped, because it would send no notification.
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
  /// Sets end() to the next poll, the expiry of the holder's key, or our turn after a notification,
  /// whichever comes first. Call it after any function that changes this object.
  void plan(const LeaseContext& context, const AttemptReplies& replies, const RetryPolicy& retry);

  /// When the next attempt begins, or the run gives up.
  TimePoint end() const { return end_; }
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
  TimePoint end_ = TimePoint::never();
};

}  // namespace redlock::core
