#include "admin/job_name.h"

#include <fmt/format.h>

#include <algorithm>

namespace redlock::admin {

bool has_ever_run(const job::Job& job) {
  return !job.history.runs.empty() || job.has_record ||
         std::ranges::any_of(job.all_locks(), &job::Lock::is_taken);
}

bool report_unknown_name(const job::Job& job, Log& log, const char* effect) {
  if (!job.is_complete() || has_ever_run(job) || job.has_unlisted_token || job.is_slot)
    return false;

  const bool has_bracket = job.name.contains('[');
  log.error(fmt::format("no job has this name{}{}; see --history for the names",
                        has_bracket ? " (brackets alone do not make a pattern)" : "", effect));
  return true;
}

}  // namespace redlock::admin
