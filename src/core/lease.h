// Acquires, renews and releases one lock on N independent servers; N = 1 uses the same code. Lease
// is a deterministic state machine: no clock, no I/O, and no randomness except the injected Random.
// It implements the Redlock algorithm from the Redis documentation, refined by tracking a lease end
// per server (core/deadlines.h).
//
//   idle --> acquiring --> holding --> releasing --> ended
//             ^    |          `-> lost --^             ^
//             |    v                                   |
//             |- rolling_back -------------------------' (GaveUp)
//             |    v
//             `- backing_off or suspended
//
// In addition, Release leads to `releasing` from any state, and TryAgain from `holding` or `lost`
// to `rolling_back`.
//
// 1. Acquiring. An attempt asks every server to set the key to a new token. OwnKeys records the
//    keys that it gets, AttemptReplies what the servers say about other runs, and Vote decides from
//    both. If the vote is won, the lease emits Granted.
// 2. Rolling back. Otherwise KeyRelease deletes the keys that the attempt did get, and RetryPolicy
//    decides whether to try again or to emit GaveUp. HolderEvidence helps it to choose the reason.
// 3. Backing off. Backoff joins the wait queues, and decides when the next attempt begins.
// 4. Holding. Renewal renews the keys, and restores missing ones. OwnKeys decides how long the
//    lease is valid. If that time passes, or too many keys are gone, the lease emits Lost.
// 5. Releasing. KeyRelease deletes the keys. Each server then notifies the first waiter in its
//    queue that is still subscribed, which ends that waiter's backoff. Only if the key was deleted,
//    rather than kept or missing, does the server also reserve it for that waiter.
// With an occurrence, OccurrenceProgress makes the same requests read and write its record.
//
// Each of these classes owns its state, and its header has its invariants. What they share about a
// server changes only through the transitions of ServerState. Lease passes each input to the
// classes that the current state concerns, and changes the state. Its own invariants are:
// - Granted is emitted only after a won vote, and the validity is checked before every input.
// - Each attempt has its own token, so a late release never affects a later attempt.
// - The releases of an attempt are sent before the lease backs off, gives up or ends.
// - Lost is final: nothing is acquired or renewed after it, unless COMMAND never ran (TryAgain).
#pragma once

#include "core/backoff.h"
#include "core/key_release.h"
#include "core/renewal.h"
#include "core/vote.h"

namespace redlock::core {

/// A lease is a value that can be copied. Its parts therefore keep no references to each other, and
/// get what they need as arguments.
class Lease {
  friend class model::LeaseText;

 public:
  enum class State {
    idle,          ///< before Begin
    acquiring,     ///< an attempt is in progress
    rolling_back,  ///< releasing the keys of a failed attempt
    backing_off,   ///< until the next attempt
    suspended,     ///< after Suspend, until TryAgain
    holding,       ///< granted, renewing
    lost,          ///< the lease has ended; waiting for Release
    releasing,     ///< after Release
    ended,         ///< final: every input is ignored
  };

  /// `random` must outlive the lease.
  Lease(const LeaseConfig& config, const Random& random);

  /// Handles one input and returns the effects to perform, in order. `now` must never decrease.
  [[nodiscard]] LeaseEffects step(TimePoint now, const LeaseInput& input);
  /// When step(Tick) is due if no other input comes first.
  TimePoint wakeup() const;

  State state() const { return state_; }
  const LeaseConfig& config() const { return context_.config; }
  /// How long connecting, or one reply, may take now before the connection is replaced.
  Duration connect_limit() const;
  /// When the lease ends without a further renewal; past() unless a quorum has our key.
  TimePoint valid_until() const { return current_.keys.valid_until(); }
  /// LeaseConfig::late_at, corrected for forward jumps of the wall clock.
  TimePoint late_at() const { return context_.late_at; }
  /// Whether late_at() had been reached at the last step.
  bool is_late() const { return context_.is_late(); }

