// Decides the schedule of a job, which is that of its latest run with --schedule.
#include <algorithm>
#include <set>

#include "base/wall_time.h"
#include "job/due_time.h"
#include "job/merge.h"

namespace redlock::job {
namespace {

/// With this many other schedules in use at once, runs count as alternating: no edit explains it.
constexpr std::size_t kManySchedules = 3;
/// A record with this many starts may have lost older ones.
constexpr std::ptrdiff_t kFullRecord = 60;

/// The events that are for a scheduled time: all with a schedule, and the starts that have the ID
/// of such a time, as from --once-for or release 1.0.0. Sets `details.due` of the latter.
Events scheduled_events(const Events& events, ScheduledTimes& times) {
  Events scheduled;
  std::optional<ScheduledTimes> former_times;
  for (auto event = events.rbegin(); event != events.rend(); ++event) {
    std::optional<WallTime> due = event->details.due;
    if (event->has_schedule()) {
      former_times.reset();
      if (!times.includes(event->details)) former_times.emplace(event->details, events);
    } else if (event->run) {
      due = times.time_of(event->run->occurrence);
      if (!due && former_times) due = former_times->time_of(event->run->occurrence);
    }
    if (due) scheduled.emplace_back(*event).details.due = *due;
  }

  std::ranges::reverse(scheduled);
  return scheduled;
}

/// The latest other schedule, if recent runs have changed back from it (A, B, A), or if many are in
/// use at once, as when each host has its own minute.
std::optional<store::StartDetails> alternative_of(const Job& job, const Events& events,
                                                  ScheduledTimes& times) {
  const Event* other = nullptr;
  std::set<std::string> others_in_use;
  std::size_t compared = 0;
  for (const Event& event : events) {
    if (!event.has_schedule()) continue;
    if (++compared > kComparedStarts) break;

    if (times.includes(event.details)) {
      if (other != nullptr) return other->details;
      continue;
    }

    if (other == nullptr) other = &event;
    if (event.details.next_due > job.now) others_in_use.insert(event.details.schedule);
    if (others_in_use.size() == kManySchedules) return other->details;
  }
  return std::nullopt;
}

/// Finds the first run since the last change of the schedule; for a job that has always had this
/// schedule, any time before its last success.
Baseline find_first_run(const Job& job, const Events& events, ScheduledTimes& times) {
  WallTime first = job.now;
  const Event* following = nullptr;
  for (const Event& event : events) {
    if (!event.has_schedule()) continue;
    if (!times.includes(event.details)) {
      // A mark stores only its first and last refusal, so `first` can precede this event. If this
      // event has started the ID of the last one, as in an earlier zone, no time was missed.
      if (following != nullptr && event.run &&
          times.time_of(event.run->occurrence) == following->details.due)
        first = following->time;
      return {.first_run = first, .follows_change = true};
    }

    following = &event;
    first = std::min(first, event.first_time);
  }
  return {.first_run = first};
}

/// Release 2.0.0 and earlier ones let a full record drop even the last scheduled success and the
/// first run. If that may have happened, this estimates them from the history.
void add_dropped_runs(Baseline& baseline, const Job& job, const JobCopies& copies,
                      const Events& all, const Events& scheduled, const ScheduledTimes& times) {
  const auto oldest_start = [](const Events& events) {
    return std::ranges::find_if(events.rbegin(), events.rend(), &Event::counts);
  };
  const bool is_full = std::ranges::count_if(all, &Event::counts) >= kFullRecord;
  if (!is_full || oldest_start(scheduled) == scheduled.rend() ||
      std::ranges::any_of(scheduled, &Event::is_success))
    return;

  // A success before the whole record may have had a schedule. A later one hides its time.
  baseline.success = job.last_success().value_or(kEpoch);
  if (baseline.success >= oldest_start(all)->time)
    baseline.success = oldest_start(scheduled)->time - schedule::kLookAhead - Seconds(1);

  // The history has the time of its own first run, so go back to just before its scheduled time.
  for (const JobCopy& copy : copies) {
    if (copy.history.runs.empty() || baseline.follows_change) continue;
    const WallTime oldest = times.occurrence_at(job.now - whole_seconds(copy.history.age));
    baseline.first_run = std::min(baseline.first_run, oldest - schedule::kLookAhead - Seconds(1));
  }
}

}  // namespace

std::optional<Schedule> merge_schedule(const Job& job, const JobCopies& copies, const Events& all) {
  const auto latest = std::ranges::find_if(all, &Event::has_schedule);
  if (latest == all.end()) return std::nullopt;

  ScheduledTimes times(latest->details, all);
  const Events events = scheduled_events(all, times);
  Schedule schedule{.expression = latest->details.schedule,
                    .zone = latest->details.zone,
                    .dst_rule = dst_rule_of(latest->details),
                    .alternative = alternative_of(job, events, times)};
  const auto success = std::ranges::find_if(events, &Event::is_success);
  if (success != events.end()) schedule.last_success = success->run;

  Baseline baseline = find_first_run(job, events, times);
  schedule.valid_after = baseline.first_run;
  add_dropped_runs(baseline, job, copies, all, events, times);
  set_due_time(schedule, job, events, times, baseline);

  const Duration paused_for = job.pause ? job.pause->remaining : Duration();
  if (!paused_for.is_infinite())
    schedule.next = times.first_after(job.now + whole_seconds(paused_for));
  schedule.problem = times.problem();
  return schedule;
}

}  // namespace redlock::job
