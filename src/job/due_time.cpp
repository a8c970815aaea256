#include "job/due_time.h"

#include <algorithm>

#include "base/wall_time.h"

namespace redlock::job {
namespace {

using schedule::kLookAhead;

/// A scheduled time, or its bounds if this host cannot compute it. `latest` is then kEndOfTime.
struct Bounds {
  WallTime earliest;
  WallTime latest;
};

/// The scheduled time that `event` was run for. A value that is too far in the future is replaced
/// by the time of the event.
WallTime own_time(const Event& event) {
  return event.details.due <= event.end() + kMaxEarly ? event.details.due : event.time;
}

/// The time up to which all scheduled times are done; kEpoch if the job has never succeeded. A
/// success covers all times until its end, and its own time even if it has started early. One that
/// makes up for an earlier time, by its ID, covers no later one.
WallTime done_until(const Job& job, const Events& events, const ScheduledTimes& times) {
  WallTime time = kEpoch;
  for (const Event& event : events) {
    if (!event.is_success()) continue;
    time = std::max(time, own_time(event));

    // The host's own clock has selected the occurrence, even if it is behind.
    const WallTime started = std::min(event.time, event.run->origin.since);
    if (event.has_schedule() || times.occurrence_at(started) <= event.details.due)
      time = std::max(time, std::min(event.end(), job.now));
  }
  return time;
}

/// Whether `failure` has started after every success. The history has the exact order of its runs;
/// other times come from the clocks of several hosts, and so need a margin.
bool follows_every_success(const Event& failure, const Events& events) {
  return std::ranges::none_of(events, [&failure](const Event& event) {
    if (!event.is_success()) return false;
    // No run can follow a success of its own occurrence, except on a server that has missed that.
    if (event.counts && event.details.due == failure.details.due) return true;
    if (event.is_listed && failure.is_listed)
      return event.run->start_age() <= failure.run->start_age();
    return event.time + kLookAhead >= failure.time;
  });
}

/// Whether `event` is a failed run with --schedule that no success has followed. Its time is due
/// even if an earlier success has covered it. An unlisted cancelled start may have been a success.
bool is_uncleared_failure(const Event& event, const Events& events) {
  return event.has_schedule() && event.run->is_failure() && (event.counts || event.is_listed) &&
         follows_every_success(event, events);
}

/// Rules 3 and 4: the first scheduled time after `time` that is neither paused nor acknowledged.
Bounds first_unexcused(const Job& job, ScheduledTimes& times, WallTime time) {
  time = std::max({time, job.acknowledged.misses, job.pause_log.unknown_until});
  WallTime next = times.first_after(time).value_or(kEndOfTime);
  for (const store::PauseLog::Period& period : job.pause_log.periods) {
    if (next < period.begin || next > period.end) continue;
    time = period.end;
    next = times.first_after(time).value_or(kEndOfTime);
  }
  return {next == kEndOfTime ? time : next, next};
}

Bounds find_due_time(const Job& job, const Events& events, ScheduledTimes& times, WallTime done,
                     WallTime first_run) {
  // Rule 1. This skips the time of the first run; the loop restores it unless that has succeeded.
  const WallTime before_schedule = first_run + kLookAhead;
  Bounds due = first_unexcused(job, times, std::max(done, before_schedule));

  for (const Event& event : events) {
    if (!event.run || event.is_success() || event.end() <= job.acknowledged.failures) continue;
    // Skip a start that was cancelled before COMMAND ran, but not a failure that was forgotten.
    if (!event.counts && !event.is_listed && !event.details.took_ms) continue;

    const WallTime started = own_time(event);
    if (started <= done && !is_uncleared_failure(event, events)) continue;
    due = {std::min(due.earliest, started), std::min(due.latest, started)};
  }

  // Rule 2. Any run for a time before the following one counts, because its success would cover
  // the due time. A later one does not, so that the alarm of a failing job stays on.
  const auto running = std::ranges::find_if(
      events, [](const Event& event) { return event.run && event.run->is_running(); });
  if (running == events.end() || due.latest == kEndOfTime) return due;
  const WallTime following = times.first_after(due.latest).value_or(kEndOfTime);
  if (own_time(*running) >= following) return due;
  return first_unexcused(job, times, std::max({due.latest, done, before_schedule}));
}

}  // namespace

void set_due_time(Schedule& schedule, const Job& job, const Events& events, ScheduledTimes& times) {
  schedule.done_until = done_until(job, events, times);
  const Bounds due = find_due_time(job, events, times, schedule.done_until, schedule.valid_after);
  schedule.due = due.earliest;
  schedule.latest_due = due.latest;

  if (due.latest > job.now + kLookAhead) return;
  const WallTime following = times.first_after(due.latest).value_or(kEndOfTime);
  schedule.is_due_started = std::ranges::any_of(events, [&](const Event& event) {
    const WallTime time = own_time(event);
    return (event.counts || event.is_listed) && time >= due.latest && time < following;
  });
}

}  // namespace redlock::job
