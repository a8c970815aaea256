// Decides whether a job needs attention.
#pragma once

#include "base/time.h"
#include "job/job.h"

namespace redlock::job {

/// How long a job may be past its due time without --overdue. It exceeds the 10 minutes by which
/// the packaged systemd timer can delay a start. The alert JobOverdue has the same value.
inline constexpr Duration kDefaultTolerance = Duration::seconds(15LL * 60);

/// Whether `job` is more than `tolerance` past its due time. A job without a schedule is not.
Answer is_overdue(const Job& job, Duration tolerance);

/// Whether the due time of `job` has been reached, or a run for it has failed early. False without
/// a schedule.
bool is_behind(const Job& job);

/// The state that is shown for a job: the first of these that applies.
enum class JobState {
  unknown,  ///< no run is recorded, or the data for the other states is incomplete
  paused,
  missed,  ///< overdue, and no run has started for the due time
  failed,  ///< the last run that has ended was not a success
  running,
  late,  ///< past the due time, but not overdue
  ok,
};

JobState state_of(const Job& job, Duration tolerance);
const char* name_of(JobState state);

}  // namespace redlock::job
