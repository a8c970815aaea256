// Decides the due time of a job: the first scheduled time that nothing *covers*. The examples are
// for a job that is scheduled daily at 02:00, and has succeeded on May 1.
//   - A success covers all times until its end, and its own time even if it has started early.
//     After a manual run from 01:00 to 03:00 on May 4, the job is due on May 5.
//   - The first run of a job covers the times before its own, and so does the first run of a
//     changed schedule. If the job becomes hourly and then fails on May 1 at 11:00, it is due at
//     11:00, not at 03:00. An earlier schedule that is unknown counts as different.
//   - A pause covers the times until its end: after one from May 1 to noon on May 4, the job is due
//     on May 5. But if the run of May 2 had failed before a pause, May 2 stays due until a pause by
//     name acknowledges that failure. See store/schedule_marks.h.
//   - A run that holds the lock covers one more time. While the run of May 2 lasts, the job is due
//     on May 3, so a long job needs no threshold and a hung one is overdue a day later. If that run
//     fails, the run of May 3 covers nothing while it lasts, so the alert does not flap.
#pragma once

#include "job/merge.h"
#include "job/scheduled_times.h"

namespace redlock::job {

/// Sets `due`, `latest_due` and `is_due_started`, and raises `valid_after` to the end of a pause.
void set_due_time(Schedule& schedule, const Job& job, const JobCopies& copies, const Events& events,
                  ScheduledTimes& times);

}  // namespace redlock::job
