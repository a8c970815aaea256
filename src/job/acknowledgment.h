// Decides what --acknowledge stores, and how long it is shown; see rule 4 of "Due time" in
// redlock-run(1).
#pragma once

#include <optional>

#include "base/wall_time.h"
#include "job/job.h"
#include "store/schedule_marks.h"

namespace redlock::job {

/// The mark that covers the failures and misses that `job` shows, but no run that was in progress
/// or has ended since `read_at`, a time before it was read. nullopt unless the job is_behind().
std::optional<store::Acknowledgment> acknowledgment_of(const Job& job, WallTime read_at);

/// False if the run in progress has started in the second in which the last one has failed. The
/// mark has only seconds, so it cannot cover just one of them.
bool covers_last_failure(const store::Acknowledgment& mark, const Job& job);

/// Whether `job` has an acknowledgment that no scheduled success has followed.
bool has_current_acknowledgment(const Job& job);

}  // namespace redlock::job
