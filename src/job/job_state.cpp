#include "job/job_state.h"

#include <cstddef>

#include "base/wall_time.h"

namespace redlock::job {

Answer is_overdue(const Job& job, Duration tolerance) {
  if (!job.history.is_complete || job.is_schedule_unknown) return Answer::unknown;
  if (!job.schedule) return Answer::no;

  const WallTime deadline = job.now - whole_seconds(tolerance);
  if (job.schedule->due >= deadline) return Answer::no;
  const bool is_certain = job.schedule->latest_due < deadline && !job.is_pause_unknown;
  return is_certain ? Answer::yes : Answer::unknown;
}

bool is_behind(const Job& job) {
  return job.schedule && (job.schedule->due <= job.now || job.schedule->is_due_started);
}

JobState state_of(const Job& job, Duration tolerance) {
  const Answer overdue = is_overdue(job, tolerance);
  if (overdue == Answer::unknown || job.is_pause_unknown) return JobState::unknown;
  if (job.pause) return JobState::paused;

  if (overdue == Answer::yes)
    return job.schedule->is_due_started ? JobState::failed : JobState::missed;

  const Run* const ended = job.last_ended();
  if (ended != nullptr && ended->is_failure()) return JobState::failed;

  if (job.history.running() != nullptr) return JobState::running;
  if (job.schedule && job.schedule->latest_due < job.now) return JobState::late;
  return ended != nullptr && ended->is_success() ? JobState::ok : JobState::unknown;
}

const char* name_of(JobState state) {
  static constexpr const char* kNames[] = {"unknown", "paused", "missed", "failed",
                                           "running", "late",   "ok"};
  return kNames[static_cast<std::size_t>(state)];
}

}  // namespace redlock::job
