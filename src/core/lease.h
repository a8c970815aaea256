// Acquires, renews and releases one lock on N independent servers; N = 1 uses the same code. Lease
// is a deterministic state machine: no clock, no I/O, and no randomness except the injected Random.
// It implements the Redlock algorithm from the Redis documentation, refined by tracking a lease end
// per server (core/deadlines.h). Q is the quorum size.
//
// Invariants
// (1) Granted is emitted only while a quorum of servers holds our token of the same attempt, and
//     valid_until() is never later than the Q-th largest lease end.
// (2) Each server has at most one pending request other than a release, followed by at most one
//     release. An overdue request is not resent: its late reply still counts.
// (3) Before the lease gives up, backs off or ends, it sends a release to each server that may
//     have our key (also after a timeout or an error), ordered after every request that could set
//     it.
// (4) Each attempt has its own token, so a late release never affects a later attempt.
// (5) Lost is final: nothing is acquired or renewed after it, unless COMMAND never ran (TryAgain).
// (6) A key that a server has lost is restored (heal) only over an established connection, and only
//     after a quorum of other servers has confirmed the lease through requests sent no earlier than
//     the one that found the key missing. A server that never had the key gets an acquire while the
//     lease is valid; below minimum uptime it refuses, because a restart may have erased a
//     contender's key. With `retakes`, a key lost on too many servers is restored without
//     confirmations, but only within the previous validity and while no other holder is seen.
// (7) When a lease ends or a waiter leaves the wait queue while the lock is free, the servers
//     notify the next waiter. Notifications are only hints: a lost one merely delays that waiter.
// (8) For an occurrence, Granted is emitted only if the replies show no success and fewer than
//     `max_starts` other starts, and after a quorum has recorded our start while holding our key.
// (9) A server on which the job is paused (--pause) grants no attempt, but still renews and
//     restores the key of a granted lease.
// (10) GaveUp is `held` or `contended` only if a quorum has reported one holder, or a pause, just
//     before the end of the wait, and no attempt has failed for lack of servers since.
// (11) Once the run is late, Granted is not emitted, and no acquire that is sent can set a key.
//     GaveUp is `late` only if an attempt that began late has found the lock free on a quorum.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "core/backoff.h"
#include "core/deadlines.h"
#include "core/lease_types.h"

namespace redlock::model {
class LeaseText;  // the model checker in tests/model compares private state
}

namespace redlock::core {

class Lease {
  friend class model::LeaseText;

 public:
  enum class State {
    idle,          ///< before Begin
    acquiring,     ///< an attempt is in progress
    rolling_back,  ///< releasing the keys of a failed attempt
    backing_off,   ///< until the next attempt
    suspended,     ///< after Suspend, until TryAgain
    held,          ///< granted, renewing
    lost,          ///< no longer held; waiting for Release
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
  const LeaseConfig& config() const { return config_; }
  /// The current timeout for connecting or for one reply, after which the connection is replaced.
  Duration connect_limit() const;
  /// past() unless a quorum holds our token.
  TimePoint valid_until() const;
  /// LeaseConfig::late_at, corrected for forward jumps of the wall clock.
  TimePoint late_at() const { return late_at_; }
  /// Whether late_at() had been reached at the last step.
  bool is_late() const { return now_ >= late_at_; }
  /// The latest reply of `server`. The reference is valid for the lifetime of the lease.
  const ServerReport& report(ServerIndex server) const { return servers_.at(server.get()).report; }
  /// Whether a request may have set our key on `server`, and no reply has shown it to be gone.
  bool may_have_key(ServerIndex server) const { return servers_.at(server.get()).may_have_key; }
  /// The latest report of another holder, if any.
  const std::optional<ServerReport>& last_held() const { return last_held_; }
  /// Whether the last failed attempt had enough replies, so that last_held() explains the wait.
  bool is_last_seen_held() const { return last_refusal_ != Refusal::unavailable; }
  /// Whether an attempt has failed for lack of servers, and LeaseConfig::outage_limit has not
  /// ended.
  bool waits_for_servers() const;
  /// The starts of the occurrence by other runs that count, merged from the last attempt's replies.
  Starts other_starts() const;
  /// The success of another run, or the end of our own start; nullopt until there is either.
  const std::optional<Start>& result() const { return result_; }
  /// Whether last_held() is another start of this run's occurrence.
  bool is_held_for_occurrence() const;
  /// The previous holder, if the last attempt has found the lock free on a quorum and the servers'
  /// histories show that this run ended without recording a result.
  std::optional<PastRun> unfinished_run() const;
  /// Whether the server has yet to store result(), or the cancellation of our start.
  bool needs_record(ServerIndex server) const { return needs_record(servers_.at(server.get())); }

