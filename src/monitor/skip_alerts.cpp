#include "monitor/skip_alerts.h"

#include <fmt/format.h>

#include <chrono>
#include <map>
#include <optional>
#include <ranges>

#include "base/printable.h"
#include "base/wall_time.h"
#include "inspect/job_text.h"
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

/// Whether a success covers `time`, by the rule for the due time, or a run that has started since
/// may still do so.
bool is_made_up_for(const job::Job& job, WallTime time) {
  if (job.schedule->done_until >= time) return true;

  const job::Run* const running = job.history.running();
  return running != nullptr && !running->occurrence.empty() && running->started >= time;
}

/// Whether nobody has dealt with `skip`. The result must not depend on data that later successes
/// displace, or a skip would be printed late.
bool needs_attention(const job::Job& job, const store::Notice& skip) {
  if (skip.time <= job.acknowledged.time()) return false;

  // The remaining kinds show that a line or a clock is wrong, which no success repairs.
  if (skip.kind == NoticeKind::held || skip.kind == NoticeKind::late ||
      skip.kind == NoticeKind::other)
    return !is_made_up_for(job, skip.time);

  // If the job no longer has the other schedule, this start has changed it.
  return skip.kind != NoticeKind::other_schedule || skip.detail == job.schedule->expression;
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
      // Whether -w or --max-run would help depends on the job's line, which is not stored.
      return "rerun the job if necessary, and see \"Skipped occurrences\" in "
             "redlock-run-troubleshooting(7)";
    case NoticeKind::other_schedule:
      return render::kOtherScheduleAdvice;
    case NoticeKind::wrong_clock:
      return "synchronize the clocks, and rerun the job if necessary";
    case NoticeKind::dialect:
      return dialect_remedy(skip.detail);
    case NoticeKind::late:
      return "unless the job is new, start it earlier, or raise --max-delay";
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
      if (!skip.reported || !needs_attention(job, skip)) continue;
      const WallTime since = *skip.reported + whole_seconds(tolerance);
      if (since >= job.now || since < job.now - kMaxReportAge) continue;

      // The topic must not change, because it is stored in the notices.
      by_cause.try_emplace(skip.cause,
                           Alert{.text = is_overdue ? "" : label + skipped_start_text(job, skip),
                                 .topic = "skip " + skip.cause,
                                 .job = job.key,
                                 .since = since,
                                 .is_event = true});
    }
  }
  return by_cause | std::views::values | std::ranges::to<std::vector>();
}

}  // namespace redlock::monitor
