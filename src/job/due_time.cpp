#include "job/due_time.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace redlock::job {
namespace {

using schedule::kLookAheadSeconds;

/// A record with this many starts may have lost older ones.
constexpr std::size_t kFullRecord = 60;

/// The scheduled time that `event` has stored, or an upper bound if it has stored none. The time of
/// the event replaces a value that is too far in the future.
Time own_time(const Event& event) {
  if (event.has_schedule())
    return event.details.due <= event.end() + kMaxEarlySeconds ? event.details.due : event.time;
  // The host has chosen the occurrence by its own clock.
  const Time by_host = event.run->origin.since;
  return (by_host <= event.end() + kMaxEarlySeconds ? by_host : event.time) + kLookAheadSeconds;
}

/// The scheduled time of `event`; its start time if the schedule cannot be computed.
Time scheduled_time(const Event& event, ScheduledTimes& times) {
  const Time own = own_time(event);
  return event.has_schedule() ? own : times.occurrence_at(own - kLookAheadSeconds);
}

std::optional<Time> covered_by_successes(const Job& job, const Events& events) {
  std::optional<Time> covered;
  if (job.history.success_age) covered = job.now - job.history.success_age->ms() / 1000;
  for (const Event& event : events) {
    if (!event.is_success()) continue;
    covered = std::max<std::optional<Time>>(covered, own_time(event));
    if (!event.is_listed) covered = std::max(*covered, std::min(event.end(), job.now));
  }
  return covered;
}

/// A run that did not get the lock covers the times up to and including its own. That time may
/// precede the deployment of its schedule, or have been done under the previous one.
Time covered_by_refusal(const Event& mark) {
  return mark.time + kLookAheadSeconds;
}

/// Covers the times before the first run of a job that has never succeeded. If a full record may
/// have lost that run, the age of the history tells when it was.
Time covered_by_first_run(const Job& job, const JobCopies& copies, const Events& events,
                          ScheduledTimes& times) {
  const Event& first = events.back();
  Time time = first.run ? scheduled_time(first, times) : covered_by_refusal(first) + 1;
  for (const Event& event : events) {
    if (event.counts) time = std::min(time, scheduled_time(event, times));
  }
  for (const JobCopy& copy : copies) {
    if (copy.starts.size() < kFullRecord || copy.history.runs.empty()) continue;
    time = std::min(time, times.occurrence_at(job.now - copy.history.age.ms() / 1000));
  }
  return time - 1;
}

/// Returns `before` if the schedule has been the same since then. Otherwise, or if that is unknown,
/// also covers the times between `before` and the first run after it.
Time covered_by_new_schedule(const Events& events, ScheduledTimes& times, Time before) {
  const auto is_later = [before](const Event& event) {
    return event.time > before && !event.is_success();
  };
  const auto last = std::ranges::find_if(events, [&](const Event& event) {
    if (is_later(event)) return event.has_schedule() && !times.includes(event.details);
    return event.has_schedule() || event.is_success();
  });
  if (last != events.end() && times.includes(last->details)) return before;
  Time covered = kUnknownTime;
  std::size_t starts = 0;
  for (const Event& event : events) {
    if (!is_later(event)) continue;
    // A run that could not execute COMMAND has a cancelled start, but has failed for its time.
    if (event.counts || (event.run && event.run->state == store::RunState::not_started)) {
      covered = std::min(covered, scheduled_time(event, times) - 1);
      ++starts;
    } else if (times.includes(event.details)) {
      covered = std::min(covered, covered_by_refusal(event));
    }
  }
  return covered == kUnknownTime || starts >= kFullRecord ? before : std::max(before, covered);
}

/// Returns the latest of the servers' `marks` that a quorum may have reached: of three, the middle
/// one. A pause that only a minority has stored has not prevented any run.
template <class Mark, class IsLater = std::greater<>>
std::optional<Mark> confirmed_mark(const Job& job, std::vector<Mark> marks, IsLater is_later = {}) {
  const std::size_t unread = job.problems.size() + job.record_problems.size();
  const std::size_t needed = min_confirming(job.server_count(), unread);
  if (marks.size() < needed) return std::nullopt;
  std::ranges::sort(marks, is_later);
  return marks[needed - 1];
}

std::optional<store::PauseEnd> last_pause_end(const Job& job, const JobCopies& copies) {
  std::vector<store::PauseEnd> marks;
  for (const JobCopy& copy : copies) {
    const std::optional<store::PauseEnd>& mark = copy.record.marks.pause_end;
    if (mark && mark->time <= job.now + kMaxEarlySeconds) marks.push_back(*mark);
  }
  return confirmed_mark(job, std::move(marks), [](const auto& a, const auto& b) {
    if (a.time != b.time) return a.time > b.time;
    // Within one second, the mark with the earlier end is the later one: --resume has written it.
    return a.end.value_or(kUnknownTime) < b.end.value_or(kUnknownTime);
  });
}

/// The latest time that is known to have been in a pause; 0 if there is none.
Time paused_until(const Job& job, const JobCopies& copies) {
  std::vector<Time> refused;
  for (const JobCopy& copy : copies) {
    const std::optional<store::RefusedRun>& mark = copy.record.marks.paused;
    if (mark && mark->details.due <= job.now + kMaxEarlySeconds)
      refused.push_back(mark->details.due);
  }
  const Time time = confirmed_mark(job, std::move(refused)).value_or(0);
  const std::optional<store::PauseEnd> last = last_pause_end(job, copies);
  if (!last) return time;
  if (job.pause) return std::max(time, last->end.value_or(job.now));
  // The pause is over. If its stored end is still to come, an older version has ended it at an
  // unknown time, so only the time of --pause is certain.
  const bool has_expired = last->end && *last->end <= job.now + kMaxEarlySeconds;
  return std::max(time, std::min(has_expired ? *last->end : last->time, job.now));
}

/// The time until which failures are acknowledged; 0 if none is. This needs a quorum, because a
/// server that lacks the lock key of the current run would acknowledge that run too.
Time acknowledged_until(const Job& job, const JobCopies& copies) {
  std::vector<Time> marks;
  for (const JobCopy& copy : copies) {
    const std::optional<Time>& mark = copy.record.marks.acknowledged;
    if (mark && *mark <= job.now + kMaxEarlySeconds) marks.push_back(*mark);
  }
  return confirmed_mark(job, std::move(marks)).value_or(0);
}

/// Extends `by_runs`, which the runs cover, to the end of the last pause. Stops before the time of
/// any failed run that is not acknowledged.
Time covered_by_pauses(const Job& job, const JobCopies& copies, const Events& events,
                       ScheduledTimes& times, Time by_runs) {
  Time covered = paused_until(job, copies);
  if (covered <= by_runs) return by_runs;
  const Time acknowledged = acknowledged_until(job, copies);
  for (const Event& event : events) {
    if (!event.counts || !event.run->is_failure() || event.end() <= acknowledged) continue;
    const Time failed = scheduled_time(event, times);
    if (failed > by_runs) covered = std::min(covered, failed - 1);
  }
  return covered;
}

/// The latest time until which the job may have succeeded without that being certain.
Time possibly_covered(const Job& job, const Schedule& schedule) {
  const RunHistory& history = job.history;
  Time time = 0;
  if (history.unconfirmed_success_age)
    time = job.now - history.unconfirmed_success_age->ms() / 1000;
  for (const Run& run : history.runs) {
    if (run.state == store::RunState::unrecorded && !schedule.unlisted_run)
      time = std::max(time, run.started + kLookAheadSeconds);
  }
  return time;
}

/// An upper bound of the scheduled time of `run`.
Time latest_own_time(const Run& run, const Events& events) {
  const auto event = std::ranges::find_if(
      events, [&run](const Event& each) { return each.run && each.run->id == run.id; });
  return event == events.end() ? run.started : own_time(*event);
}

}  // namespace