 private:
  /// How long a run without --wait retries after a failed attempt.
  enum class Retry {
    never,               ///< the result is definite
    until_outage_limit,  ///< servers are below minimum uptime, or exceed --node-timeout
    briefly,             ///< an error that a restart would explain: 1 s, or until the outage limit
    until_timeout,       ///< there is no result yet
  };
  /// A request that has no reply yet.
  struct PendingRequest {
    RequestId id;
    RequestKind kind = RequestKind::acquire;
    Attempt attempt;     ///< whose token the request carries
    FencingToken fence;  ///< `fence_` when it was sent
    TimePoint sent;      ///< the lease end counts from here
    /// When the request was passed to an established connection; never() until then.
    TimePoint written_at = TimePoint::never();
    bool hand_over = false;                    ///< see Request::hand_over
    std::optional<Start::State> records = {};  ///< the state of Request::start
  };
  /// The last known state of one server.
  struct ServerState {
    // Connection and requests.
    ServerReport report;                            ///< its latest reply
    std::string id;                                 ///< see Outcome::server_id
    std::optional<PendingRequest> pending;          ///< an acquire, heal, renew or queue
    std::optional<PendingRequest> pending_release;  ///< may follow `pending`: invariant (2)
    TimePoint retry_at = TimePoint::never();        ///< when to repeat a request or release
    bool up = false;                                ///< the connection is established
    bool suspect = false;                           ///< see ServerLink

    // Stored data.
    bool holds = false;                       ///< has our token of the current attempt
    bool may_have_key = false;                ///< may have our token of `key_attempt`
    bool in_history = false;                  ///< its history lists this run, but not its end
    Attempt key_attempt;                      ///< the last attempt that may have set a key
    TimePoint lease_end = TimePoint::past();  ///< it certainly keeps our key until then
    FencingToken counter;                     ///< its fencing counter, as far as we know

    // Acquiring.
    FencingToken raise_target;  ///< the last value requested for `counter`
    bool replied = false;       ///< has replied in the current attempt
    /// As reported in the current attempt, with its age at the beginning of that attempt.
    std::optional<PastRun> previous_run;
    bool was_free = false;  ///< the current attempt has found no other holder

    // The occurrence.
    std::optional<Starts> starts;  ///< as reported in the current attempt
    bool has_start = false;        ///< has recorded our start of the current attempt
    bool may_have_start = false;   ///< may list a start of this run as running
    bool has_result = false;       ///< has recorded `result_`, or another success

    // Backing off.
    bool in_queue = false;         ///< may have us in its wait queue, or may have notified us
    bool queue_requested = false;  ///< has got a queue request during this backoff
    bool notified = false;         ///< has notified us during this backoff
    QueueEntry queue_entry;        ///< our place in its wait queue

    // Holding.
    TimePoint confirmed = TimePoint::past();  ///< send time of the last successful renewal
    /// Send time of the request that found our key missing or the server below minimum uptime;
    /// past() if there was none.
    TimePoint missing = TimePoint::past();
    std::uint64_t renewed_in = 0;  ///< the last round with a renew request
    std::uint64_t healed_in = 0;   ///< the last round with a request to restore the key
    int errors = 0;                ///< consecutive failed requests
    bool lost_key = false;         ///< a renewal or release did not find our key
    bool foreign = false;          ///< has another holder's key

