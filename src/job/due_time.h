// Decides the due time of a job, by four rules:
//   1. A job is due at the first scheduled time after its last success. A new job or schedule is
//      due from its first run.
//   2. While a run for that time holds the lock, the job is due one scheduled time later.
//   3. A time inside a pause is excused, and listed as skipped. A pause excuses no other time.
//   4. --pause NAME also acknowledges an earlier miss or failure, and says so.
// A time whose run has failed stays due until a later success or rule 4, even if an earlier success
// has covered it, it was inside a pause or the schedule has changed. "Due time" in redlock-run(1)
// has examples.
#pragma once

#include "base/wall_time.h"
#include "job/scheduled_times.h"

namespace redlock::job {

/// Sets `due`, `latest_due` and `is_due_started`. `first_run` is when the schedule was first used.
/// `schedule.unlisted_run` must be set already.
void set_due_time(Schedule& schedule, const Job& job, const Events& events, ScheduledTimes& times,
                  WallTime first_run);

}  // namespace redlock::job
