#include "job/acknowledgment.h"

#include <algorithm>

#include "job/job_state.h"
#include "schedule/occurrence.h"

namespace redlock::job {

std::optional<store::Acknowledgment> acknowledgment_of(const Job& job, WallTime read_at) {
  if (!is_behind(job)) return std::nullopt;

  // The mark must exceed the previous one, even within a second, or the servers would keep that.
  store::Acknowledgment mark{.failures = read_at - Seconds(1),
                             .misses = std::max(job.now, job.acknowledged.misses + Seconds(1))};

  // A run can start just before its scheduled time, and a fast clock can put its end in the future.
  if (const Run* const run = job.last_ended(); run != nullptr && run->is_failure()) {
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
  const Run* const run = job.last_ended();
  return run == nullptr || !run->is_failure() || run->ended() <= mark.failures;
}

}  // namespace redlock::job