    // Releasing.
    bool release_refused = false;  ///< permanent error: do not retry
    bool release_failed = false;   ///< retryable error

    bool replied_with(ReplyCode code) const { return replied && report.reply_code == code; }
    /// Whether its reply in the current attempt is an error that no retry can change.
    bool has_permanent_error() const {
      return replied_with(ReplyCode::refused) || replied_with(ReplyCode::misconfigured) ||
             replied_with(ReplyCode::invalid_record);
    }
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

  // Acquiring (lease_acquire.cpp).
  /// Chooses a slot and a new token, forgets the previous votes, and sends the acquires.
  void begin_attempt();
  /// The slot for the next attempt, counted from 0.
  std::uint32_t choose_slot() const;
  /// Counts the servers that reported this slot free in the current or just finished attempt.
  std::size_t free_count(std::uint32_t slot) const;
  /// Whether a quorum has reported the same slot free; false without --slots.
  bool sees_free_slot() const;
  /// Whether the server may still hold our key for another slot, which has to be released before
  /// the next acquire.
  bool has_other_slot(const ServerState& server) const;
  /// Does nothing while the server has a pending request, or once it has replied in this attempt.
  void send_acquire(std::size_t index);
  /// Records the reply to an acquire or heal, which may belong to an earlier attempt.
  void handle_acquire_reply(std::size_t index, const PendingRequest& request,
                            const Outcome& outcome);
  /// Notes that the server has set our key, and until when it keeps it.
  void record_grant(ServerState& server, const PendingRequest& request, const Outcome& outcome);
  /// Grants the lease or fails the attempt as soon as no pending reply can change its result.
  void evaluate_attempt();
  /// Detects definite errors: a server listed twice would vote twice, and a Sentinel never votes.
  bool detect_invalid_list();
  /// Whether another running holder's remaining TTL exceeds our TTL. A restarted server may have
  /// lost that holder's key and yet satisfy the minimum uptime derived from our TTL.
  bool other_holder_outlasts_ttl() const;
  /// After a won vote: grants the lease, or first raises the fencing counters that are behind.
  void grant_or_raise();
  /// Raises the server's counter to `fence_` with a renew, which also records our start.
  void send_raise(std::size_t index);
  /// Whether a decided vote still waits for slow servers, for 1/`fraction` of the time it took.
  bool waits_for_stragglers(std::int64_t fraction);
  /// Emits Granted, or fails the attempt if too little of the lease is left to start COMMAND.
  void grant();
  /// Begins to release the keys of this attempt; finish_rollback() decides what follows.
  void fail_attempt(Refusal why, Retry retry);
  /// Why the attempt has failed, judged by the replies alone.
  Refusal refusal_of_votes() const;
  /// How many servers have reported this holder in the current attempt.
  std::size_t held_count(const std::string& holder_id) const;
  /// The largest number of servers held by any single other holder.
  std::size_t max_held_by_other() const;
  /// Whether a quorum reports the same holder; with several slots, for every slot.
  bool is_held() const;
  /// Whether all blocking keys are pauses or were kept after a run. Unlike the key of a contender,
  /// even one such key is a reason not to run.
  bool is_blocked_on_purpose() const;
  /// How many servers have reported a pause (--pause) in their latest reply.
  std::size_t paused_count() const;
  /// Stores `report` as last_held(), unless the other servers describe the holder better.
  void set_last_held(const ServerReport& report);
  /// Whether a holder may have a quorum that includes servers which this host cannot use. Its token
  /// stays the same, whereas that of a contender changes with each attempt.
  bool may_be_held_on_unreachable() const;
  /// How many servers have granted this attempt.
  std::size_t grant_count() const;
  /// How many servers have replied with `code` in the current attempt.
  std::size_t count_replies(ReplyCode code) const;
  /// wakeup() during an attempt.
  TimePoint acquiring_wakeup() const;

