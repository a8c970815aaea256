// Decides the due time of a job: the first scheduled time that nothing covers.
//   - A success covers the times until its end, and its own scheduled time, because it may have
//     started early. This includes manual runs.
//   - The first run of a job covers the times before its own. So does the first after a success,
//     unless the schedule is known to have been the same since then.
//   - A pause covers the times until its end; see store/schedule_marks.h. It does not cover the
//   time of a
//     failed run, unless a later pause by name has acknowledged the failure.
//   - A run that holds the lock covers one more time, if it has started before the following one.
//     A long job thus needs no threshold, and a hung job is overdue one period later. Later runs of
//     a job that keeps failing cover nothing, so its alert does not flap.
#pragma once

#include "job/merge.h"
#include "job/scheduled_times.h"

namespace redlock::job {

void set_due_time(Schedule& schedule, const Job& job, const JobCopies& copies, const Events& events,
                  ScheduledTimes& times);

}  // namespace redlock::job
