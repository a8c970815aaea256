// Decides the schedule of a job, which is that of its latest run with --schedule.
#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "base/wall_time.h"
#include "job/due_time.h"
#include "job/merge.h"

namespace redlock::job {
namespace {

/// How many starts are searched for alternating schedules.
constexpr std::size_t kComparedStarts = 10;
/// With this many other schedules in use at once, runs count as alternating: no edit explains it.
constexpr std::size_t kManySchedules = 3;
/// A record with this many starts may have lost older ones.
constexpr std::ptrdiff_t kFullRecord = 60;

Event event_of(const core::Start& start, const Job& job) {
  Event event{.details = store::details_of(start), .counts = start.counts()};
  if (const Run* const listed = job.history.find(start.run)) {
    event.run = *listed;
    event.is_listed = true;
    // Trusts a success in the record, which the history can lack after a hash slot migration.
    if (start.state == core::Start::State::succeeded) event.run->state = store::RunState::success;
  } else {
    event.run = Run{store::entry_of(start)};
    // The limit keeps a corrupt time from overflowing.
    const WallTime since = std::min(event.run->origin.since, kEpoch + Seconds::max() / 2);
    event.run->started = since - event.details.clock_offset.value_or(Seconds(0));
    // Treats an unfinished run as dead, because the history would list it if it held the lock.
    if (event.run->is_running()) event.run->state = store::RunState::unknown;
  }

  event.time = event.first_time = event.run->started;
  return event;
}

Events collect_events(const Job& job, const JobCopies& copies) {
  core::Starts starts;
  std::multimap<WallTime, Event, std::greater<>> by_time;
  for (const JobCopy& copy : copies) {
    core::merge(starts, copy.starts);
    for (const auto& mark : {copy.record.marks.schedule, copy.record.marks.paused}) {
      if (!mark) continue;
      for (const WallTime time : {mark->first_time, mark->time})
        by_time.emplace(time, Event{time, mark->first_time, mark->details});
    }
  }

  for (const core::Start& start : starts) {
    Event event = event_of(start, job);
    by_time.emplace(event.time, std::move(event));
  }

  Events events;
  for (auto& [time, event] : by_time) {
    if (time <= job.now + kMaxEarly) events.push_back(std::move(event));
  }
  return events;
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

/// When the first run since the last change of the schedule took place; for a job that has always
/// had this schedule, any time before its last success. Sets `valid_after` if there was a change.
WallTime find_first_run(Schedule& schedule, const Job& job, const JobCopies& copies,
                        const Events& events, ScheduledTimes& times) {
  WallTime first = job.now;
  const Event* following = nullptr;
  for (const Event& event : events) {
    if (!event.has_schedule()) continue;
    if (!times.includes(event.details)) {
      // A mark stores only its first and last refusal, so `first` can precede this event. If this
      // event has started the ID of the last one, as in an earlier zone, no time was missed.
      if (following != nullptr && event.run &&
          times.has_id(following->details.due, occurrence_of(event.run->id, copies)))
        first = following->time;
      schedule.valid_after = first;
      return first;
    }

    following = &event;
    first = std::min(first, event.first_time);
  }

  const bool is_full = std::ranges::count_if(events, &Event::counts) >= kFullRecord;
  // A record that still has a success also has the first run with a schedule after it.
  if (!is_full || std::ranges::any_of(events, &Event::is_success)) return first;

  // A full record may have lost the first run. The history still has the time of its own first run,
  // so go back to just before the scheduled time of that.
  for (const JobCopy& copy : copies) {
    if (copy.history.runs.empty()) continue;
    const WallTime oldest = times.occurrence_at(job.now - whole_seconds(copy.history.age));
    first = std::min(first, oldest - schedule::kLookAhead - Seconds(1));
  }
  return first;
}

/// Sets `unlisted_run` and `last_success` from the starts in the occurrence record.
void add_runs_of_record(Schedule& schedule, const Job& job, const JobCopies& copies,
                        const Events& events) {
  const auto success = std::ranges::find_if(events, &Event::is_success);
  if (success != events.end()) schedule.last_success = success->run;

  const auto last = std::ranges::find_if(events, &Event::counts);
  if (last == events.end() || last->is_listed) return;
  const auto is_later = [&last](const Run& run) {
    return run.state != store::RunState::unrecorded || run.started > last->time + kSameRun;
  };
  if (std::ranges::any_of(job.history.runs, is_later)) return;

  schedule.unlisted_run = last->run;
  schedule.unlisted_run->age = to_duration(std::max(job.now - last->end(), Seconds(0)));
  schedule.unlisted_run->occurrence = occurrence_of(last->run->id, copies);
}

}  // namespace

std::optional<Schedule> merge_schedule(const Job& job, const JobCopies& copies) {
  const Events events = collect_events(job, copies);
  const auto latest = std::ranges::find_if(events, &Event::has_schedule);
  if (latest == events.end()) return std::nullopt;

  ScheduledTimes times(latest->details, events);
  Schedule schedule{.expression = latest->details.schedule,
                    .zone = latest->details.zone,
                    .dst_rule = dst_rule_of(latest->details)};
  add_runs_of_record(schedule, job, copies, events);
  schedule.alternative = alternative_of(job, events, times);
  const WallTime first_run = find_first_run(schedule, job, copies, events, times);
  set_due_time(schedule, job, events, times, first_run);

  const Duration paused_for = job.pause ? job.pause->remaining : Duration();
  if (!paused_for.is_infinite())
    schedule.next = times.first_after(job.now + whole_seconds(paused_for));
  schedule.problem = times.problem();
  return schedule;
}

core::Starts recent_starts(const store::OccurrenceRecord& record, std::size_t count) {
  core::Starts starts;
  bool has_success = false;
  bool has_schedule = false;
  // Whether the last success or an older start has a schedule, which shows whether that is new.
  bool has_earlier_schedule = false;
  for (const store::StoredOccurrence& occurrence : record.occurrences) {
    if (has_earlier_schedule && starts.size() >= std::max(count, kComparedStarts)) break;
    for (const core::Start& start : occurrence.starts) {
      const bool is_scheduled = !store::details_of(start).schedule.empty();
      has_success = has_success || start.state == core::Start::State::succeeded;
      has_schedule = has_schedule || is_scheduled;
      has_earlier_schedule = has_earlier_schedule || (has_success && is_scheduled);
      starts.push_back(start);
    }
  }

  // Returns the starts only if they or a mark have a schedule; a start may lack its details.
  const bool has_mark = record.marks.schedule || record.marks.paused;
  return has_schedule || has_mark ? starts : core::Starts();
}

}  // namespace redlock::job