  // The occurrence (lease_occurrence.cpp).
  /// Makes `request` read the record of the occurrence, or write our start or its result.
  void add_occurrence(Request& request, const ServerState& server) const;
  /// Whether our release notifies all waiters of the occurrence on this server, because none of
  /// them can start it any more. Otherwise only the next waiter is notified.
  bool ends_occurrence(const ServerState& server) const;
  /// Takes the record of the occurrence from a reply; a success in it becomes `result_`.
  void read_starts(ServerState& server, const PendingRequest& request, const Outcome& outcome);
  /// How many servers have reported their record in the current attempt.
  std::size_t records_read() const;
  /// Whether the attempt still waits for the records of slow servers. Starts that wait.
  bool waits_for_records();
  /// When the current attempt is aborted.
  TimePoint attempt_deadline() const;
  /// Whether the replies prove that the occurrence has used up --attempts (core/exhaustion.h).
  bool is_exhausted() const;
  /// Whether a start of another run has no result, but may still be cancelled or completed.
  bool awaits_unfinished_start() const;
  /// Whether the current attempt began late, so that it only reads.
  bool is_late_attempt() const { return attempt_began_ >= late_at_; }
  /// Whether a late attempt has had the replies with which a timely one would have won the vote.
  bool is_free_too_late() const;
  /// Whether a late attempt has found a pause or other work, so that waiting serves no purpose. A
  /// late run still waits for the result of another start of its occurrence.
  bool is_held_too_late() const;
  /// Whether the holder may be about to record a start of our occurrence, or to release the lock
  /// without one. Until then it is unknown whether giving up would drop the occurrence.
  bool awaits_start_of_holder() const;
  /// Whether the server has yet to record our start of the current attempt.
  bool lacks_start(const ServerState& server) const { return config_.once && !server.has_start; }
  /// Sets `result_` to the end of our start, unless COMMAND was not executed.
  void set_own_result(const Verdict& verdict);
  /// Whether a release has to carry `result_`, or the cancellation of our start, to this server.
  bool needs_record(const ServerState& server) const;
  /// Notes that the server has executed `request`, and so stored the start that it carried.
  static void confirm_record(ServerState& server, const PendingRequest& request);
  /// Whether a quorum has stored the result of our start; true if there is none.
  bool is_result_recorded() const;

  // Timeouts and retries before the lock is granted (lease_retry.cpp).
  /// Starts the time for acquiring the lock: --wait or, without it, --connect-timeout and the
  /// outage limit.
  void start_budget();
  /// The end of LeaseConfig::outage_limit.
  TimePoint outage_deadline() const { return began_at_ + config_.outage_limit; }
  /// Whether this run has waited for its servers, and the outage limit has not ended. Other runs
  /// may then still be waiting, with a key or a start from a request whose reply was lost.
  bool is_after_outage() const { return has_seen_outage_ && now_ < outage_deadline(); }
  /// Instead of giving up without a result, for example at the end of --wait: continues until the
  /// outage limit, like a run without --wait.
  void continue_without_wait();
  /// Flags the servers whose reply is late, so that the attempt stops waiting for them.
  void mark_overdue();
  /// When the server's reply becomes overdue; never() if none is expected. The default timeout
  /// adapts to the observed latency, up to the renewal interval.
  TimePoint overdue_at(const ServerState& server) const;
  /// How long a run without --wait retries after this refusal, given the servers' errors.
  Retry retry_for(Refusal why) const;
  /// Sets the latest start of the next attempt, and whether it skips the backoff.
  void plan_retry(Retry retry);
  /// Whether the last vote was split and the run IDs decide who retries first. Once the lock has
  /// had a holder, the wait queue determines the order instead.
  bool breaks_tie() const;
  /// Whether this run retries first: of the contenders that hold a server, and so see each other,
  /// it has the smallest ID.
  bool wins_tie() const;
  /// The delay before the next attempt if no notification arrives. It grows with each call.
  Duration next_backoff();
  /// The minimum of that delay while is_after_outage().
  Duration outage_backoff() const;

