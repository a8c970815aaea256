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
std::optional<core::StartDetails> alternative_of(const Job& job, const Events& events,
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
WallTime find_first_run(const Job& job, const Events& events, ScheduledTimes& times) {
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
      return first;
    }

    following = &event;
    first = std::min(first, event.first_time);
  }
  return first;
}

}  // namespace

std::optional<Schedule> merge_schedule(const Job& job, const Events& all) {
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

  schedule.valid_after = find_first_run(job, events, times);
  set_due_time(schedule, job, events, times);

  const Duration paused_for = job.pause ? job.pause->remaining : Duration();
  if (!paused_for.is_infinite())
    schedule.next = times.first_after(job.now + whole_seconds(paused_for));
  schedule.problem = times.problem();
  return schedule;
}

}  // namespace redlock::job