void set_due_time(Schedule& schedule, const Job& job, const JobCopies& copies, const Events& events,
                  ScheduledTimes& times) {
  const std::optional<Time> success = covered_by_successes(job, events);
  const Time initial = success ? *success : covered_by_first_run(job, copies, events, times);
  const Time by_runs = covered_by_new_schedule(events, times, initial);
  Time covered = covered_by_pauses(job, copies, events, times, by_runs);
  if (covered > by_runs) covered = covered_by_new_schedule(events, times, covered);
  Time due = times.first_after(covered);
  const Run* const running = job.history.running();
  // The running run covers one more time, unless it started before a pause that has already moved
  // the due time. Otherwise frequent pauses would hide a hung run.
  if (running != nullptr && due != kUnknownTime &&
      (running->started >= covered || times.first_after(by_runs) == due)) {
    const Time following = times.first_after(due);
    if (latest_own_time(*running, events) < following) {
      covered = due;
      due = following;
    }
  }
  schedule.due = due == kUnknownTime ? covered : due;
  const Time possible = possibly_covered(job, schedule);
  schedule.latest_due = possible > covered ? times.first_after(possible) : due;
  schedule.valid_after = std::max(schedule.valid_after, paused_until(job, copies));
  if (due > job.now + kLookAheadSeconds) return;
  const Time following = times.first_after(due);
  const auto is_for_due = [&](Time time) { return time >= due && time < following; };
  const auto is_due_start = [&](const Event& e) { return e.counts && is_for_due(own_time(e)); };
  schedule.is_due_started = std::ranges::any_of(events, is_due_start) ||
                            std::ranges::any_of(job.history.runs, is_for_due, &Run::started);
}

}  // namespace redlock::job
