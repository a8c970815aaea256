// Decides the due time of a job. "Due time" in redlock-run(1) has the four rules, with examples.
#pragma once

#include "base/wall_time.h"
#include "job/scheduled_times.h"

namespace redlock::job {

/// What is known about the time before the events of a job.
struct Baseline {
  /// When the current schedule was first used, and whether the job had another one before.
  WallTime first_run = {};
  bool follows_change = false;
  /// The end of a success that counts although it is not among the events.
  WallTime success = {};
};

/// Sets `due`, `latest_due` and `is_due_started`. All `events` must be for a scheduled time, and
/// have it as `details.due`: other work under the job's lock has no effect on the due time.
void set_due_time(Schedule& schedule, const Job& job, const Events& events, ScheduledTimes& times,
                  const Baseline& baseline);

}  // namespace redlock::job