  // Between two attempts (lease_wait.cpp).
  /// After a failed attempt: retries, backs off, suspends, or gives up with GaveUp.
  void finish_rollback();
  /// Notes when a quorum has reported another holder, if the current replies show one.
  void confirm_holder();
  /// How old a quorum's report of the holder may be when the wait ends, for the result to be
  /// `held`. An attempt takes at most half of this time.
  Duration max_evidence_age() const;
  /// The result of a run that gives up although a later attempt could succeed: invariant (10).
  Refusal conclude() const;
  /// Whether so many attempts have followed each other at once that a backoff is mandatory.
  bool is_throttled() const;
  /// Removes our wait queue entries before giving up, then continues with finish_rollback().
  void leave_queues();
  /// Emits Suspended.
  void finish_suspending();
  /// Draws the random delays of this backoff and joins the wait queues.
  void begin_backoff();
  /// Sets the end of the backoff: the next poll, the holder's expiry, or our turn after a
  /// notification, whichever comes first.
  void plan_next_attempt();
  /// Joins the server's wait queue, once per backoff, if it reported another holder. A server that
  /// is free or did not reply would send no notification.
  void send_queue(std::size_t index);
  /// Records our place in the server's queue and its current holder.
  void handle_queue_reply(ServerState& server, const PendingRequest& request,
                          const Outcome& outcome);
  /// Forgets our queue entry after a disconnect, since a server notifies only connected waiters.
  void drop_queue_entry(ServerState& server);
  /// How many waiters are ahead of us: a quorum of the servers reports no more than this.
  std::int64_t ahead() const;
  /// When enough of the blocking keys will have expired for a quorum to be free.
  TimePoint quorum_free_at() const;

  // Holding (lease_hold.cpp).
  /// Sends each idle server the request that is due: a renewal, or one that restores our key.
  void renew_and_heal();
  /// Makes a renewal due on every server.
  void begin_round();
  /// Rate limit for rounds that begin early, for example to collect confirmations for a heal.
  Duration min_round_interval() const;
  /// Extends the server's lease end, notes that it has lost our key, or schedules a retry.
  void handle_renew_reply(ServerState& server, const PendingRequest& request,
                          const Outcome& outcome);
  /// Handles the reply to an acquire or heal while the lease is held.
  void handle_heal_reply(std::size_t index, const PendingRequest& request, const Outcome& outcome);
  /// Sets when a failed request is repeated within the current round, if at all.
  void schedule_retry(ServerState& server);
  /// Counts the servers that renewed the key in this round through requests sent no earlier than
  /// the one that found it absent on the server `missing`. That server is not counted.
  std::size_t confirmations(const ServerState& missing) const;
  /// Whether to try to restore our key on this server now, which is done once per round. A server
  /// that lost the key or is below minimum uptime needs confirmations first.
  bool is_due_for_healing(const ServerState& server) const;
  /// Which request a server without our key gets: invariant (6).
  RequestKind restore_request_kind(const ServerState& server) const;
  /// Begins the next round early, unless the current round can still confirm the heal.
  void request_confirmations(const PendingRequest& found_missing);
  /// Emits Extended or Lost, or begins a retake. `before` is valid_until() before this input.
  void evaluate_lease(TimePoint before);
  /// Whether a server that has lost our key has another holder's key instead.
  bool is_key_replaced() const;
  /// Whether the key was lost on too many servers and is being set again (`retakes`).
  bool is_retaking() const { return retake_until_ > TimePoint::past(); }
  /// Tries to restore a quorum before `until`, the end of the previous validity.
  void begin_retaking(TimePoint until);
  /// Emits Retaken with the new fencing token.
  void finish_retaking();
  /// wakeup() while the lease is held.
  TimePoint held_wakeup() const;

