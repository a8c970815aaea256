// Decides until when the lease is valid, from the keys that the servers have granted to one
// attempt. It also holds the fencing token and what is known of each server's fencing counter.
//
// Invariant: a key's lease end counts from the sending of the request that set or renewed it, so
// the server keeps the key at least that long, however late the reply was.
#pragma once

#include "core/lease_context.h"

namespace redlock::core {

class OwnKeys {
  friend class model::LeaseText;

 public:
  struct Key {
    bool is_ours = false;                     ///< the server has the token of this attempt
    bool is_lost = false;                     ///< a renewal or release did not find that token
    bool is_foreign = false;                  ///< the server has another holder's token
    bool has_start = false;                   ///< the server has recorded our start
    FencingToken counter;                     ///< its fencing counter is at least this
    TimePoint lease_end = TimePoint::past();  ///< it certainly keeps the key until then
    /// When the last successful renewal was sent.
    TimePoint confirmed_at = TimePoint::past();
    /// When the request was sent that found the key missing, or the server below minimum uptime;
    /// past() if there was none.
    TimePoint missing_at = TimePoint::past();
  };

  explicit OwnKeys(std::size_t servers) : keys_(servers) {}

  /// Records the reply to an acquire or heal of this attempt.
  void on_acquire_reply(LeaseContext& context, const CompletedRequest& reply);
  /// Records the reply to a renewal of this attempt. After an error the lease end still applies.
  void on_renew_reply(const LeaseContext& context, const CompletedRequest& reply);
  /// Records that `reply` has not found our key on a server that had it.
  void mark_lost(const CompletedRequest& reply);
  /// Records that another run has, or has had, the key on `server`.
  void mark_foreign(std::size_t server) { keys_[server].is_foreign = true; }
  /// Shortens all lease ends by time that the monotonic clock has missed.
  void backdate(Duration missed);
  /// Raises the fencing token to the highest counter of the servers that have our key.
  void adopt_highest_counter();
  void increment_fence() { fence_ = FencingToken(fence_.get() + 1); }

  const Key& operator[](std::size_t server) const { return keys_[server]; }
  /// Our fencing token; 0 until a quorum has granted the key.
  FencingToken fence() const { return fence_; }
  /// How many servers have our key.
  std::size_t count() const;
  /// When the lease ends without a further renewal; past() unless a quorum has our key.
  TimePoint valid_until() const;
  bool is_any_lost() const { return std::ranges::any_of(keys_, &Key::is_lost); }
  /// `foreign` if a server that has lost our key has another holder's key, otherwise `gone`.
  Loss cause_of_loss() const;

 private:
  void extend(const LeaseContext& context, const CompletedRequest& reply);

  FencingToken fence_;
  std::vector<Key> keys_;
};

}  // namespace redlock::core
