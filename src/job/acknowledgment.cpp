#include "job/acknowledgment.h"

#include <algorithm>

#include "job/job_state.h"
#include "schedule/occurrence.h"

namespace redlock::job {
namespace {

/// The last run that has failed, even if other work has succeeded since; nullptr if there is none.
const Run* last_failure_of(const Job& job) {
  if (job.unlisted_run && job.unlisted_run->is_failure()) return &*job.unlisted_run;
  const auto run = std::ranges::find_if(job.history.runs, &Run::is_failure);
  return run == job.history.runs.end() ? nullptr : &*run;
}

}  // namespace

std::optional<store::Acknowledgment> acknowledgment_of(const Job& job, WallTime read_at) {
  if (!is_behind(job)) return std::nullopt;

  // The mark must exceed the previous one, even within a second, or the servers would keep that.
  store::Acknowledgment mark{.failures = read_at - Seconds(1),
                             .misses = std::max(job.now, job.acknowledged.misses + Seconds(1))};

  // A run can start just before its scheduled time, and a fast clock can put its end in the future.
  if (const Run* const run = last_failure_of(job)) {
    mark.failures = std::max(mark.failures, run->ended());
    mark.misses = std::max(mark.misses, run->started + schedule::kLookAhead);
  }
  // A run that dies counts as having ended at its start.
  if (const Run* const run = job.history.running())
    mark.failures = std::clamp(run->started - Seconds(1), kEpoch, mark.failures);

  mark.failures = std::max(mark.failures, job.acknowledged.failures);
  return mark;
}

bool covers_last_failure(const store::Acknowledgment& mark, const Job& job) {
  const Run* const run = last_failure_of(job);
  return run == nullptr || run->ended() <= mark.failures;
}

bool has_current_acknowledgment(const Job& job) {
  if (!job.schedule || job.acknowledged == store::Acknowledgment()) return false;
  const std::optional<Run>& success = job.schedule->last_success;
  return !success || success->ended() < job.acknowledged.time();
}

}  // namespace redlock::job