  // Releasing (lease_release.cpp).
  /// Sends the releases and awaits them until `end`; those of lagging servers only for `linger`.
  void begin_releases(TimePoint end, Duration linger);
  /// Sends or repeats the release on each server that needs one and has not refused it.
  void send_due_releases();
  /// Repeats the releases that have failed during an outage. The next acquires wait for them.
  void repeat_releases();
  /// Whether the server may have our key, has a pending request that sets it, still needs the run's
  /// result, or has a wait queue entry to remove.
  bool needs_release(const ServerState& server) const;
  /// Updates the holder from the reply to leaving the queue, because the last poll may be stale.
  void record_last_holder(ServerState& server, const PendingRequest& request,
                          const Outcome& outcome);
  /// Notes that the server no longer has our key, or whether to retry the release.
  void handle_release_reply(ServerState& server, const PendingRequest& request,
                            const Outcome& outcome);
  /// Whether all releases are done, or a quorum is free and only lagging servers remain.
  bool releases_settled() const;
  /// Whether the server can be ignored once the lock is free: its release failed or timed out, or
  /// follows a pending request and will execute after we exit, or it never received a request.
  bool is_lagging(const ServerState& server) const;
  /// Once the lock is free on a quorum, the other servers get this long to reply.
  Duration max_linger() const;
  /// Ends the lease and emits Released.
  void finish_releasing();
  /// Why a granted lease was already lost when it was released; nullopt if it was not.
  std::optional<Loss> loss_found_on_release() const;
  /// wakeup() in the states in which releases may be pending.
  TimePoint release_wakeup() const;

  // All phases (lease.cpp).
  /// Whether such a request can create our key.
  static bool sets_key(RequestKind kind);
  /// Emits Send with a request for the token of `attempt`, and records it as pending.
  void send(std::size_t index, RequestKind kind, Attempt attempt);
  /// How much longer the lock stays taken after the release.
  Duration kept_for() const;
  /// How long a key that is set or renewed now must live, regardless of the TTL.
  Duration min_key_life() const;
  /// Notes that `request` has reached a connection. From now on the server may execute it, even if
  /// no reply arrives.
  static void record_written(ServerState& server, const PendingRequest& request);
  /// Makes `outcome` the server's latest report.
  void record_reply(ServerState& server, const PendingRequest& request,
                    const Outcome& outcome) const;
  /// Another list entry that is known to be the same server as `index`.
  std::optional<std::size_t> find_duplicate(std::size_t index) const;
  /// The delay after an error or a timeout: randomized to desynchronize contenders, and just long
  /// enough to avoid a busy loop during a short outage.
  Duration error_backoff() const;
  /// How many servers satisfy `predicate`, a function or a member of ServerState.
  template <class Predicate>
  std::size_t count_servers(const Predicate& predicate) const {
    return static_cast<std::size_t>(std::ranges::count_if(servers_, predicate));
  }
  /// The number of servers that form a majority.
  std::size_t quorum() const { return quorum_of(servers_.size()); }

  // All phases.
  const LeaseConfig config_;
  const Random& random_;
  State state_ = State::idle;
  TimePoint now_ = TimePoint::past();  ///< the time of the current step
  std::vector<ServerState> servers_;   ///< by ServerIndex
  std::uint64_t next_request_ = 1;     ///< the ID of the next request
  TimePoint phase_end_ =
      TimePoint::never();  ///< deadline of rolling_back, backing_off or releasing
  LeaseEffects effects_;   ///< of the current step

