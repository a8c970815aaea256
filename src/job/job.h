// What is known about one job, merged from the copies on all servers. Every action prints this
// model and decides by it, so the actions cannot disagree.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "base/wall_time.h"
#include "core/occurrence.h"
#include "core/start_details.h"
#include "job/problem.h"
#include "schedule/expression.h"
#include "store/history.h"
#include "store/incident_notices.h"
#include "store/lock_status.h"
#include "store/schedule_marks.h"

namespace redlock::job {

/// The lock of a job, or one of its slots.
struct Lock {
  enum class State {
    free,     ///< a quorum has no such key
    held,     ///< a quorum has it, with the same holder
    split,    ///< a quorum has replied but disagrees, so the lock cannot be acquired now
    unknown,  ///< it depends on the servers that have failed
  };
  struct Server {
    std::string name;
    /// nullopt if the server could not be read; `error` is then the printable reason.
    std::optional<store::LockStatus> status = {};
    std::string error = {};

    bool has_key() const { return status && status->exists; }
  };

  /// The lock's name, NAME or NAME#N; not sanitized.
  std::string name;
  LockKey key;
  /// The slot number, counted from 1; 0 for the key without a slot suffix.
  std::uint32_t slot = 0;
  /// The lock's state on each server, in the order of the URLs.
  std::vector<Server> servers = {};
  State state = State::unknown;
  /// The status of the token that most servers have, or nullopt if none has the key, and how many
  /// have that token.
  std::optional<store::LockStatus> status = {};
  std::size_t agreeing = 0;
  /// The holder's occurrence ID, not sanitized; empty if it has none.
  std::string occurrence = {};

  bool is_taken() const { return state == State::held || state == State::split; }
  /// Whether some server has a key that is more than a cooldown: a run may be running or about to
  /// start, or another program has the lock.
  bool is_in_use() const;
  /// The longest wait queue of any server; nullopt if none could be read.
  std::optional<std::int64_t> waiting() const;
  /// Whether any server has a wait queue.
  bool has_queue() const;
  /// Whether COMMAND of `run`, a run ID or its prefix, may be running under this lock. One server
  /// that shows this is enough only if no quorum contradicts it.
  bool may_be_running(std::string_view run) const;
};

/// A run that has acquired the lock. Without a recorded result, its state is `running` as long as
/// Lock::may_be_running() says so, and then `broken` or `unknown`. It is `unrecorded` if the run
/// did not write a history.
struct Run : store::HistoryEntry {
  /// The start, by its host's clock or, if that is clearly wrong, ours.
  WallTime started = {};
  /// The run's occurrence ID, not sanitized. Empty if it had none, or no record lists the run.
  std::string occurrence = {};

  /// When the run has ended; `started` if no end is recorded.
  WallTime ended() const { return started + whole_seconds(took.value_or(Duration())); }
  bool is_running() const { return state == store::RunState::running; }
  bool is_success() const { return state == store::RunState::success; }
  bool is_failure() const {
    return !is_running() && !is_success() && state != store::RunState::unrecorded;
  }
};

enum class Answer { yes, no, unknown };

struct RunHistory {
  /// The recent runs, the latest first: 20 at most, unless more are running.
  std::vector<Run> runs = {};
  /// The time since the last success, which may no longer be in `runs`.
  std::optional<Duration> success_age = {};
  /// The smallest possible time since the last success. Set only if the servers disagree, and too
  /// few of them have data to decide.
  std::optional<Duration> unconfirmed_success_age = {};
  /// The latest run that has ended without a success, which may no longer be in `runs`.
  std::optional<Run> last_failure = {};
  /// The notices of dropped occurrences, the latest first.
  std::vector<store::Notice> skipped = {};
  /// The notices of scheduled times that a pause has skipped, the latest first.
  std::vector<store::Notice> paused = {};
  /// If false, no quorum could be read, and runs may be missing.
  bool is_complete = true;

  /// The run with this ID; nullptr if it is not listed, or `run` is empty.
  const Run* find(std::string_view run) const;
  /// The latest run that is not running; nullptr if there is none.
  const Run* last_ended() const;
  /// The latest run that is running; nullptr if there is none.
  const Run* running() const;
  /// Whether a run has ended successfully within the last `span`.
  Answer has_succeeded(Duration span) const;
};

struct OccurrenceStatus {
  enum class State {
    not_started,
    running,     ///< a start without an end holds the lock
    done,        ///< at least one server has a success
    failed,      ///< the latest start has failed
    unfinished,  ///< the latest start has no end and no longer holds the lock
    exhausted,   ///< failed or unfinished, and `max_starts` is reached
    unknown,     ///< no success was found, and no quorum could be read
  };

  /// The occurrence's ID, not sanitized. Empty only if the state is unknown.
  std::string id;
  State state = State::unknown;
  /// The starts that are not cancelled: a successful or running one first, then the latest first.
  core::Starts starts = {};
  /// --attempts of this invocation, because the record stores no limit. 0: no limit.
  std::uint32_t max_starts = 0;
  /// Why the state is unknown; printable.
  std::string problem = {};
  /// False if nothing indicates that the job has occurrences: none was requested, and the ACL
  /// denies the record.
  bool is_relevant = true;
};

/// How far a host's clock may be ahead. A run that ends longer than this before its scheduled time
/// does not count for it, and stored times that are further in the future are ignored.
inline constexpr Seconds kMaxEarly = std::chrono::minutes(15);
/// A run in the history and a start in the record are taken to be one run if their times differ by
/// at most this, and no ID says otherwise.
inline constexpr Seconds kSameRun{5};

/// The schedule of a job's latest run with --schedule, and what follows from it; due_time.h has
/// the rules.
struct Schedule {
  /// The schedule and its time zone, as in core::StartDetails; not sanitized.
  std::string expression;
  std::string zone;
  schedule::DstRule dst_rule = schedule::DstRule::cron;
  /// The latest other schedule or zone, if recent runs alternate between several.
  std::optional<core::StartDetails> alternative = {};
  /// Why this host cannot compute scheduled times and knows only the stored ones; empty if it can.
  std::string problem = {};

