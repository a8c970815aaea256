// The lease acquires, renews and releases one lock over N independent servers; N = 1 is the same
// code. It is pure: the same inputs give the same effects; it has no clock, no socket and no
// randomness but the injected Random. The algorithm is that of the Redlock page of the Redis
// documentation, made exact by a lease end for each server (core/validity.h).
//
// Invariants
// (1) Granted is emitted only while a quorum of servers holds our token of the same attempt, and
//     valid_until() never lies after the Q-th largest lease end.
// (2) A server has at most one unanswered request of ours that is not a release, and behind it at
//     most one release. Silence is no reason to ask again: a late answer still counts.
// (3) Before the lease gives up, pauses or ends, it sends a release to each server that may have
//     our key, as after silence or an error, behind every request that could have set it.
// (4) Each attempt has its own token, so a late release never touches a later attempt.
// (5) Lost is final: nothing is acquired or renewed after it, unless COMMAND never ran (TryAgain).
// (6) A key that a server has lost is put back there (heal) only over a standing connection, and
//     only after a quorum of other servers has confirmed the lease by requests sent no earlier than
//     the one that found the key missing. A server that never had it is asked to take it while the
//     lease is valid, but refuses if it is so young that it may have forgotten a rival. With
//     `retakes`, a key that has vanished from too many servers is put back without confirmations,
//     until the lease that it had would end and as long as no other holder is seen.
// (7) When a lease ends or a waiter leaves the waiting line, and the lock is free then, the servers
//     call the next waiter. The call is only a hint: without it the next one comes later.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "core/node_io.h"
#include "core/random.h"
#include "core/timing.h"
#include "core/validity.h"

namespace redlock::model {
class LeaseText;  // the exhaustive search in tests/model has to see when two states are equal
}

namespace redlock::core {

struct LeaseConfig {
  std::size_t nodes = 1;
  /// How many runs may hold the lock at the same time, each with a key of its own.
  std::uint32_t slots = 1;
  Timing timing;
  /// How long to keep trying while the lock is not available. Zero: until a definite answer, within
  /// timing.connect_timeout. Infinite: for ever.
  Duration wait;
  /// Whether to use the servers' waiting lines. Without them a waiter only polls.
  bool lines = true;
  /// Whether to take the key again when it has vanished from too many servers under a lease.
  bool retakes = false;
  /// The key outlives its holder until this long after the grant. The validity is not affected.
  Duration min_hold = {};
  /// This run's Outcome::holder_id as others see it, which breaks the tie after a split vote. If it
  /// is empty, random pauses do.
  std::string id = {};
};

/// Why a lock was not obtained.
enum class Refusal {
  held,           ///< a quorum says that another run holds it; of several slots, each is held
  contended,      ///< another run has or had it, although no quorum says so (for every slot)
  split,          ///< a quorum answered, but nobody is known to have won it
  unavailable,    ///< too few servers answered, or were able to grant it
  denied,         ///< credentials or rights are missing on too many servers
  misconfigured,  ///< too many servers cannot hold a lock, or the list names one server twice
};

/// Why a lease was lost.
enum class Loss {
  expired,  ///< it could not be renewed in time
  foreign,  ///< too many servers have lost the key, and one of them has somebody else's
  gone,     ///< the key vanished from too many servers
};

// Inputs. Begin comes first and once.
struct Begin {};
/// The connection to a server stands (`up`), and what waited for it is sent now; or it broke.
struct NodeLink {
  NodeIndex node;
  bool up = false;
  /// The list may name this server twice or be wrong in another way: the attempt waits for its
  /// answer even when a quorum has granted.
  bool doubtful = false;
};
struct NodeAnswer {
  NodeIndex node;
  RequestId request;
  Outcome outcome;
};
/// A server says that the lock, or this slot of it, is free. It is our turn now or, if `turns` is
/// not 0, after that many turns, should the waiters called before us not come.
struct Called {
  NodeIndex node;
  std::uint32_t turns = 0;
  std::uint32_t slot = 0;
};
/// Release everything, whatever is going on, within `limit`. The lock of a lease that is held stays
/// taken until `keep_until`, although we end; never(): what we have is left to expire.
struct GiveBack {
  Duration limit;
  TimePoint keep_until = TimePoint::past();
  /// Told to all servers that have granted us the lock, also to those that have lost it since.
  std::optional<RunEnd> end = {};
};
/// COMMAND could not be started in time: release what is held and begin a new attempt. After
/// StandBack: begin the next attempt.
struct TryAgain {};
/// End at once and leave the rest to the ttl.
struct Abandon {};
/// Since the last turn the wall clock has moved `missed` further than ours: somebody set it, or
/// this machine was paused without our clock noticing.
struct TimeSlipped {
  Duration missed;
};
/// Renew what is held now, whenever the next renewal is due.
struct RenewNow {};
/// Release what an attempt has got, within `limit`, and then do nothing until TryAgain: this
/// process is about to be stopped.
struct StandBack {
  Duration limit;
};
/// Only time has passed.
struct Tick {};

using LeaseInput = std::variant<Begin, NodeLink, NodeAnswer, Called, GiveBack, TryAgain, Abandon,
                                TimeSlipped, RenewNow, StandBack, Tick>;

// Effects.
struct Send {
  NodeIndex node;
  Request request;
};
/// The lease is held, with at least one renewal interval left before the stop line.
struct Granted {
  Attempt attempt;
  TimePoint valid_until;
  FencingToken fence;
};
/// valid_until has changed. It moves backwards only when servers have lost the key.
struct Extended {
  TimePoint valid_until;
};
struct Lost {
  Loss why;
};
/// The key had vanished and is ours again. COMMAND still has an older fencing token than `fence`.
struct Retaken {
  FencingToken fence;
};
struct GaveUp {
  Refusal why;
  /// A server named a holder whose lease may still last.
  bool seen_held = false;
};
/// The end after GiveBack. `everywhere`: no server can still have our key. `free`: a quorum of them
/// cannot, so that the next run can get the lock (after `keep_until`). `untouched`: no server had
/// lost our key before we released it. `loss`: so many had that the lease was over, unnoticed.
struct Released {
  bool everywhere = true;
  bool free = true;
  bool untouched = true;
  std::optional<Loss> loss = {};
};

/// StandBack is done; the lease waits for TryAgain.
struct StoodBack {};

using LeaseEffect =
    std::variant<Send, Granted, Extended, Lost, Retaken, GaveUp, Released, StoodBack>;
using LeaseEffects = std::vector<LeaseEffect>;

/// What one server said last: an attempt counts its votes from this, and messages report it.
struct NodeReport {
  Answer answer = Answer::unknown;
  Duration remaining;
  std::string holder;
  std::string holder_id;
  std::vector<std::string> slots;
  bool calls_next = false;
  bool runs = false;
  bool finished = false;
  bool transient = false;
  std::string reason;
  /// `reason` and `holder` of the previous attempt.
  std::string previous_reason;
  std::string previous_holder;
  /// How long its last reply to an acquire took: on the wire, and including the time to connect.
  Duration round_trip;
  Duration latency;
  /// Its reply is overdue.
  bool silent = false;
  /// We have no right to ask the server how long it has been up.
  bool uptime_hidden = false;
  /// When it was said.
  TimePoint said;
  /// Since when it owes a useful answer, counted from the first of the requests in a row that are
  /// unanswered or failed. never() if it owes none.
  TimePoint wanting_since = TimePoint::never();
  /// Another entry of the list that is the same server.
  std::optional<NodeIndex> twin;

