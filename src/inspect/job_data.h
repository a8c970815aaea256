// What each deployment stores about one job, and the combined result.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "inspect/job_history.h"
#include "inspect/problem.h"
#include "store/occurrences.h"

namespace redlock::inspect {

/// One job in one deployment.
struct JobData {
  /// Without a slot suffix, unless the job's name has one.
  LockKey key;
  std::string server = {};
  /// The keys of possible slots, if a scan has found any.
  std::set<std::string> scanned_slots = {};

  /// By slot, counted from 1; 0 is `key` itself. A slot that is missing here is free.
  std::map<std::uint32_t, store::LockStatus> locks = {};
  /// From the pause key or, failing that, the lock key.
  std::optional<store::Pause> pause = {};
  store::History history = {};
  TimePoint history_read_at = {};
  /// Listings keep only the error.
  store::OccurrenceRecord record = {};
  std::vector<store::Notice> notices = {};
  /// Occurrence IDs by HistoryEntry::id.
  std::map<std::string, std::string> occurrences = {};
  /// The name refers to one slot of a job with several.
  bool is_slot = false;

  /// Why `locks` and `pause` are unreliable.
  std::optional<redis::Failure> lock_error = {};
  /// Why the history, the record, a counter or the wait queue is unknown.
  std::optional<redis::Failure> detail_error = {};
  /// The ACL does not cover the history, which is optional for all actions except --history.
  std::optional<redis::Failure> history_denial = {};
  /// The ACL does not cover the pause key, so `pause` comes only from the lock key.
  bool pause_denied = false;
};

/// One element for each deployment, in the order of the URLs.
using JobCopies = std::vector<JobData>;

/// One for each deployment with a lock error or a detail error.
std::vector<Problem> problems_of(const JobCopies& copies);
/// Whether a quorum has no problem.
bool is_complete(const JobCopies& copies);
/// The pause, if the servers known to store it leave too few for a quorum. Its remaining time is
/// the time for which that stays true.
std::optional<store::Pause> pause_of(const JobCopies& copies);
/// Whether only the servers that could not be read can tell if the job is paused.
bool is_pause_unknown(const JobCopies& copies);
/// Merges the deployments that have no problem.
NamedHistory history_of(const std::string& name, const JobCopies& copies);

}  // namespace redlock::inspect
