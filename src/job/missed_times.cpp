#include "job/missed_times.h"

#include <algorithm>

#include "schedule/occurrence.h"
#include "schedule/timetable.h"

namespace redlock::job {
namespace {

/// The latest scheduled time to which `run` can belong. A host whose clock is slightly ahead starts
/// early.
std::int64_t latest_start(const Run& run) {
  const bool is_plausible = run.origin.since <= run.started + kMaxEarlySeconds;
  return std::max(run.started, is_plausible ? run.origin.since : 0) + schedule::kLookAheadSeconds;
}

/// Adds the scheduled times in (`after`, `until`], if there are any.
void add_gap(std::vector<MissedTimes>& gaps, const schedule::Timetable& times, std::int64_t after,
             std::int64_t until) {
  MissedTimes gap{.first = times.first_after(after), .last = times.last_until(until)};
  for (std::int64_t time = gap.first; time <= gap.last && gap.count < kMaxMissedCount;
       time = times.first_after(time))
    ++gap.count;
  if (gap.count > 0) gaps.push_back(gap);
}

}  // namespace

std::vector<MissedTimes> missed_times(const Job& job, Duration tolerance) {
  std::vector<MissedTimes> gaps;
  if (!job.schedule || !job.history.is_complete || job.is_schedule_unknown) return gaps;
  const auto times = schedule::Timetable::parse(job.schedule->expression, job.schedule->zone,
                                                job.schedule->dst_rule);
  if (!times) return gaps;
  std::vector<Run> runs = job.history.runs;
  if (job.schedule->unlisted_run) runs = {*job.schedule->unlisted_run};
  const std::int64_t end = job.pause ? std::min(job.pause->origin.since, job.now) : job.now;
  std::int64_t until = end - tolerance.ms() / 1000 - 1;
  for (const Run& run : runs) {
    std::int64_t after = std::max(job.schedule->valid_after, latest_start(run));
    if (run.is_success()) after = std::max(after, job.now - run.age.ms() / 1000);
    add_gap(gaps, times.value(), after, until);
    until = times.value().last_until(run.started + schedule::kLookAheadSeconds) - 1;
    // Stops at an unrecorded run, because others before it may be unrecorded too.
    if (run.state == store::RunState::unrecorded) break;
  }
  return gaps;
}

}  // namespace redlock::job
