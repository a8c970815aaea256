#include "inspect/schedule_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/duration.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "job/acknowledgment.h"
#include "job/job_state.h"
#include "render/holder_text.h"
#include "schedule/canonical_text.h"

namespace redlock::inspect {
namespace {

std::string expression_text(const std::string& expression, const std::string& zone) {
  return fmt::format("'{}'{}", printable(expression, schedule::kMaxCanonicalTextBytes),
                     zone.empty() ? "" : " in " + printable(zone));
}

std::string next_run_text(const job::Job& job) {
  const job::Schedule& schedule = *job.schedule;
  if (!schedule.next)
    return schedule.problem.empty() ? "" : "; next run unknown: " + schedule.problem;
  return fmt::format("; next run {}, in {}", local_time(*schedule.next),
                     format_duration(to_duration(*schedule.next - job.now)));
}

std::string acknowledgment_text(const store::Acknowledgment& acknowledged) {
  const std::string text = "acknowledged at " + local_time(acknowledged.time());
  if (!acknowledged.origin) return text + " by an unknown user";
  return fmt::format("{} by {}{}", text, render::user_and_host(*acknowledged.origin),
                     render::note_suffix(*acknowledged.origin));
}

std::string paused_by_suffix(const job::MissedTimes& gap) {
  if (!gap.paused_by) return "";
  return fmt::format("; paused by {}{}", render::user_and_host(*gap.paused_by),
                     render::note_suffix(*gap.paused_by));
}

}  // namespace

std::string gap_text(const job::MissedTimes& gap) {
  const char* const what = gap.is_paused ? "skipped by a pause: " : "missed ";
  if (gap.count == 1) return what + local_time(gap.first);

  const char* const at_least = gap.count == job::kMaxMissedCount ? "at least " : "";
  return fmt::format("{}{}{} times, from {} to {}", what, at_least, gap.count,
                     local_time(gap.first), local_time(gap.last));
}

std::string schedule_option_text(const job::Job& job) {
  return "--schedule " + expression_text(job.schedule->expression, job.schedule->zone);
}

std::string overdue_text(const job::Job& job) {
  return "overdue by " + format_duration(to_duration(job.now - job.schedule->due));
}

std::string undecided_text(const job::Job& job) {
  if (job.is_pause_unknown) return "too few servers replied to tell whether the job is paused";
  return job.schedule->problem;
}

std::string other_work_text(const job::Job& job) {
  const job::Run* const last = job.last_ended();
  const std::optional<job::Run>& scheduled = job.schedule->last_success;
  if (last == nullptr || !last->is_success() || (scheduled && scheduled->id == last->id)) return "";
  return "the last run had no --schedule, so it does not count; if it has done the job's work, use "
         "--acknowledge";
}

std::string alternation_text(const job::Job& job) {
  if (!job.schedule || !job.schedule->alternative) return "";
  const job::Schedule& schedule = *job.schedule;
  return fmt::format(
      "recent runs alternate between the schedules {} and {}; use one schedule and zone per NAME",
      expression_text(schedule.expression, schedule.zone),
      expression_text(schedule.alternative->schedule, schedule.alternative->zone));
}

std::vector<std::string> schedule_lines(const job::Job& job, std::size_t max_gaps) {
  if (!job.schedule || !job.history.is_complete || job.is_schedule_unknown) return {};

  const job::Schedule& schedule = *job.schedule;
  std::vector lines{"schedule " + expression_text(schedule.expression, schedule.zone) +
                    next_run_text(job)};
  if (schedule.alternative) lines.push_back(alternation_text(job));
  if (job::has_current_acknowledgment(job)) lines.push_back(acknowledgment_text(job.acknowledged));

  const job::Answer overdue = job::is_overdue(job, job::kDefaultTolerance);
  if (overdue == job::Answer::yes) {
    lines.push_back(overdue_text(job) + "; due " + local_time(schedule.due));
    if (const std::string text = other_work_text(job); !text.empty()) lines.push_back(text);
  }
  if (overdue == job::Answer::unknown) lines.push_back("due time unknown: " + undecided_text(job));

  std::vector<job::MissedTimes> gaps = job::missed_times(job, job::kDefaultTolerance);
  gaps.resize(std::min(gaps.size(), max_gaps));
  for (const job::MissedTimes& gap : gaps) lines.push_back(gap_text(gap) + paused_by_suffix(gap));
  return lines;
}

}  // namespace redlock::inspect
