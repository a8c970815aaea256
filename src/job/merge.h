// Merges the servers' copies of a job, without I/O. Copies differ, because a server may have missed
// requests, executed them late or lost its data. A minority of such servers, or one wrong clock,
// must not change the merged job.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/wall_time.h"
#include "config/config.h"
#include "job/events.h"
#include "job/job.h"
#include "store/occurrences.h"

namespace redlock::job {

/// What one server stores about one job.
struct JobCopy {
  /// The job's lock key. It has no slot suffix, unless the job's name has one.
  LockKey key;
  /// The server's name for messages.
  std::string server = {};
  /// The keys of possible slots, if a scan has found any.
  std::set<std::string> scanned_slots = {};

  /// The lock and its slots, by Lock::slot. A slot that is missing here is free.
  std::map<std::uint32_t, store::LockStatus> locks = {};
  /// The job's pause, from the pause key or, failing that, the lock key.
  std::optional<store::Pause> pause = {};
  /// If there is a `pause`, all pauses in its key. A listing does not read them.
  std::vector<store::GlobPause> pauses = {};
  /// The job's history. The ages of its runs are as of `history_read_at`.
  store::History history = {};
  TimePoint history_read_at = {};
  /// The occurrence record. In a listing, its `occurrences` are cleared to save memory.
  store::OccurrenceRecord record = {};
  /// The starts of the record on which the last run and the due time depend; see recent_starts().
  core::Starts starts = {};
  /// The occurrence ID of each run, by HistoryEntry::id.
  std::map<std::string, std::string> occurrence_ids = {};
  /// Whether the job's name refers to one slot of another job.
  bool is_slot = false;

  /// Why `locks` and `pause` are unreliable.
  std::optional<redis::Failure> lock_failure = {};
  /// Why the history, the record, a counter or the wait queue is unknown.
  std::optional<redis::Failure> detail_failure = {};
  /// The ACL does not cover the history, and the action does not require it.
  std::optional<redis::Failure> history_denial = {};
  /// The ACL does not cover the pause key, so `pause` comes only from the lock key.
  bool is_pause_denied = false;

  bool has_history() const { return !lock_failure && !detail_failure && !history_denial; }
};

/// One job's copy from each server, in the order of the URLs.
using JobCopies = std::vector<JobCopy>;

/// The time of a merge, by the clocks of this host.
struct Now {
  TimePoint boot;
  WallTime wall;
};

/// Merges `copies` into one Job. `config` supplies --slots and the requested occurrence.
Job merge(const config::Config& config, std::string name, const JobCopies& copies, const Now& now);

/// The steps of merge(), in order. Each needs `job` to have its locks and the earlier results.
RunHistory merge_runs(const Job& job, const JobCopies& copies, const Now& now);
std::optional<OccurrenceStatus> merge_occurrence(const config::OccurrenceConfig& requested,
                                                 const Job& job, const JobCopies& copies);
void merge_past_pauses(Job& job, const JobCopies& copies);
Events collect_events(const Job& job, const JobCopies& copies);
void merge_recorded_runs(Job& job, const Events& events);
std::optional<Schedule> merge_schedule(const Job& job, const Events& all);

/// The latest starts of `record`, for collect_events(): back to the last success. With a schedule,
/// that is the last scheduled one, and they are at least ten, or `count` if that is more.
core::Starts recent_starts(const store::OccurrenceRecord& record, std::size_t count = 0);

/// The occurrence of the run with this ID or token; empty if no record lists the run.
std::string occurrence_of(const std::string& run, const JobCopies& copies);
/// If the record of copies[index] has an error, stores it in `problem`, replacing only a denial.
void add_record_problem(std::optional<Problem>& problem, const JobCopies& copies,
                        std::size_t index);

/// The slot numbers that --slots N selects, 1 to N; without --slots, only 0.
std::set<std::uint32_t> configured_slots(const config::Config& config);
/// The key that a run with these servers uses for `slot` of the job `key`; `key` itself for 0.
LockKey key_of_slot(const config::Config& config, const LockKey& key, std::uint32_t slot);

}  // namespace redlock::job
