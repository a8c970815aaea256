// Decides the due time of a job, by four rules:
//   1. A job is due at the first scheduled time after its last success. A new job or schedule is
//      due from its first run.
//   2. While a run for that time, or a manual run, holds the lock, the job is due one scheduled
//      time later.
//   3. A time inside a pause, or up to 5s before it, is excused, and listed as skipped. A pause
//      excuses no other time.
//   4. --pause NAME also acknowledges an earlier miss or failure, and says so. It does not
//      acknowledge a run that is still in progress, so that run is reported if it fails.
// A failure takes precedence over the first three rules: if the run for a scheduled time has
// failed, the job stays due at that time. "Due time" in redlock-run(1) has examples.
#pragma once

#include "base/wall_time.h"
#include "job/scheduled_times.h"

namespace redlock::job {

/// Sets `due`, `latest_due` and `is_due_started`. `first_run` is when the schedule was first used.
/// `schedule.unlisted_run` must be set already.
void set_due_time(Schedule& schedule, const Job& job, const Events& events, ScheduledTimes& times,
                  WallTime first_run);

}  // namespace redlock::job
