#include "job/missed_times.h"

#include <algorithm>

#include "base/wall_time.h"
#include "schedule/occurrence.h"
#include "schedule/timetable.h"

namespace redlock::job {
namespace {

/// The latest scheduled time to which `run` can belong. A host whose clock is slightly ahead starts
/// early.
WallTime latest_scheduled_time(const Run& run) {
  const bool is_plausible = run.origin.since <= run.started + kMaxEarly;
  const WallTime by_host = is_plausible ? run.origin.since : kEpoch;
  return std::max(run.started, by_host) + schedule::kLookAhead;
}

/// The timetable of `job`; nullopt if its schedule is uncertain or this host cannot compute it.
std::optional<schedule::Timetable> timetable_of(const Job& job) {
  if (!job.schedule || !job.history.is_complete || job.is_schedule_unknown) return std::nullopt;
  const auto times = schedule::Timetable::parse(job.schedule->expression, job.schedule->zone,
                                                job.schedule->dst_rule);
  return times ? std::optional(times.value()) : std::nullopt;
}

/// The scheduled times in (`after`, `until`], if there are any.
std::optional<MissedTimes> times_between(const schedule::Timetable& times, WallTime after,
                                         WallTime until, bool is_paused) {
  if (after >= until) return std::nullopt;

  MissedTimes gap{.first = times.first_after(after),
                  .last = times.last_until(until),
                  .next = times.first_after(until),
                  .is_paused = is_paused};

  WallTime time = gap.first;
  while (time <= gap.last && gap.count < kMaxMissedCount) {
    ++gap.count;
    time = times.first_after(time);
  }
  return gap.count > 0 ? std::optional(gap) : std::nullopt;
}

/// Who has set the pause that has skipped a time of `gap`, if the mark of a refused run tells.
std::optional<core::Origin> paused_by(const Job& job, const MissedTimes& gap) {
  if (!gap.is_paused || !job.paused_run || !job.paused_run->paused_by) return std::nullopt;

  // A pause that has refused only a much later start, as by hand, has not skipped the time.
  const WallTime due = job.paused_run->details.due;
  const bool has_skipped = job.paused_run->paused_by->since <= due + kMaxEarly;
  return has_skipped && due >= gap.first && due <= gap.last ? job.paused_run->paused_by
                                                            : std::nullopt;
}

/// Whether `run` is known not to be for the scheduled time of its start: it has no such ID, or it
/// makes up for an earlier time.
bool is_other_work(const Run& run, const schedule::Timetable& times) {
  if (run.state == store::RunState::unrecorded) return false;
  const std::optional<WallTime> time = times.time_of(run.occurrence);

  // A run can get the lock just after the next time has come, or have a clock that is behind.
  constexpr Seconds kMaxOverrun{60};
  return !time || times.first_after(*time) + kMaxOverrun < std::min(run.started, run.origin.since);
}

/// The time after which scheduled times count as missed if no run follows `run`.
WallTime gap_start(const Job& job, const Run& run, const schedule::Timetable& times) {
  const WallTime done = run.is_success() && !is_other_work(run, times) ? run.ended() : kEpoch;
  return std::max(
      {job.schedule->valid_after, job.pause_log.unknown_until, latest_scheduled_time(run), done});
}

}  // namespace

std::vector<MissedTimes> missed_times(const Job& job, Duration tolerance) {
  std::vector<MissedTimes> gaps;
  const std::optional<schedule::Timetable> times = timetable_of(job);
  if (!times) return gaps;

  const std::vector<store::PauseLog::Period> periods = relevant_pauses(job).periods;
  std::vector<Run> runs = job.history.runs;
  if (job.unlisted_run) runs = {*job.unlisted_run};
  // A run can still start for the latest time, but not for an earlier one.
  const WallTime last_missed =
      std::max(job.now - whole_seconds(tolerance), times->last_until(job.now)) - Seconds(1);
  WallTime until = job.now;

  for (const Run& run : runs) {
    // Other work does not make up for a time, but nothing is known before the oldest run.
    if (&run != &runs.back() && is_other_work(run, *times)) continue;

    // Adds the gap (`after`, `until`], limited to the times after `run`, and moves `until` back to
    // `after`. The calls must therefore go from the latest period to the earliest.
    const auto add = [&](WallTime after, bool is_paused) {
      const WallTime limit = is_paused ? job.now : last_missed;
      const auto gap = times_between(*times, std::max(after, gap_start(job, run, *times)),
                                     std::min(until, limit), is_paused);
      if (gap) gaps.emplace_back(*gap).paused_by = paused_by(job, *gap);
      until = std::min(until, after);
    };

    for (auto period = periods.rbegin(); period != periods.rend(); ++period) {
      add(period->end, /*is_paused=*/false);
      add(period->begin - Seconds(1), /*is_paused=*/true);
    }
    add(kEpoch, /*is_paused=*/false);

    until = times->last_until(run.started + schedule::kLookAhead) - Seconds(1);
    // Stops at an unrecorded run, because others before it may be unrecorded too.
    if (run.state == store::RunState::unrecorded) break;
  }
  return gaps;
}

std::optional<MissedTimes> skipped_by_last_pause(const Job& job) {
  const std::optional<schedule::Timetable> times = timetable_of(job);
  if (!times || job.pause_log.periods.empty()) return std::nullopt;

  const auto [begin, end] = job.pause_log.periods.back();
  const WallTime after =
      job.last_run() == nullptr ? kEpoch : gap_start(job, *job.last_run(), *times);
  const std::optional<MissedTimes> gap = times_between(*times, std::max(after, begin - Seconds(1)),
                                                       std::min(end, job.now), /*is_paused=*/true);
  return gap && gap->next > job.now ? gap : std::nullopt;
}

store::PauseLog relevant_pauses(const Job& job) {
  store::PauseLog log = job.pause_log;
  const std::optional<schedule::Timetable> times = timetable_of(job);
  std::erase_if(log.periods, [&](const store::PauseLog::Period& period) {
    return times && period.end < job.now &&
           times->first_after(period.begin - Seconds(1)) > period.end;
  });
  return log;
}

}  // namespace redlock::job
