// Decides the due time of a job. "Due time" in redlock-run(1) has the four rules, with examples.
#pragma once

#include "base/wall_time.h"
#include "job/scheduled_times.h"

namespace redlock::job {

/// Sets `due`, `latest_due` and `is_due_started`. `first_run` is when the schedule was first used.
/// `schedule.unlisted_run` must be set already.
void set_due_time(Schedule& schedule, const Job& job, const Events& events, ScheduledTimes& times,
                  WallTime first_run);

}  // namespace redlock::job
