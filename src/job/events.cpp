#include "job/events.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "base/wall_time.h"
#include "job/merge.h"

namespace redlock::job {
namespace {

Event event_of(const core::Start& start, const Job& job, const JobCopies& copies) {
  Event event{.details = start.details, .counts = start.counts()};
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
    event.run->occurrence = occurrence_of(start.run, copies);
  }

  event.time = event.first_time = event.run->started;
  return event;
}

}  // namespace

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
    Event event = event_of(start, job, copies);
    by_time.emplace(event.time, std::move(event));
  }

  Events events;
  for (auto& [time, event] : by_time) {
    if (time <= job.now + kMaxEarly) events.push_back(std::move(event));
  }
  return events;
}

void merge_recorded_runs(Job& job, const Events& events) {
  const auto success = std::ranges::find_if(events, &Event::is_success);
  if (success != events.end()) job.recorded_success = success->run;

  const auto last = std::ranges::find_if(events, &Event::counts);
  if (last == events.end() || last->is_listed) return;
  const auto is_later = [&last](const Run& run) {
    return run.state != store::RunState::unrecorded || run.started > last->time + kSameRun;
  };
  if (std::ranges::any_of(job.history.runs, is_later)) return;

  job.unlisted_run = last->run;
  job.unlisted_run->age = to_duration(std::max(job.now - last->end(), Seconds(0)));
}

core::Starts recent_starts(const store::OccurrenceRecord& record, std::size_t count) {
  core::Starts starts;
  std::optional<std::size_t> until_success;
  bool has_scheduled_success = false;
  // A start may lack its details, so a mark shows a schedule too.
  bool has_schedule = record.marks.schedule || record.marks.paused;
  for (const core::StoredOccurrence& occurrence : record.occurrences) {
    if (has_scheduled_success && starts.size() >= std::max(count, kComparedStarts)) break;
    for (const core::Start& start : occurrence.starts) {
      starts.push_back(start);
      const bool is_scheduled = !start.details.schedule.empty();
      has_schedule = has_schedule || is_scheduled;
      if (start.state != core::Start::State::succeeded) continue;
      has_scheduled_success = has_scheduled_success || is_scheduled;
      if (!until_success) until_success = starts.size();
    }
  }

  if (!has_schedule && until_success) starts.resize(*until_success);
  return starts;
}

}  // namespace redlock::job