  // The current attempt.
  Attempt attempt_;                              ///< determines the token and the slot
  FencingToken fence_;                           ///< our fencing token; 0 until the vote is won
  TimePoint attempt_began_ = TimePoint::past();  ///< when its first acquires were sent
  /// End of the wait for the remaining replies once the vote is decided.
  TimePoint stragglers_until_ = TimePoint::never();
  Duration vote_duration_;  ///< how long the last failed attempt took

  // The occurrence.
  std::optional<Start> result_;  ///< see result()
  /// End of the current attempt's wait for the records of the remaining servers.
  TimePoint records_until_ = TimePoint::never();
  /// The servers' separate counts of the starts have caused an attempt to fail.
  bool ignores_server_counts_ = false;
  TimePoint late_at_ = config_.late_at;  ///< see late_at()

  // Retry policy.
  TimePoint began_at_ = TimePoint::past();  ///< the time of Begin
  bool has_seen_outage_ = false;            ///< see is_after_outage()
  /// Whether the run waits for another holder (--wait); see continue_without_wait().
  bool waits_ = config_.wait > Duration();
  Backoff backoff_;                            ///< the growing part of next_backoff()
  TimePoint give_up_at_ = TimePoint::never();  ///< see start_budget()
  /// Without --wait: the latest start of the next attempt; never() if there is none.
  TimePoint retry_by_ = TimePoint::never();
  /// Start of the current series of Retry::briefly failures; never() outside such a series.
  TimePoint failing_since_ = TimePoint::never();
  std::optional<ServerReport> last_held_;  ///< see last_held()
  /// The last holder, or pause, that a quorum has reported.
  std::optional<ServerReport> confirmed_holder_;
  /// When a quorum first and last reported one other holder; never() and past() until then.
  TimePoint first_held_at_ = TimePoint::never();
  TimePoint last_held_at_ = TimePoint::past();
  Refusal last_refusal_ = Refusal::unavailable;  ///< why the last attempt failed
  int rapid_attempts_ = 0;      ///< consecutive attempts, each begun right after the previous one
  int ties_ = 0;                ///< split votes to which the tie-break was applied
  bool skips_backoff_ = false;  ///< the next attempt begins right after the rollback
  bool suspending_ = false;     ///< after the rollback, wait for TryAgain

  // Backing off between attempts.
  TimePoint backoff_began_ = TimePoint::past();  ///< the poll intervals count from here
  Duration poll_interval_;                       ///< poll interval if no notification is expected
  Duration queued_poll_interval_;                ///< poll interval if one is expected
  Duration jitter_;  ///< spreads contenders that wait for the same expiry
  TimePoint throttled_until_ = TimePoint::past();  ///< no attempt before this, even if notified
  TimePoint notified_attempt_at_ = TimePoint::never();  ///< after a notification that we are next
  /// When the waiters notified ahead of us have used up their turns.
  TimePoint standby_until_ = TimePoint::never();
  std::optional<std::uint32_t> notified_slot_;  ///< the slot that was announced as free
  std::uint64_t ticket_ = 0;                    ///< for the wait queues; 0 until one is assigned

  // Holding.
  std::uint64_t round_ = 0;                       ///< renewal round; the acquisition is round 0
  TimePoint round_began_ = TimePoint::past();     ///< when `round_` began
  TimePoint next_round_at_ = TimePoint::never();  ///< when the next round is due
  TimePoint retake_until_ = TimePoint::past();    ///< past() unless a retake is in progress
  /// The end of config_.min_hold; past() unless that exceeds the TTL.
  TimePoint hold_until_ = TimePoint::past();

  // Rolling back and releasing.
  TimePoint keep_until_ = TimePoint::past();  ///< see Release
  std::optional<RunEnd> end_;                 ///< set if COMMAND was run
  /// Lagging servers are awaited until then, even if the lock is free on a quorum.
  TimePoint linger_until_ = TimePoint::never();
  bool handing_over_ = false;  ///< see Request::hand_over
  bool untouched_ = true;      ///< see Released
};

}  // namespace redlock::core