  /// Whether the holder's lease may still last, by the ttl that the server reported.
  bool may_be_held(TimePoint now) const { return said + remaining > now; }
};

class Lease {
  friend class model::LeaseText;

 public:
  enum class State {
    idle,       ///< before Begin
    acquiring,  ///< an attempt is on its way
    clearing,   ///< a failed attempt is being undone
    pausing,    ///< until the next attempt
    aside,      ///< stood back; until TryAgain
    held,       ///< granted, renewing
    lost,       ///< no longer held; waits to be told to give back what is left
    releasing,  ///< giving back
    ended,      ///< nothing more will happen; every input is ignored
  };

  /// `random` must outlive the lease.
  Lease(const LeaseConfig& config, const Random& random);

  /// Takes one input at the time `now`, which never goes backwards, and returns what to do about
  /// it, in order.
  [[nodiscard]] LeaseEffects step(TimePoint now, const LeaseInput& input);
  /// When step(Tick) is due if no other input comes first.
  TimePoint wakeup() const;

  State state() const { return state_; }
  const LeaseConfig& config() const { return config_; }
  /// Standing in line, with one waiter ahead of us at most.
  bool may_be_next() const;
  /// How long connecting, or one reply, may take now before the connection is to be replaced.
  Duration connect_limit() const;
  /// past() unless a quorum holds our token.
  TimePoint valid_until() const;
  const NodeReport& report(NodeIndex node) const { return nodes_.at(node.get()).report; }
  bool may_have_key(NodeIndex node) const { return nodes_.at(node.get()).may_carry; }
  /// The last report of a server that somebody else holds the lock, if there was one.
  const std::optional<NodeReport>& last_held() const { return last_held_; }

