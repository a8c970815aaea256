// Merges the run histories of a job from all servers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "inspect/record_problem.h"
#include "store/history.h"
#include "store/lock_status.h"
#include "store/notices.h"

namespace redlock::inspect {

using store::kIdDigits;

/// The data of one job on one server.
struct JobRecord {
  store::History history;
  /// The lock and its slots.
  std::vector<store::LockStatus> locks = {};
  /// The age of the reply.
  Duration reply_age = {};
  /// Occurrence IDs by HistoryEntry::id.
  std::map<std::string, std::string> occurrences = {};
};

/// Adds two outcomes: `unknown` if the run ended without recording a result, and `unrecorded` if
/// the holder did not write a history.
struct JobRun : store::HistoryEntry {
  /// In seconds since the epoch, by the clock of the run's host or, if that is clearly wrong, ours.
  std::int64_t started = 0;
  /// Not sanitized. Empty if the run had no occurrence, or no record lists the run.
  std::string occurrence = {};
};

struct JobHistory {
  /// The latest first: 20 at most, unless more are running.
  std::vector<JobRun> runs;
  /// The time since the last success.
  std::optional<Duration> success_age;
};

/// A job, by the name of its lock.
struct NamedHistory {
  std::string name;
  LockKey key;
  JobHistory job;
  RecordProblem record_problem = {};
  std::optional<store::Pause> pause = {};
  /// No quorum could be read, so runs may be missing.
  bool incomplete = false;
  /// The notices of dropped occurrences, the latest first.
  std::vector<store::Notice> skipped = {};
};

/// `records` come from those of the `servers` that have data for the job; `failed` servers did not
/// reply. `now` is in seconds since the epoch.
JobHistory merge_history(const std::vector<JobRecord>& records, std::size_t servers,
                         std::size_t failed, std::int64_t now);

enum class Succeeded { yes, no, unknown };
/// Whether a run has ended successfully within the last `span`.
Succeeded has_succeeded(const JobHistory& job, Duration span);

}  // namespace redlock::inspect