  /// The scheduled time for which the job still has to succeed. If that is unknown, because of
  /// `problem`, `due` is a lower bound, and `latest_due` is kEndOfTime.
  WallTime due = {};
  WallTime latest_due = {};
  /// Whether a run has started for `due`.
  bool is_due_started = false;
  /// The next scheduled time outside of a pause; nullopt if it is unknown or there is none.
  std::optional<WallTime> next = {};
  /// Times until this one are not listed as missed, because the job may have had another schedule.
  WallTime valid_after = {};
  /// The time up to which successes cover the scheduled times; kEpoch if there has been none.
  WallTime done_until = {};
  /// The last success for a scheduled time, if the record has one.
  std::optional<Run> last_success = {};
};

/// The names of the servers that have replied, by whether they store the pause of a job.
struct PauseSpread {
  std::vector<std::string> with = {};
  std::vector<std::string> without = {};

  void add(const std::string& server, bool is_paused) {
    (is_paused ? with : without).push_back(server);
  }
  /// Some servers have missed a --pause or a --resume.
  bool is_partial() const { return !with.empty() && !without.empty(); }
};

/// The pause of one user and glob.
struct StoredPause : store::GlobPause {
  /// How many servers have it.
  std::size_t servers = 0;
};

struct Job {
  /// The job's NAME; not sanitized.
  std::string name;
  LockKey key;
  /// The name refers to one slot of a job with several.
  bool is_slot = false;

  /// The job's lock or, with --slots N, its N slots. Never empty.
  std::vector<Lock> locks = {};
  /// The slots that the job has used, but that are not in `locks`.
  std::vector<Lock> other_slots = {};
  /// Whether a run could start now, as far as the locks and the pause decide that.
  Answer is_available = Answer::unknown;

  /// Set if so many servers have a pause that no run can get a quorum. Its remaining time is the
  /// time until one can.
  std::optional<store::Pause> pause = {};
  /// Every pause that some server has, the longest first. Empty in a listing.
  std::vector<StoredPause> pauses = {};
  PauseSpread pause_spread = {};
  /// The past pauses and the current one, whose period ends at `now` if it is endless.
  store::PauseLog pause_log = {};
  /// The last run with --schedule that a pause has refused.
  std::optional<store::RefusedRun> paused_run = {};
  store::Acknowledgment acknowledged = {};
  /// Whether it depends on the servers that could not be read if the job is paused.
  bool is_pause_unknown = false;
  /// No pause was found, but the ACL of a server denies the pause key.
  bool is_pause_denied = false;

  RunHistory history = {};
  /// The latest start in the occurrence record, if the history lacks it. A history expires after 90
  /// days, so only the record has the last run of a yearly job.
  std::optional<Run> unlisted_run = {};
  /// The last success in the occurrence record.
  std::optional<Run> recorded_success = {};
  /// The requested occurrence, or else that of the holder, or else the most recent one.
  std::optional<OccurrenceStatus> occurrence = {};
  /// The occurrence record of some server has a start or a schedule. The record outlives the
  /// history.
  bool has_record = false;
  /// Some fencing counter exceeds the last token in its history, so the job has had a run that is
  /// not listed. This is false for 90 days after --forget, which leaves the token in the history.
  bool has_unlisted_token = false;
  /// nullopt if no run with --schedule is recorded.
  std::optional<Schedule> schedule = {};
  /// No quorum of the occurrence records could be read, so `schedule` is unreliable.
  bool is_schedule_unknown = false;
  /// The time of the merge.
  WallTime now = {};

  /// One for each server whose locks, pause, history, record, counters or queue could not be read.
  Problems problems = {};
  /// One for each server whose locks or pause could not be read; a subset of `problems`.
  Problems lock_problems = {};
  /// The servers whose ACL omits the history, if the action does not require it.
  Problems history_denials = {};
  /// One for each server whose occurrence record is invalid or denied.
  Problems record_problems = {};
  /// The one of `record_problems` to report: an invalid record, or else a denied one. Text output
  /// omits a denial, because an ACL need not cover the record of a job without occurrences.
  std::optional<Problem> record_problem = {};

  const Lock& lock() const { return locks.front(); }
  /// The latest run, and the latest that is not running, from the history or else the record;
  /// nullptr if there is none.
  const Run* last_run() const;
  const Run* last_ended() const;
  /// When the last success has ended.
  std::optional<WallTime> last_success() const;
  /// That run; nullptr if there is none, or if only the time of its end is still stored.
  const Run* last_successful_run() const;
  /// If `is_available` is unknown, sets the state of every lock to `unknown`, because printing
  /// `free` or `split` would be misleading.
  void mark_undecided_locks();
  /// Returns pointers to all of `locks`, followed by all of `other_slots`.
  std::vector<const Lock*> all_locks() const;
  /// Whether to show `one` as "paused" instead of "free".
  bool is_only_paused(const Lock& one) const { return pause && one.state == Lock::State::free; }
  /// Whether --history has anything to show.
  bool has_history_data() const { return last_run() != nullptr || schedule || pause; }
  bool has_slots_option() const { return locks.size() > 1; }
  std::size_t server_count() const { return lock().servers.size(); }
  /// Whether a quorum of the servers could be read without any of the `problems`.
  bool is_complete() const { return has_quorum(problems, server_count()); }
};

}  // namespace redlock::job
