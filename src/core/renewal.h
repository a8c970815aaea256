// Decides which servers get a renewal or have their key restored, and when the lease is lost.
//
// Every renew_interval a round renews the key on all servers that have it, and retries the
// failures. It also sets the key on the servers without it, because a lease on a minimal quorum
// tolerates no further failure.
//
// Invariants
// - A key that a server has lost is restored (a heal) only after a quorum of other servers has
//   confirmed the lease, through renewals sent no earlier than the request that found it missing.
// - A server that never had the key gets a plain acquire. It refuses that while it is below minimum
//   uptime, because its restart may have erased a contender's key; it is then healed instead.
// - With `retakes`, a key that too many servers have lost is restored without confirmations (a
//   retake), but only within the previous validity and while no other holder is seen.
// - A pause (--pause) and the record of the occurrence do not affect a granted lease.
#pragma once

#include "core/attempt_replies.h"
#include "core/own_keys.h"

namespace redlock::core {

class Renewal {
  friend class model::LeaseText;

 public:
  explicit Renewal(std::size_t servers) : progress_(servers) {}

  /// Plans the first round, and the acquires for the servers without our key, after a won vote.
  void start(LeaseContext& context, const OwnKeys& keys, const AttemptReplies& replies);
  /// Sends each idle server the request that is due, if any.
  void send_due(LeaseContext& context, const OwnKeys& keys);
  void renew_now(TimePoint now) { next_round_at_ = now; }
  /// Makes the next renewal round due as soon as the minimum interval between rounds allows.
  void renew_soon(const LeaseContext& context);

  /// Handles the reply to a renewal of this attempt. The vote also sends renewals, before start().
  void on_renew_reply(LeaseContext& context, OwnKeys& keys, const CompletedRequest& reply);
  /// Handles the reply to an acquire or heal of this attempt while the lease is held.
  void on_restore_reply(LeaseContext& context, OwnKeys& keys, const CompletedRequest& reply);
  /// Renews early after a disconnect, because the server may have restarted and lost the key.
  void on_disconnect(LeaseContext& context, const OwnKeys& keys, std::size_t server);

  /// Returns the cause if the lease is lost. Otherwise emits Extended or Retaken, or begins a
  /// retake, as needed. `before` is keys.valid_until() before the current input.
  std::optional<Loss> check_validity(LeaseContext& context, OwnKeys& keys, TimePoint before);
  /// When send_due() or check_validity() has something to do.
  TimePoint wakeup(const LeaseContext& context, const OwnKeys& keys) const;
  /// The end of --min-hold, or past() if --min-hold does not exceed the TTL.
  TimePoint hold_until() const { return hold_until_; }

 private:
  /// Which requests one server has been sent, and how many have failed.
  struct Progress {
    std::uint64_t renewed_in = 0;   ///< the last round with a renewal
    std::uint64_t restored_in = 0;  ///< the last round with a request to restore the key
    int errors = 0;                 ///< consecutive failed requests
  };

  bool is_retaking() const { return retake_until_ > TimePoint::past(); }
  bool is_confirmed(const LeaseContext& context, const OwnKeys& keys, std::size_t server) const;
  RequestKind restore_kind(const LeaseContext& context, const OwnKeys& keys,
                           std::size_t server) const;
  void request_confirmations(const LeaseContext& context, const PendingRequest& found_missing);
  void schedule_retry(LeaseContext& context, const OwnKeys& keys, std::size_t server);

  std::vector<Progress> progress_;
  std::uint64_t round_ = 0;  ///< the vote is round 0
  TimePoint round_began_ = TimePoint::past();
  TimePoint next_round_at_ = TimePoint::never();
  TimePoint retake_until_ = TimePoint::past();  ///< past() unless a retake is in progress
  TimePoint hold_until_ = TimePoint::past();
};

}  // namespace redlock::core
