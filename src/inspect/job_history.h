// What the servers together remember of the runs of a job, whichever hosts they were on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "redis/history.h"
#include "redis/lock_status.h"

namespace redlock::inspect {

/// What one server says of a job.
struct JobMemory {
  redis::History history;
  /// The lock, or those of its slots that a run without an end had.
  std::vector<redis::LockStatus> locks = {};
  /// How long ago it said so.
  Duration since = {};
};

/// A run for which PastRun::outcome may also be `unknown`, when it has ended and nobody knows how,
/// or `unrecorded`, when a redlock-run that keeps no history had the lock.
struct JobRun : redis::PastRun {
  /// When it began, in seconds since the epoch: as the clock of its host says or, if that is
  /// certainly wrong, by ours.
  std::int64_t started = 0;
};

struct JobHistory {
  /// The latest first, 20 at most.
  std::vector<JobRun> runs;
  /// Since a run has succeeded.
  std::optional<Duration> success_ago;
};

/// A job, by the name of its lock.
struct NamedHistory {
  std::string name;
  LockKey key;
  JobHistory job;
};

/// `memories`: of those of the `servers` that know the job; `silent`: how many did not answer;
/// `now`: seconds since the epoch.
JobHistory join(const std::vector<JobMemory>& memories, std::size_t servers, std::size_t silent,
                std::int64_t now);

enum class Succeeded { yes, no, unknown };
/// Whether a run has ended with success no longer than `span` ago.
Succeeded has_succeeded(const JobHistory& job, Duration span);

}  // namespace redlock::inspect
