// The invariants of every simulation, under the assumptions in plan.h. Simulated components report
// their actions, and the global state is verified after every event.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/supervision.h"
#include "sim/simulator/checks/expiry_checks.h"
#include "sim/simulator/checks/occurrence_checks.h"
#include "sim/simulator/checks/report_checks.h"
#include "sim/simulator/checks/stop_checks.h"
#include "sim/simulator/schedule.h"
#include "sim/simulator/server.h"

namespace redlock::sim {

class Host;
class World;

enum class Check {
  exclusion,    ///< at most one live job per slot, including jobs of killed runners
  validity,     ///< a lease considered valid has a quorum of keys, counting undetected lost keys
  early_start,  ///< no job before its lease was granted
  outlived,     ///< no job outlives its lease, or a detected loss by more than the kill margin
  foreign_key,  ///< only the owning run deletes, extends or overwrites a key
  leaked_key,   ///< after a clean exit, no reachable server retains the run's key
  heal,         ///< a key is restored only as allowed by core/renewal.h
  fencing,      ///< fencing tokens increase from job to job; see plan.h for conditions
  pending_requests,  ///< per run and server, at most one release and one other request
  request_rate,      ///< bounded; see checks_rate.cpp
  busy_loop,         ///< idle runner wakeups are bounded; see checks_rate.cpp
  wait,              ///< a wait timeout is respected
  liveness,          ///< after faults end, a free lock is acquired within progress_limit()
  false_loss,        ///< no lease is lost while a majority is healthy
  early_exit,        ///< no run ends before its job
  history,           ///< the release after a job carries its result
  missed_run,        ///< if the lock is free and a quorum replies in time, a contender runs
  silent_miss,       ///< if a slot is free and no contender runs, one of them reports an error
  false_held,        ///< "held" implies that a quorum has just named one holder, for every slot
  false_outage,      ///< no job starts without the lock if a healthy majority has answered its run
  missed_fallback,   ///< if the lock is free in an outage, --on-error run starts a job
  repeated,          ///< no job starts for an occurrence after its success is recorded
  start_limit,       ///< at most --attempts jobs start for an occurrence
  false_start,       ///< neither a lost vote nor a COMMAND that was not executed counts as a start
  false_done,        ///< "already done" implies that a job has succeeded
  false_exhausted,   ///< "exhausted" implies enough starts, none of which holds the lock
  false_late,        ///< "late" implies that the occurrence is neither done nor running
  false_recorded,    ///< a result is reported as recorded only if a quorum has stored it
  late_skip,         ///< without faults, the waiters for a finished occurrence exit promptly
  false_paused,      ///< "paused" implies that a quorum had a pause during the run
  unreported,        ///< no occurrence fails silently; see report_checks.h
  false_success,     ///< an attempt that a signal has cut short is not recorded as a success
  false_stop,     ///< an attempt that has exited with 0 before any signal is not recorded as killed
  early_release,  ///< the lock is kept for the child of a stopped job; see stop_checks.h
  needless_wait,  ///< but not after a normal exit
  late_signal,    ///< no signal is sent while a keeper holds the lock
};
inline constexpr int kChecks = 36;

const char* name_of(Check check);

struct Violation {
  Check check = Check::exclusion;
  std::string text;
};

class Checks {
 public:
  explicit Checks(World& world)
      : occurrences(world), reports(world), stops(world), expiries(world), world_(world) {}

  const std::vector<Violation>& violations() const { return violations_; }
  /// Public for violations that only the test driver can detect.
  void violate(Check check, const std::string& text);
  void after_step();
  /// The maximum time for a waiter to acquire a free lock.
  Duration progress_limit() const;

  // Called by hosts and guards.
  void on_run_start(const Host& host);
  void granted(const Host& host);
  void on_run_end(const Host& host, const core::Verdict& verdict);
  void on_job_start(const Host& host, std::uint64_t fence);
  /// Replaces on_job_start() for a job that --on-error run starts without the lock.
  void on_unlocked_start(const Host& host);
  /// Replaces both if COMMAND is not executable.
  void on_exec_failure(const Host& host);
  void on_job_end(const Host& host, core::CommandStatus status);
  void on_stop_deadline(const Host& host);
  void on_wakeup(const Host& host, std::uint64_t inputs, std::uint64_t effects);
  void on_request(const Host& host, std::size_t entry, const Message& message);
  void on_reply(const Host& host, const core::ServerReply& reply);

  // Called by servers before they act.
  void on_execute(Server& server, const Message& message);
  void on_key_set(Server& server, const Message& message);
  void on_key_deleted(Server& server, std::uint64_t by, std::uint32_t slot);
  void on_data_loss(Server& server);

  OccurrenceChecks occurrences;
  ReportChecks reports;
  StopChecks stops;
  ExpiryChecks expiries;

