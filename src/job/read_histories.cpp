#include "job/read_histories.h"

#include "job/read_job.h"

namespace redlock::job {

ListingResult read_histories(const config::Config& config, client::BatchClient& client, Log& log,
                             const OnJob& on_job) {
  const ReadPlan plan{.history = ReadPlan::History::required, .waiters = false};
  if (!config.lock.name.get().empty()) {
    Job job = read_job(config, client, plan);
    return {.problems = job.problems, .is_complete = on_job(job, /*may_miss_jobs=*/false)};
  }

  return find_jobs(config, client, plan, log, [&on_job](Job& job, bool may_miss_jobs) {
    if (job.is_slot) job.history = {.is_complete = job.history.is_complete};
    return on_job(job, may_miss_jobs);
  });
}

}  // namespace redlock::job