 private:
  /// For how long a run without a wait repeats an attempt that has failed.
  enum class Retry {
    never,          ///< the answer is definite
    briefly,        ///< an error that a quick restart would explain
    until_timeout,  ///< there is no answer yet
  };
  struct Flight {
    RequestId id;
    RequestKind kind = RequestKind::acquire;
    Attempt attempt;
    FencingToken fence;
    TimePoint sent;
    /// Since when the request is on the wire; never() until the connection stands.
    TimePoint on_wire = TimePoint::never();
    bool hand_over = false;
  };
  struct NodeState {
    bool up = false;
    bool doubtful = false;           ///< perhaps a mistake in the list
    std::optional<Flight> question;  ///< an acquire, heal, renew or queue
    std::optional<Flight> giving_back;
    bool holds = false;        ///< has our token of this attempt, as far as we know
    bool may_carry = false;    ///< may have stored a token of ours, as far as we know
    bool has_record = false;   ///< has noted that this run began, and not how it ended
    Attempt carried;           ///< the attempt whose token it may carry
    bool answered = false;     ///< has answered in this attempt
    bool denies = false;       ///< held: was asked to renew the key and did not have it
    bool foreign = false;      ///< held: has somebody else's key
    bool hopeless = false;     ///< giving back: refuses our releases
    bool try_failed = false;   ///< giving back: a release has failed
    FencingToken counter;      ///< its fencing counter, as far as we know
    FencingToken raise_asked;  ///< acquiring: was asked to raise its counter to this
    TimePoint lease_end = TimePoint::past();
    TimePoint confirmed = TimePoint::past();  ///< when the last renewal that it granted was sent
    /// When the request was sent that found our key lost, or the server too young to vote; past()
    /// if neither was found.
    TimePoint missing = TimePoint::past();
    std::uint64_t renewed_in = 0;                 ///< the last round in which it was asked to renew
    std::uint64_t healed_in = 0;                  ///< the last round in which it was asked to heal
    int errors = 0;                               ///< in a row
    TimePoint ask_again_at = TimePoint::never();  ///< after an error, and for a release
    bool in_line = false;  ///< may have us in its waiting line, or have called us
    bool queued = false;   ///< pausing: was asked for a place in line
    bool called = false;   ///< pausing: has said that it is our turn
    Standing standing;     ///< pausing: our place in its line
    std::string server;
    NodeReport report;
  };

  void on(const Begin&);
  void on(const NodeLink& link);
  void on(const NodeAnswer& answer);
  void on(const Called& call);
  void on(const GiveBack& give_back);
  void on(const TryAgain&);
  void on(const Abandon&);
  void on(const TimeSlipped& slip);
  void on(const RenewNow&);
  void on(const StandBack& stand_back);
  void on(const Tick&);

  // Acquiring (lease_acquire.cpp).
  void begin_attempt();
  std::uint32_t choose_slot() const;
  std::size_t free_on(std::uint32_t slot) const;
  bool sees_free_slot() const;
  bool has_other_slot(const NodeState& node) const;
  void ask_acquire(std::size_t node);
  void note_acquire_answer(std::size_t node, const Flight& flight, const Outcome& outcome);
  void take(NodeState& node, const Flight& flight, const Outcome& outcome);
  void judge_attempt();
  bool list_is_wrong();
  bool outlived_by_rival() const;
  void grant_or_raise();
  void ask_to_raise(std::size_t node);
  bool waits_for_stragglers(std::int64_t fraction);
  void grant();
  void fail_attempt(Refusal why, Retry retry);
  Refusal refusal_of_votes() const;
  std::size_t held_by_one() const;
  bool is_held() const;
  bool is_blocked_by_finished_run() const;
  bool may_be_held_out_of_reach() const;
  std::size_t holding() const;
  TimePoint acquiring_wakeup() const;

  // Timeouts and retries before the lock is granted (lease_retry.cpp).
  void start_budget();
  void mark_silent();
  TimePoint silent_at(const NodeState& node) const;
  Retry retry_for(Refusal why) const;
  void plan_retry(Retry retry);
  bool breaks_tie() const;
  bool wins_tie() const;
  Duration next_pause();

  // Between two attempts (lease_wait.cpp).
  void finish_clearing();
  bool is_hurried() const;
  void leave_lines();
  void stand_aside();
  void begin_pause();
  void plan_next_attempt();
  void ask_to_queue(std::size_t node);
  void note_queue_answer(NodeState& node, const Outcome& outcome);
  void forget_line(NodeState& node);
  std::int64_t ahead() const;
  TimePoint quorum_free_at() const;

  // Holding (lease_hold.cpp).
  void keep_up();
  void begin_round();
  Duration least_between_rounds() const;
  void note_renew_answer(NodeState& node, const Flight& flight, const Outcome& outcome);
  void note_heal_answer(std::size_t node, const Flight& flight, const Outcome& outcome);
  void ask_again_later(NodeState& node);
  std::size_t confirmations(const NodeState& missing) const;
  bool is_due_for_healing(const NodeState& node) const;
  RequestKind kind_of_wish(const NodeState& node) const;
  void want_confirmations(const Flight& found_missing);
  void judge_lease(TimePoint before);
  bool is_retaking() const { return retake_until_ > TimePoint::past(); }
  void begin_to_retake(TimePoint until);
  void finish_retaking();
  TimePoint held_wakeup() const;