 private:
  /// The state of one run on one server.
  struct ServerState {
    TimePoint missing = TimePoint::past();    ///< send time of the last renewal that found no key
    TimePoint confirmed = TimePoint::past();  ///< send time of the last successful renewal
    core::Attempt carried;                    ///< the last attempt whose key was set
    core::Attempt acknowledged;               ///< `carried` when the last grant reached the run
    core::Attempt unanswered;             ///< the last attempt that was released before its reply
    bool has_answered = false;            ///< it has replied `granted`, `held` or `finished`
    std::string holder;                   ///< the token in the last reply that named one
    std::vector<Message> pending;         ///< requests awaiting a reply
    std::deque<TimePoint> request_times;  ///< renewals and heals within the last TTL
    std::deque<TimePoint> waiting_times;  ///< requests before the grant, within the last second
  };
  /// What the servers have replied in one attempt.
  struct Votes {
    std::size_t grants = 0;
    std::size_t refusals = 0;
    std::size_t before_rollback = 0;          ///< grants and refusals
    bool ended_within_wait = false;           ///< it was not aborted by the end of -w
    bool is_after_fallback = false;           ///< it began too late to lead to the fallback
    bool was_blocked_after_fallback = false;  ///< by another run with is_after_fallback
    /// The earliest expiry of another run's key in any reply, including those to the release and
    /// of the wait queue, on the host's clock; nullopt if none had such a key.
    std::optional<TimePoint> other_key_expires = {};
    /// When its first release was sent, on the host's clock.
    std::optional<TimePoint> released_at = {};
  };
  /// The current run of a host.
  struct RunState {
    TimePoint began;  ///< on the host's clock
    bool granted = false;
    TimePoint granted_at = TimePoint::never();
    /// When a server last refused to set this run's key because it had another run's key.
    TimePoint blocked_at = TimePoint::past();
    /// A fault left it without a quorum of keys before it could set the key on the other servers.
    bool lost_bare_quorum = false;
    bool saw_low_uptime = false;
    /// The other runs whose starts of its occurrence a server has reported.
    std::set<std::string> other_starts;
    /// When a server first and last refused the connection, or showed the same key again.
    TimePoint first_refused = TimePoint::never();
    TimePoint last_refused = TimePoint::past();
    TimePoint last_held = TimePoint::past();  ///< when a server last reported a holder
    /// For each slot and each of its holders, when each server has last reported that holder.
    std::array<std::map<std::string, std::map<std::size_t, TimePoint>>, kMaxSlots> holders;
    std::map<core::Attempt, Votes> votes;  ///< has an entry for every attempt that sent a request
    Duration slowest_reply;
    core::Attempt job_attempt;         ///< the attempt whose job has begun
    std::vector<ServerState> servers;  ///< indexed by server
    std::deque<TimePoint> idle_wakeups;
  };
  /// Runs that try to get the lock at overlapping times. Those whose job had already begun are not
  /// part of it, so that a free slot is checked even while the others are in use.
  struct Contest {
    std::uint64_t first_run = 0;
    std::size_t started = 0;
    std::size_t skipped = 0;           ///< ended with "held"
    std::size_t without_fallback = 0;  ///< ended in an outage, and without an excuse
    bool job_ran = false;
    std::set<std::uint32_t> taken_slots = {};  ///< a key of no contender was seen in these
    /// By name: the waiters whose reservation another run has seen, and those that have exited
    /// without a reply to their release.
    std::set<std::string> reserved_for = {};
    std::set<std::string> left_unconfirmed = {};
  };
  /// A key that a server has lost but its holder may still rely on.
  struct LostKey {
    std::uint64_t run = 0;
    core::Attempt attempt;
    TimePoint expires;
  };

  void check_validity(const Host& host);
  void check_job(const Host& host);
  void check_progress();
  void check_pending(const Host& host, ServerState& known, const Message& message);
  void check_request_rate(const Host& host, ServerState& known);
  void check_waiting_rate(const Host& host, ServerState& known);
  void check_confirmations(const Host& host, std::size_t server, TimePoint since);
  void check_wait(const Host& host, const core::Verdict& verdict);
  void check_leaked_keys(const Host& host);
  void check_history(const Host& host, const core::Request& release);
  void check_loss(const Host& host);
  // checks_liveness.cpp
  bool others_contend(const Host& host);
  void join_contest(const Host& host);
  void record_rejection(const Host& host, std::size_t server, const core::Outcome& outcome);
  void record_holder(const Host& host, std::size_t server, std::uint32_t slot,
                     const std::string& holder);
  void check_held(const Host& host);
  bool may_miss_silently(const Host& host);
  bool was_blocked_by_departed_waiter() const;
  void leave_contest(const Host& host, const core::Verdict& verdict);
  void check_missed_run(const Host& host);
  // checks_on_error.cpp
  void record_attempt(const Host& host, const core::Request& request);
  void record_vote(const Host& host, const core::Request& request, const core::Outcome& outcome);
  Votes votes_of(const Host& host, std::size_t attempts_ago);
  bool may_mistake_lost_vote(const Host& host);
  bool may_miss_fallback(const Host& host, std::size_t remaining_servers);
  void check_fallback(const Host& host);

  bool fencing_applies(const Host& host) const;
  std::size_t keys_of(const Host& host, bool include_lost);
  bool has_lost_key(std::size_t server, std::uint64_t run, core::Attempt attempt);
  void erase_lost_key(std::size_t server, std::uint64_t run);
  RunState& state_of(const Host& host);

  World& world_;
  std::vector<Violation> violations_;
  std::map<std::size_t, RunState> runs_;
  std::map<std::size_t, std::vector<LostKey>> lost_keys_;
  struct Slot {
    std::optional<std::size_t> working;  ///< the host whose job is running
    std::uint64_t last_fence = 0;
    TimePoint last_job_start = TimePoint::past();
  };
  std::uint32_t slot_of(const Host& host) const;

  std::array<Slot, kMaxSlots> slots_;
  Contest contest_;
  TimePoint winner_failed_at_ = TimePoint::past();  ///< the last exec failure under the lock
  bool counter_lost_ = false;
  TimePoint idle_since_ = TimePoint::never();  ///< since when the lock is free despite waiters
};

}  // namespace redlock::sim