  // What the servers have reported, for messages.
  /// The latest reply of `server`. The reference is valid for the lifetime of the lease.
  const ServerReport& report(ServerIndex server) const { return state_of(server).report(); }
  /// Whether a request may have set our key on `server`, and no reply has shown it to be gone.
  bool may_have_key(ServerIndex server) const { return state_of(server).may_have_key(); }
  /// The latest report of another holder, if any.
  const std::optional<ServerReport>& last_held() const { return evidence_.latest(); }
  /// False if the last attempt has failed for lack of servers, so that last_held() is outdated.
  bool is_last_seen_held() const { return retry_.refusal() != Refusal::unavailable; }
  /// Whether an attempt has failed for lack of servers, and is repeated within the outage limit.
  bool waits_for_servers() const { return is_contending() && retry_.waits_for_servers(now()); }
  /// Whether the run waits for the lease of a dead holder to end; see WaitLimits::expiry.
  bool awaits_expiry() const { return is_contending() && retry_.awaits_expiry(); }
  /// An upper bound for the runs ahead of us in the wait queue, as of the last attempt; nullopt if
  /// it is unknown. It includes killed waiters, and those that have left or been served since then.
  std::optional<std::uint64_t> max_runs_ahead() const;
  /// The previous holder, if the last attempt has shown that it ended without recording a result.
  std::optional<PastRun> unfinished_run() const {
    return current_.replies.unfinished_run(context_);
  }

  // The state of the run's occurrence (--once-for, --schedule).
  /// The result of the occurrence: another run's success, or our own ended start; else nullopt.
  const std::optional<Start>& result() const { return occurrence_.result(); }
  /// The starts by other runs that count towards --attempts, from the replies to the last attempt.
  Starts other_starts() const { return occurrence_.other_starts(context_, current_.replies); }
  /// Whether last_held() is a run that has started our occurrence.
  bool is_held_for_occurrence() const { return evidence_.is_among(other_starts()); }
  /// Whether `server` has yet to store result(), or the cancellation of our start.
  bool needs_record(ServerIndex server) const;

 private:
  /// The state that belongs to one attempt. begin_attempt() replaces it as a whole.
  struct CurrentAttempt {
    CurrentAttempt(TimePoint began, std::size_t servers)
        : replies(began, servers),
          vote(servers),
          keys(servers),
          renewal(servers),
          release(servers) {}

    AttemptReplies replies;
    Vote vote;
    OwnKeys keys;
    Renewal renewal;
    KeyRelease release;
    std::optional<Backoff> backoff;  ///< set by begin_backoff()
  };

  // The handlers of the inputs, which core/lease_types.h describes.
  void on(const Begin&);
  void on(const ServerLink& link);
  void on(const ServerReply& reply);
  void on(const Notified& notification);
  void on(const Release& release);
  void on(const TryAgain&);
  void on(const Abandon&);
  void on(const ClockJumped& jump);
  void on(const RenewNow&);
  void on(const Suspend& suspend);
  void on(const Tick&);

  // The handlers of the replies, whose request may belong to an earlier attempt or state.
  void on_acquire_reply(const CompletedRequest& reply);
  void on_renew_reply(const CompletedRequest& reply);
  void on_queue_reply(const CompletedRequest& reply);
  void on_release_reply(const CompletedRequest& reply);

  // The steps of the algorithm, in order. lease.cpp describes each.
  void begin_attempt();
  void send_acquire(std::size_t server);
  void evaluate_vote();
  void fail_attempt(const FailedAttempt& failure);
  void begin_rollback(TimePoint deadline, bool hands_over);
  void finish_rollback();
  void give_up(Refusal why);
  bool requires_lock(Refusal why) const;
  void begin_backoff();
  void join_queues();
  void join_queue(std::size_t server);
  void check_validity(TimePoint before);
  void finish_releasing();

  TimePoint now() const { return context_.now; }
  const ServerState& state_of(ServerIndex server) const {
    return context_.servers.at(server.get());
  }
  /// Whether the state is acquiring, rolling_back or backing_off.
  bool is_contending() const;
  /// Whether the state is holding, lost or releasing.
  bool is_granted_or_ending() const;
  bool is_release_settled() const;
  bool has_other_slot(std::size_t server) const;
  std::uint32_t choose_slot() const;
  Vote::Inputs vote_inputs();

  State state_ = State::idle;
  LeaseContext context_;
  CurrentAttempt current_;
  RetryPolicy retry_;
  HolderEvidence evidence_;
  OccurrenceProgress occurrence_;
  std::uint64_t ticket_ = 0;        ///< our place in the wait queues; 0 until one is assigned
  bool is_suspending_ = false;      ///< the rollback is followed by `suspended`
  bool found_key_missing_ = false;  ///< a release has not found a key that we should have had
  /// When we rejoined a wait queue after the last disconnect from one; never() until we have.
  TimePoint rejoined_at_ = TimePoint::past();
  std::string reported_run_;  ///< the ID of the last Granted::unfinished_run
};

}  // namespace redlock::core
