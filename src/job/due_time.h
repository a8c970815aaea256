// Decides the due time of a job. "Due time" in redlock-run(1) has the four rules, with examples.
#pragma once

#include "job/scheduled_times.h"

namespace redlock::job {

/// Sets `done_until`, `due`, `latest_due` and `is_due_started`; `valid_after` must be set. All
/// `events` must be for a scheduled time, and have it as `details.due`: other work under the job's
/// lock has no effect on the due time.
void set_due_time(Schedule& schedule, const Job& job, const Events& events, ScheduledTimes& times);

}  // namespace redlock::job
