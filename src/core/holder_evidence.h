// Decides which reason a run reports when its time is up: another holder, or the lack of servers.
// It remembers what the attempts have seen of other holders, and when.
//
// Invariant: the result is `held` or `contended` only if a quorum has reported one holder, or a
// pause, just before the end of the wait, and no attempt has failed for lack of servers since.
#pragma once

#include "core/attempt_replies.h"

namespace redlock::core {

class HolderEvidence {
  friend class model::LeaseText;

 public:
  /// Makes `report` the latest(), unless the other servers describe the holder better.
  void observe(const LeaseContext& context, const AttemptReplies& replies,
               const ServerReport& report);
  /// Notes the holder, and the time, if a quorum in `replies` reports the same one.
  void confirm(const LeaseContext& context, const AttemptReplies& replies);
  /// Replaces latest() with the holder that a quorum has confirmed, if latest() is empty or is a
  /// pause that only a minority has reported.
  void prefer_confirmed();
  /// Resets was_held(), for a run that begins anew after it was suspended.
  void restart() { first_held_at_ = TimePoint::never(); }

  /// The latest report of another holder, if any.
  const std::optional<ServerReport>& latest() const { return latest_; }
  /// Whether any attempt has found the lock held (AttemptReplies::is_held_by_other).
  bool was_held() const { return !first_held_at_.is_never(); }
  /// Whether the latest() holder has made one of these starts.
  bool is_among(const Starts& starts) const;
  /// Whether the holder may be about to record a start of our occurrence, or to release the lock
  /// without one. Until then it is unknown whether giving up would drop the occurrence.
  bool awaits_start(const LeaseContext& context, const AttemptReplies& replies,
                    const Starts& other_starts, bool had_recent_outage) const;
  /// The reason to report if the time ends at `give_up_at`. `refusal` is that of the last attempt.
  Refusal conclude(const LeaseContext& context, const AttemptReplies& replies, Refusal refusal,
                   TimePoint give_up_at) const;

 private:
  std::optional<ServerReport> latest_;
  std::optional<ServerReport> confirmed_;  ///< the last holder, or pause, that had a quorum
  TimePoint confirmed_at_ = TimePoint::past();
  TimePoint first_held_at_ = TimePoint::never();
};

/// How old a quorum's report of the holder may be when the wait ends, for the result to be `held`.
/// It is meant to be twice as long as an attempt, which needs up to two round trips.
Duration max_evidence_age(const LeaseContext& context);

}  // namespace redlock::core