  // Giving back (lease_release.cpp).
  void begin_giving_back(TimePoint end, Duration patience);
  void give_back_due();
  bool needs_release(const NodeState& node) const;
  void note_last_holder(const Outcome& outcome);
  void note_release_answer(NodeState& node, const Flight& flight, const Outcome& outcome);
  bool nothing_to_wait_for() const;
  bool is_laggard(const NodeState& node) const;
  Duration patience_most() const;
  void finish_releasing();
  std::optional<Loss> unnoticed_loss() const;
  TimePoint giving_back_wakeup() const;

  static bool sets_key(RequestKind kind);
  void send(std::size_t node, RequestKind kind, Attempt attempt);
  Duration kept_for() const;
  Duration min_key_life() const;
  static void note_on_wire(NodeState& node, const Flight& flight);
  void note_said(NodeState& node, const Outcome& outcome) const;
  /// The other entry of the list that is the same server as `node`, if one is known to be.
  std::optional<std::size_t> twin_of(std::size_t node) const;
  Duration retry_pause() const;
  std::size_t quorum() const { return quorum_of(nodes_.size()); }

  const LeaseConfig config_;
  const Random& random_;
  State state_ = State::idle;
  TimePoint now_ = TimePoint::past();
  std::vector<NodeState> nodes_;
  std::uint64_t next_request_ = 1;
  Attempt attempt_;
  TimePoint attempt_began_ = TimePoint::past();
  /// How many attempts in a row have begun immediately after the one before.
  int hurries_ = 0;
  /// Pausing: the next attempt does not begin before this, even if a server calls us.
  TimePoint unhurried_at_ = TimePoint::past();
  /// Until when the attempt waits for the remaining servers although its verdict is clear.
  TimePoint stragglers_until_ = TimePoint::never();
  FencingToken fence_;
  /// Pausing: since when; how long until the next attempt if nobody will call us (pause_) or
  /// somebody may (rest_); and what keeps rivals apart that wait for the same lease to expire.
  TimePoint paused_at_ = TimePoint::past();
  Duration pause_;
  Duration rest_;
  Duration jitter_;
  /// Pausing: when to try again because we were called, or because others were and did not come.
  TimePoint called_for_ = TimePoint::never();
  TimePoint stand_by_until_ = TimePoint::never();
  /// The slot that the last call was about.
  std::optional<std::uint32_t> called_slot_;
  /// How long the last attempt took to its verdict.
  Duration verdict_took_;
  /// Our place in the waiting lines; 0 before we have one.
  std::uint64_t place_ = 0;
  /// Releases also leave the waiting line and call the next waiter.
  bool handing_over_ = false;
  /// The end of config_.min_hold; past() unless that exceeds the ttl.
  TimePoint hold_until_ = TimePoint::past();
  /// Releasing: until then the lock stays taken.
  TimePoint keep_until_ = TimePoint::past();
  /// Releasing: how the run ended, if COMMAND was run.
  std::optional<RunEnd> end_;
  Backoff backoff_;
  /// Held: counts the rounds of renewals; the acquisition is round 0.
  std::uint64_t round_ = 0;
  TimePoint round_began_ = TimePoint::past();
  TimePoint next_round_at_ = TimePoint::never();
  /// Held: when a key that has vanished has to be ours again; past() if none has vanished.
  TimePoint retake_until_ = TimePoint::past();
  TimePoint give_up_at_ = TimePoint::never();
  /// Without a wait: the latest start of the next attempt; never() if there is to be none.
  TimePoint retry_by_ = TimePoint::never();
  /// Since when all attempts have ended with Retry::briefly; never() if the last one has not.
  TimePoint failing_since_ = TimePoint::never();
  /// Counts the split votes to which the tie-break was applied.
  int ties_ = 0;
  /// The end of the current clearing, pausing or releasing.
  TimePoint phase_end_ = TimePoint::never();
  /// Giving back: until then laggards are waited for even if a quorum is free.
  TimePoint patient_until_ = TimePoint::never();
  Refusal last_refusal_ = Refusal::unavailable;
  /// Clearing: the next attempt begins without a pause.
  bool skips_pause_ = false;
  /// The lock was seen held during this wait: a later outage does not change the verdict.
  bool seen_held_ = false;
  /// After this clearing no attempt begins until TryAgain.
  bool standing_back_ = false;
  bool untouched_ = true;
  std::optional<NodeReport> last_held_;
  LeaseEffects effects_;
};

}  // namespace redlock::core
