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
  const ServerReport& report(ServerIndex server) const { return servers_.at(server.get()).report; }
  bool may_have_key(ServerIndex server) const { return servers_.at(server.get()).may_have_key; }
  /// The latest report of another holder, if any.
  const std::optional<ServerReport>& last_held() const { return last_held_; }
  /// Whether the last failed attempt had enough replies, so that last_held() explains the wait.
  bool is_last_seen_held() const { return last_refusal_ != Refusal::unavailable; }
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
    never,          ///< the result is definite
    briefly,        ///< an error that a quick restart would explain
    until_timeout,  ///< there is no result yet
  };
  struct PendingRequest {
    RequestId id;
    RequestKind kind = RequestKind::acquire;
    Attempt attempt;
    FencingToken fence;
    TimePoint sent;
    /// When the request was passed to an established connection; never() until then.
    TimePoint written_at = TimePoint::never();
    bool hand_over = false;
    std::optional<Start::State> records = {};  ///< the state of Request::start
  };
  /// The last known state of one server.
  struct ServerState {
    // Connection and requests.
    ServerReport report;
    std::string id;                         ///< see Outcome::server_id
    std::optional<PendingRequest> pending;  ///< an acquire, heal, renew or queue
    std::optional<PendingRequest> pending_release;
    TimePoint retry_at = TimePoint::never();  ///< of a failed request, or of a release
    bool up = false;
    bool suspect = false;  ///< see ServerLink

    // Stored data.
    bool holds = false;         ///< has our token of the current attempt
    bool may_have_key = false;  ///< may have our token of `key_attempt`
    bool in_history = false;    ///< its history lists this run, but not its end
    Attempt key_attempt;
    TimePoint lease_end = TimePoint::past();
    FencingToken counter;

    // Acquiring.
    FencingToken raise_target;  ///< the last value requested for `counter`
    bool replied = false;       ///< in the current attempt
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
    bool queue_requested = false;  ///< during this backoff
    bool notified = false;         ///< during this backoff
    QueueEntry queue_entry;

    // Holding.
    TimePoint confirmed = TimePoint::past();  ///< send time of the last successful renewal
    /// Send time of the request that found our key missing or the server below minimum uptime;
    /// past() if there was none.
    TimePoint missing = TimePoint::past();
    std::uint64_t renewed_in = 0;  ///< the last round with a renew request
    std::uint64_t healed_in = 0;   ///< the last round with a request to restore the key
    int errors = 0;                ///< consecutive
    bool lost_key = false;         ///< a renewal or release did not find our key
    bool foreign = false;          ///< has another holder's key

    // Releasing.
    bool release_refused = false;  ///< permanent error: do not retry
    bool release_failed = false;   ///< retryable error

    bool replied_with(ReplyCode code) const { return replied && report.reply_code == code; }
  };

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
  void begin_attempt();
  std::uint32_t choose_slot() const;
  std::size_t free_count(std::uint32_t slot) const;
  bool sees_free_slot() const;
  bool has_other_slot(const ServerState& server) const;
  void send_acquire(std::size_t index);
  void handle_acquire_reply(std::size_t index, const PendingRequest& request,
                            const Outcome& outcome);
  void record_grant(ServerState& server, const PendingRequest& request, const Outcome& outcome);
  void evaluate_attempt();
  bool detect_invalid_list();
  bool other_holder_outlasts_ttl() const;
  void grant_or_raise();
  void send_raise(std::size_t index);
  bool waits_for_stragglers(std::int64_t fraction);
  void grant();
  void fail_attempt(Refusal why, Retry retry);
  Refusal refusal_of_votes() const;
  std::size_t held_count(const std::string& holder_id) const;
  std::size_t max_held_by_other() const;
  bool is_held() const;
  bool is_blocked_on_purpose() const;
  std::size_t paused_count() const;
  void set_last_held(const ServerReport& report);
  bool may_be_held_on_unreachable() const;
  std::size_t grant_count() const;
  std::size_t count_replies(ReplyCode code) const;
  TimePoint acquiring_wakeup() const;

  // The occurrence (lease_occurrence.cpp).
  void add_occurrence(Request& request, const ServerState& server) const;
  bool ends_occurrence(const ServerState& server) const;
  void read_starts(ServerState& server, const PendingRequest& request, const Outcome& outcome);
  std::size_t records_read() const;
  bool waits_for_records();
  TimePoint attempt_deadline() const;
  bool is_exhausted() const;
  bool awaits_start_of_holder() const;
  bool lacks_start(const ServerState& server) const { return config_.once && !server.has_start; }
  void set_own_result(const Verdict& verdict);
  bool needs_record(const ServerState& server) const;
  static void confirm_record(ServerState& server, const PendingRequest& request);
  bool is_result_recorded() const;

  // Timeouts and retries before the lock is granted (lease_retry.cpp).
  void start_budget();
  void mark_overdue();
  TimePoint overdue_at(const ServerState& server) const;
  Retry retry_for(Refusal why) const;
  void plan_retry(Retry retry);
  bool breaks_tie() const;
  bool wins_tie() const;
  Duration next_backoff();

  // Between two attempts (lease_wait.cpp).
  void finish_rollback();
  void confirm_holder();
  Duration max_evidence_age() const;
  Refusal conclude() const;
  bool is_throttled() const;
  void leave_queues();
  void finish_suspending();
  void begin_backoff();
  void plan_next_attempt();
  void send_queue(std::size_t index);
  void handle_queue_reply(ServerState& server, const Outcome& outcome);
  void drop_queue_entry(ServerState& server);
  std::int64_t ahead() const;
  TimePoint quorum_free_at() const;

  // Holding (lease_hold.cpp).
  void renew_and_heal();
  void begin_round();
  Duration min_round_interval() const;
  void handle_renew_reply(ServerState& server, const PendingRequest& request,
                          const Outcome& outcome);
  void handle_heal_reply(std::size_t index, const PendingRequest& request, const Outcome& outcome);
  void schedule_retry(ServerState& server);
  std::size_t confirmations(const ServerState& missing) const;
  bool is_due_for_healing(const ServerState& server) const;
  RequestKind restore_request_kind(const ServerState& server) const;
  void request_confirmations(const PendingRequest& found_missing);
  void evaluate_lease(TimePoint before);
  bool is_key_replaced() const;
  bool is_retaking() const { return retake_until_ > TimePoint::past(); }
  void begin_retaking(TimePoint until);
  void finish_retaking();
  TimePoint held_wakeup() const;

  // Releasing (lease_release.cpp).
  void begin_releases(TimePoint end, Duration linger);
  void send_due_releases();
  bool needs_release(const ServerState& server) const;
  void record_last_holder(ServerState& server, const Outcome& outcome);
  void handle_release_reply(ServerState& server, const PendingRequest& request,
                            const Outcome& outcome);
  bool releases_settled() const;
  bool is_lagging(const ServerState& server) const;
  Duration max_linger() const;
  void finish_releasing();
  std::optional<Loss> loss_found_on_release() const;
  TimePoint release_wakeup() const;

  static bool sets_key(RequestKind kind);
  void send(std::size_t index, RequestKind kind, Attempt attempt);
  Duration kept_for() const;
  Duration min_key_life() const;
  static void record_written(ServerState& server, const PendingRequest& request);
  void record_reply(ServerState& server, const Outcome& outcome) const;
  /// Another list entry that is known to be the same server as `index`.
  std::optional<std::size_t> find_duplicate(std::size_t index) const;
  Duration error_backoff() const;
  template <class Predicate>
  std::size_t count_servers(const Predicate& predicate) const {
    return static_cast<std::size_t>(std::ranges::count_if(servers_, predicate));
  }
  std::size_t quorum() const { return quorum_of(servers_.size()); }

  // All phases.
  const LeaseConfig config_;
  const Random& random_;
  State state_ = State::idle;
  TimePoint now_ = TimePoint::past();
  std::vector<ServerState> servers_;
  std::uint64_t next_request_ = 1;
  TimePoint phase_end_ =
      TimePoint::never();  ///< deadline of rolling_back, backing_off or releasing
  LeaseEffects effects_;

  // The current attempt.
  Attempt attempt_;
  FencingToken fence_;
  TimePoint attempt_began_ = TimePoint::past();
  /// End of the wait for the remaining replies once the vote is decided.
  TimePoint stragglers_until_ = TimePoint::never();
  Duration vote_duration_;  ///< of the last failed attempt

  // The occurrence.
  std::optional<Start> result_;
  /// End of the current attempt's wait for the records of the remaining servers.
  TimePoint records_until_ = TimePoint::never();
  /// The servers' separate counts of the starts have caused an attempt to fail.
  bool ignores_server_counts_ = false;

  // Retry policy.
  Backoff backoff_;
  TimePoint give_up_at_ = TimePoint::never();
  /// Without --wait: the latest start of the next attempt; never() if there is none.
  TimePoint retry_by_ = TimePoint::never();
  /// Start of the current series of Retry::briefly failures; never() outside such a series.
  TimePoint failing_since_ = TimePoint::never();
  std::optional<ServerReport> last_held_;
  /// The last holder, or pause, that a quorum has reported.
  std::optional<ServerReport> confirmed_holder_;
  /// When a quorum first and last reported one other holder; never() and past() until then.
  TimePoint first_held_at_ = TimePoint::never();
  TimePoint last_held_at_ = TimePoint::past();
  Refusal last_refusal_ = Refusal::unavailable;
  int rapid_attempts_ = 0;      ///< consecutive attempts, each begun right after the previous one
  int ties_ = 0;                ///< split votes to which the tie-break was applied
  bool skips_backoff_ = false;  ///< the next attempt begins right after the rollback
  bool suspending_ = false;     ///< after the rollback, wait for TryAgain

  // Backing off between attempts.
  TimePoint backoff_began_ = TimePoint::past();
  Duration poll_interval_;         ///< poll interval if no notification is expected
  Duration queued_poll_interval_;  ///< poll interval if one is expected
  Duration jitter_;                ///< spreads contenders that wait for the same expiry
  TimePoint throttled_until_ = TimePoint::past();  ///< applies even after a notification
  TimePoint notified_attempt_at_ = TimePoint::never();
  /// When the waiters notified ahead of us have used up their turns.
  TimePoint standby_until_ = TimePoint::never();
  std::optional<std::uint32_t> notified_slot_;
  std::uint64_t ticket_ = 0;  ///< for the wait queues; 0 until one is assigned

  // Holding.
  std::uint64_t round_ = 0;  ///< renewal round; the acquisition is round 0
  TimePoint round_began_ = TimePoint::past();
  TimePoint next_round_at_ = TimePoint::never();
  TimePoint retake_until_ = TimePoint::past();  ///< past() unless a retake is in progress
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
