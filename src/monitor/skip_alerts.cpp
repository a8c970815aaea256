#include "monitor/skip_alerts.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <ranges>
#include <utility>

#include "base/printable.h"
#include "base/wall_time.h"
#include "inspect/job_text.h"
#include "job/events.h"
#include "job/job_state.h"
#include "render/occurrence_text.h"
#include "schedule/canonical_text.h"
#include "schedule/cron.h"
#include "schedule/day_fields.h"

namespace redlock::monitor {
namespace {

using NoticeKind = store::Notice::Kind;

/// How long after the tolerance a report is repeated: long enough for a daily check, but a new
/// check does not list old skips.
constexpr Seconds kMaxReportAge = std::chrono::days(2);

/// Whether a later start has run the occurrence that `skip` did not.
bool is_made_up(const job::Job& job, const store::Notice& skip) {
  // In the other cases, the run that has started the occurrence is the cause of the skip.
  const bool was_left_undone = skip.kind == NoticeKind::held || skip.kind == NoticeKind::late ||
                               skip.cause == store::kPausedCause;
  return was_left_undone && std::ranges::any_of(job.history.runs, [&skip](const job::Run& run) {
           return !run.occurrence.empty() && skip.subject.ends_with(run.occurrence);
         });
}

/// Whether `skip` is known to be the first run with the job's schedule, which is skipped on purpose
/// if it only stores that schedule.
bool is_first_of_schedule(const job::Job& job, const store::Notice& skip) {
  // After that many later starts, the schedule no longer shows whether there were earlier ones.
  const auto later = std::ranges::count_if(
      job.history.runs, [&skip](const job::Run& run) { return run.started > skip.time; });
  return std::cmp_less(later, job::kComparedStarts) &&
         std::chrono::abs(skip.time - job.schedule->valid_after) <= job::kSameRun;
}

bool needs_attention(const job::Job& job, const store::Notice& skip) {
  return skip.time > job.acknowledged.time() && !is_first_of_schedule(job, skip) &&
         !is_made_up(job, skip);
}

std::string dialect_remedy(const std::string& stored_schedule) {
  const Result<schedule::Expression> expression = schedule::parse_cron(stored_schedule);
  const auto either = expression ? schedule::with_either_day(*expression) : std::nullopt;
  if (!either) return "make --schedule match the scheduler";
  return render::either_day_advice(schedule::canonical_text(*either));
}

std::string remedy_for_skip(const store::Notice& skip) {
  switch (skip.kind) {
    case NoticeKind::held:
      return "let the job wait longer (-w), or free the lock sooner (--max-run, or a shorter "
             "cooldown)";
    case NoticeKind::other_schedule:
      return render::kOtherScheduleAdvice;
    case NoticeKind::wrong_clock:
      return "synchronize the clocks, and rerun the job if necessary";
    case NoticeKind::dialect:
      return dialect_remedy(skip.detail);
    case NoticeKind::late:
      return "start the job earlier, or raise --max-delay";
    case NoticeKind::repeated_start:
      return render::repeated_start_advice(skip.host);
    case NoticeKind::other:
      return render::kPausedTimeAdvice;
  }
  RR_UNREACHABLE();
}

std::string skipped_start_text(const job::Job& job, const store::Notice& skip) {
  const std::string reason = skip.kind == NoticeKind::other
                                 ? "a pause was in effect, and the next time was days away"
                                 : inspect::skip_reason_text(job, skip);
  return fmt::format("a start was skipped on {} at {}: {}; {}", printable(skip.host),
                     local_time(skip.time), reason, remedy_for_skip(skip));
}

}  // namespace

std::vector<Alert> skip_alerts(const job::Job& job, Duration tolerance, const std::string& label) {
  if (!job.schedule || job.is_schedule_unknown || !job.history.is_complete) return {};
  const bool is_overdue = job::is_overdue(job, tolerance) == job::Answer::yes;

  // Each list has the latest notice first, so the alert for a cause is that of its latest report.
  std::map<std::string, Alert> by_cause;
  for (const auto* const skips : {&job.history.skipped, &job.history.paused}) {
    for (const store::Notice& skip : *skips) {
      if (!skip.reported) continue;
      const Seconds age = job.now - *skip.reported - whole_seconds(tolerance);
      if (age <= Seconds(0) || age > kMaxReportAge) continue;

      // The topic must not change, because it is stored in the notices.
      const Alert event{
          .topic = "skip " + skip.cause, .job = job.key, .since = skip.reported, .is_event = true};
      Alert& alert = by_cause.try_emplace(skip.cause, event).first->second;
      const bool is_same_report = alert.since == skip.reported;
      if (is_same_report && alert.text.empty() && !is_overdue && needs_attention(job, skip))
        alert.text = label + skipped_start_text(job, skip);
    }
  }
  return by_cause | std::views::values | std::ranges::to<std::vector>();
}

}  // namespace redlock::monitor
