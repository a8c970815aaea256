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

/// The scheduled time that `event` was run for, or an upper bound if it has stored none. A value
/// that is too far in the future is replaced by the time of the event.
WallTime own_time(const Event& event) {
  const WallTime limit = event.end() + kMaxEarly;
  if (event.has_schedule()) return event.details.due <= limit ? event.details.due : event.time;

  // Uses the start time by the host's own clock, because that has selected the occurrence.
  const WallTime by_host = event.run->origin.since;
  const WallTime started = by_host <= limit ? by_host : event.time;
  return started + kLookAhead;
}

/// The scheduled time of `event`; its start time if the schedule cannot be computed.
WallTime scheduled_time(const Event& event, ScheduledTimes& times) {
  const WallTime own = own_time(event);
  return event.has_schedule() ? own : times.occurrence_at(own - kLookAhead);
}

/// The time up to which all scheduled times are done; kEpoch if the job has never succeeded. A
/// success covers all times until its end, and its own time even if it has started early.
WallTime done_until(const Job& job, const Events& events) {
  WallTime time = job.history.success_age ? job.last_success().value() : kEpoch;
  for (const Event& event : events) {
    if (!event.is_success()) continue;
    time = std::max(time, own_time(event));
    if (!event.is_listed) time = std::max(time, std::min(event.end(), job.now));
  }
  return time;
}

/// Like done_until(), for runs that may have succeeded: unconfirmed successes and unrecorded runs.
WallTime possibly_done_until(const Job& job, const Schedule& schedule) {
  const RunHistory& history = job.history;
  WallTime time = kEpoch;
  if (history.unconfirmed_success_age)
    time = job.now - whole_seconds(*history.unconfirmed_success_age);

  for (const Run& run : history.runs) {
    if (run.state == store::RunState::unrecorded && !schedule.unlisted_run)
      time = std::max(time, run.started + kLookAhead);
  }
  return time;
}

/// An upper bound of the scheduled time of `run`.
WallTime latest_own_time(const Run& run, const Events& events) {
  const auto event = std::ranges::find_if(
      events, [&run](const Event& each) { return each.run && each.run->id == run.id; });
  return event == events.end() ? run.started : own_time(*event);
}

/// Whether `failure` has started after every success. The history has the exact order of its runs;
/// other times come from the clocks of several hosts, and so need a margin.
bool follows_every_success(const Event& failure, const Job& job, const Events& events) {
  const RunHistory& history = job.history;
  const auto is_later = [&failure](const Run& success, bool is_listed) {
    if (is_listed && failure.is_listed) return success.start_age() <= failure.run->start_age();
    return success.started + kLookAhead >= failure.time;
  };

  for (const Run& run : history.runs) {
    if (run.is_success() && is_later(run, /*is_listed=*/true)) return false;
  }

  for (const Event& event : events) {
    if (!event.is_success()) continue;
    // No run can follow a success of its own occurrence, except on a server that has missed that.
    const bool is_completed = event.counts && event.details.due == failure.details.due;
    if (is_completed || is_later(*event.run, event.is_listed)) return false;
  }

  // The history keeps only the end of a success that it no longer lists.
  return failure.is_listed || job.last_success().value_or(kEpoch) <= failure.end() + kLookAhead;
}

/// Whether `event` is a failed run with --schedule that no success has followed. Its time is due
/// even if an earlier success has covered it. An unlisted cancelled start may have been a success.
bool is_uncleared_failure(const Event& event, const Job& job, const Events& events) {
  return event.has_schedule() && event.run->is_failure() && (event.counts || event.is_listed) &&
         follows_every_success(event, job, events);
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

/// The due time of a job whose successes count for the times until `done`. A run that may have
/// succeeded is assumed to have done so at `assumed_success`.
Bounds due_after(const Job& job, const Events& events, ScheduledTimes& times, WallTime first_run,
                 WallTime done, WallTime assumed_success = kEpoch) {
  done = std::max(done, assumed_success);

  // Rule 1. This skips the time of the first run; the loop restores it unless that has succeeded.
  const WallTime before_schedule = first_run + kLookAhead;
  Bounds due = first_unexcused(job, times, std::max(done, before_schedule));

  for (const Event& event : events) {
    if (!event.run || event.is_success() || event.end() <= job.acknowledged.failures) continue;
    // Skip a start that was cancelled before COMMAND ran, but not a failure that was forgotten.
    if (!event.counts && !event.is_listed && !event.details.took_ms) continue;

    const WallTime started = scheduled_time(event, times);
    const bool is_covered = started <= done;
    if (is_covered && event.time <= assumed_success) continue;
    if (is_covered && !is_uncleared_failure(event, job, events)) continue;
    due = {std::min(due.earliest, started), std::min(due.latest, started)};
  }

  // Rule 2. Any run that started before the following time counts, because its success would cover
  // the due time. A later one does not, so that the alarm of a failing job stays on.
  const Run* const running = job.history.running();
  if (running == nullptr || due.latest == kEndOfTime) return due;
  const WallTime following = times.first_after(due.latest).value_or(kEndOfTime);
  if (latest_own_time(*running, events) >= following) return due;
  return first_unexcused(job, times, std::max({due.latest, done, before_schedule}));
}

}  // namespace

void set_due_time(Schedule& schedule, const Job& job, const Events& events, ScheduledTimes& times,
                  WallTime first_run) {
  const WallTime done = done_until(job, events);
  const WallTime possibly_done = possibly_done_until(job, schedule);
  const Bounds due = due_after(job, events, times, first_run, done);
  schedule.due = due.earliest;
  schedule.latest_due = due.latest;
  if (possibly_done > done)
    schedule.latest_due = due_after(job, events, times, first_run, done, possibly_done).latest;

  if (due.latest > job.now + kLookAhead) return;
  const WallTime following = times.first_after(due.latest).value_or(kEndOfTime);
  const auto is_for_due = [&](WallTime time) { return time >= due.latest && time < following; };
  const auto is_due_start = [&](const Event& e) { return e.counts && is_for_due(own_time(e)); };
  schedule.is_due_started = std::ranges::any_of(events, is_due_start) ||
                            std::ranges::any_of(job.history.runs, is_for_due, &Run::started);
}

}  // namespace redlock::job
