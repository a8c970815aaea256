// Decides the schedule of a job and its due time: the first scheduled time that nothing covers.
//   - A success covers the times until its end, and its own scheduled time, because it may have
//     started early. This includes manual runs.
//   - The first run of a job covers the times before its own. So does the first after a success,
//     unless the schedule is known to have been the same since then.
//   - A pause covers the times until its end; see store::PauseEnd. It does not cover the time of a
//     failed run, unless a later pause by name has acknowledged the failure.
//   - A run that holds the lock covers one more time, if it has started before the following one.
//     A long job thus needs no threshold, and a hung job is overdue one period later. Later runs of
//     a job that keeps failing cover nothing, so its alert does not flap.
#include <algorithm>
#include <functional>
#include <limits>
#include <map>
#include <utility>

#include "core/deadlines.h"
#include "job/merge.h"
#include "schedule/occurrence.h"
#include "schedule/syntax.h"
#include "schedule/timetable.h"

namespace redlock::job {
namespace {

using schedule::kLookAheadSeconds;
using Time = std::int64_t;

constexpr Time kUnknownTime = std::numeric_limits<Time>::max();
/// How many starts are searched for alternating schedules.
constexpr std::size_t kComparedStarts = 10;
/// A record with this many starts may have lost older ones.
constexpr std::size_t kFullRecord = 60;
/// An `unrecorded` run is dated by its fencing token, which is this close to the time of its start.
constexpr Time kSameRun = 5;

/// A start, or the mark of a run that was refused.
struct Event {
  /// By the history or else by the host's clock, corrected by its offset if that is known.
  Time time = 0;
  store::StartDetails details = {};
  /// Not set for a mark. The state and the duration are those of the history, if it lists the run.
  std::optional<Run> run = {};
  bool is_listed = false;
  /// False for a mark and for a cancelled start.
  bool counts = false;

  bool has_schedule() const { return !details.schedule.empty(); }
  bool is_success() const { return run && run->is_success(); }
  Time end() const { return time + (run && run->took ? run->took->ms() / 1000 : 0); }
};
/// The latest first.
using Events = std::vector<Event>;

Event event_of(const core::Start& start, const Job& job) {
  Event event{.details = store::details_of(start), .counts = start.counts()};
  if (const Run* const listed = job.history.find(start.run)) {
    event.run = *listed;
    event.is_listed = true;
    // The end is written to both, but a hash slot migration can separate them.
    if (start.state == core::Start::State::succeeded) event.run->state = store::RunState::success;
  } else {
    event.run = Run{store::entry_of(start)};
    const Time since = std::min(event.run->origin.since, kUnknownTime / 2);
    event.run->started = since - event.details.clock_offset.value_or(0);
    // A run that holds the lock is always listed.
    if (event.run->is_running()) event.run->state = store::RunState::unknown;
  }
  event.time = event.run->started;
  return event;
}

Events collect_events(const Job& job, const JobCopies& copies) {
  core::Starts starts;
  std::multimap<Time, Event, std::greater<>> by_time;
  for (const JobCopy& copy : copies) {
    core::merge(starts, copy.starts);
    for (const auto& mark : {copy.record.marks.schedule, copy.record.marks.paused}) {
      if (!mark) continue;
      for (const Time time : {mark->first_time, mark->time})
        by_time.emplace(time, Event{.time = time, .details = mark->details});
    }
  }
  for (const core::Start& start : starts) {
    Event event = event_of(start, job);
    by_time.emplace(event.time, std::move(event));
  }
  Events events;
  for (auto& [time, event] : by_time) {
    if (time <= job.now + kMaxEarlySeconds) events.push_back(std::move(event));
  }
  return events;
}

schedule::DstRule dst_rule_of(const store::StartDetails& details) {
  return details.has_systemd_dst ? schedule::DstRule::systemd : schedule::DstRule::cron;
}

/// The times of the current schedule. Those that runs have stored take precedence: they are
/// cheaper, and do not require this host to have the time zone.
class ScheduledTimes {
 public:
  /// Both must outlive this object.
  ScheduledTimes(const store::StartDetails& current, const Events& events)
      : current_(current), events_(events) {}

  /// kUnknownTime if it is neither stored nor computable.
  Time first_after(Time time) {
    for (const Event& event : events_) {
      const store::StartDetails& stored = event.details;
      if (time < stored.due - 1 || time >= stored.next_due || !is_identical(stored)) continue;
      return time < stored.due ? stored.due : stored.next_due;
    }
    return timetable() != nullptr ? timetable()->first_after(time) : kUnknownTime;
  }

  /// The scheduled time to which a start at `time` belongs; `time` itself if that is unknown.
  Time occurrence_at(Time time) {
    return timetable() != nullptr ? timetable()->last_until(time + kLookAheadSeconds) : time;
  }

  /// Whether a run with `other` belongs to this schedule. A zone can have several names, and the
  /// times of some schedules are the same in most zones.
  bool includes(const store::StartDetails& other) {
    if (is_identical(other)) return true;
    return has_same_times(other.schedule) && timetable() != nullptr &&
           timetable()->last_until(other.due) == other.due &&
           timetable()->first_after(other.due) == other.next_due;
  }

  /// Why a time was unknown; empty if none was.
  std::string problem() const {
    return timetable_ && !timetable_->ok() ? timetable_->error().message : "";
  }

 private:
  bool has_same_times(const std::string& text) {
    if (text == current_.schedule) return true;
    const auto [known, is_new] = comparisons_.try_emplace(text);
    if (is_new) known->second = schedule::compare_schedules(text, current_.schedule);
    return known->second == schedule::Comparison::same_times;
  }

  bool is_identical(const store::StartDetails& other) {
    return other.zone == current_.zone && has_same_times(other.schedule);
  }

  const schedule::Timetable* timetable() {
    if (!timetable_)
      timetable_ =
          schedule::Timetable::parse(current_.schedule, current_.zone, dst_rule_of(current_));
    return timetable_->ok() ? &timetable_->value() : nullptr;
  }

  const store::StartDetails& current_;
  const Events& events_;
  std::optional<Result<schedule::Timetable>> timetable_;
  /// The results of comparing other texts with that of `current_`.
  std::map<std::string, schedule::Comparison> comparisons_;
};

/// The latest time to which the start of `event` can belong.
Time own_time(const Event& event) {
  if (event.has_schedule())
    return event.details.due <= event.end() + kMaxEarlySeconds ? event.details.due : event.time;
  // The ID was derived from the host's clock.
  const Time by_host = event.run->origin.since;
  return (by_host <= event.end() + kMaxEarlySeconds ? by_host : event.time) + kLookAheadSeconds;
}

/// The scheduled time of `event`, if that is known.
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

/// A refused run shows only that its schedule applies from then on. Its own time may precede the
/// deployment, or have been done under the previous schedule.
Time covered_by_refusal(const Event& mark) {
  return mark.time + kLookAheadSeconds;
}

/// For a job that has never succeeded.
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

/// Extends `before` to the first later run, unless the schedule is known to have been the same.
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
    // A failed exec uses no attempt, but is a failure for its own time.
    if (event.counts || (event.run && event.run->state == store::RunState::not_started)) {
      covered = std::min(covered, scheduled_time(event, times) - 1);
      ++starts;
    } else if (times.includes(event.details)) {
      covered = std::min(covered, covered_by_refusal(event));
    }
  }
  return covered == kUnknownTime || starts >= kFullRecord ? before : std::max(before, covered);
}

/// The latest of the servers' `marks` that enough of them have reached. A pause that only a
/// minority has stored has not prevented anything.
template <class Mark, class Rank>
std::optional<Mark> confirmed_mark(const Job& job, std::vector<Mark> marks, const Rank& rank) {
  const std::size_t quorum = core::quorum_of(job.server_count());
  const std::size_t unread = job.problems.size() + job.record_problems.size();
  const std::size_t needed = quorum - std::min(unread, quorum - 1);
  if (marks.size() < needed) return std::nullopt;
  std::ranges::sort(marks, std::greater(), rank);
  return marks[needed - 1];
}

std::optional<store::PauseEnd> last_pause_end(const Job& job, const JobCopies& copies) {
  std::vector<store::PauseEnd> marks;
  for (const JobCopy& copy : copies) {
    const std::optional<store::PauseEnd>& mark = copy.record.marks.pause_end;
    if (mark && mark->time <= job.now + kMaxEarlySeconds) marks.push_back(*mark);
  }
  // Of two marks from the same second, the earlier end is that of --resume.
  return confirmed_mark(job, std::move(marks), [](const store::PauseEnd& pause) {
    return std::pair(pause.time, ~pause.end.value_or(kUnknownTime));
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
  const Time time = confirmed_mark(job, std::move(refused), std::identity()).value_or(0);
  const std::optional<store::PauseEnd> last = last_pause_end(job, copies);
  if (!last) return time;
  if (job.pause) return std::max(time, last->end.value_or(job.now));
  // Otherwise an older version has ended the pause early, at an unknown time.
  const bool has_expired = last->end && *last->end <= job.now + kMaxEarlySeconds;
  return std::max(time, std::min(has_expired ? *last->end : last->time, job.now));
}

/// The failures that ended until this time are acknowledged. A minority is not sufficient, because
/// it may have lacked the lock of a current run.
Time acknowledged_until(const Job& job, const JobCopies& copies) {
  std::vector<Time> marks;
  for (const JobCopy& copy : copies) {
    const std::optional<Time>& mark = copy.record.marks.acknowledged;
    if (mark && *mark <= job.now + kMaxEarlySeconds) marks.push_back(*mark);
  }
  return confirmed_mark(job, std::move(marks), std::identity()).value_or(0);
}

/// `by_runs` is the time until which the runs cover the schedule.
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

/// The scheduled time to which `run` belongs is not after the result.
Time latest_own_time(const Run& run, const Events& events) {
  const auto event = std::ranges::find_if(
      events, [&run](const Event& each) { return each.run && each.run->id == run.id; });
  return event == events.end() ? run.started : own_time(*event);
}

void set_due_time(Schedule& schedule, const Job& job, const JobCopies& copies, const Events& events,
                  ScheduledTimes& times) {
  const std::optional<Time> success = covered_by_successes(job, events);
  const Time by_runs = covered_by_new_schedule(
      events, times, success ? *success : covered_by_first_run(job, copies, events, times));
  Time covered = covered_by_pauses(job, copies, events, times, by_runs);
  if (covered > by_runs) covered = covered_by_new_schedule(events, times, covered);
  Time due = times.first_after(covered);
  const Run* const running = job.history.running();
  // If each pause gave a hung run another period, frequent pauses would hide it.
  if (running != nullptr && due != kUnknownTime &&
      (running->started >= covered || times.first_after(by_runs) == due)) {
    const Time following = times.first_after(due);
    if (latest_own_time(*running, events) < following) covered = std::exchange(due, following);
  }
  schedule.due = due == kUnknownTime ? covered : due;
  const Time possible = possibly_covered(job, schedule);
  schedule.latest_due = possible > covered ? times.first_after(possible) : due;
  schedule.valid_after = std::max(schedule.valid_after, paused_until(job, copies));
  if (due > job.now + kLookAheadSeconds) return;
  const Time following = times.first_after(due);
  const auto is_for_due = [&](Time time) { return time >= due && time < following; };
  schedule.is_due_started =
      std::ranges::any_of(
          events,
          [&](const Event& event) { return event.counts && is_for_due(own_time(event)); }) ||
      std::ranges::any_of(job.history.runs, is_for_due, &Run::started);
}

/// Sets `alternative` and `valid_after`.
void compare_schedules(Schedule& schedule, const Events& events, ScheduledTimes& times) {
  const Event* first = nullptr;
  const Event* other = nullptr;
  std::size_t compared = 0;
  for (const Event& event : events) {
    if (!event.has_schedule()) continue;
    const bool is_current = times.includes(event.details);
    if (other == nullptr) (is_current ? first : other) = &event;
    if (other != nullptr && is_current) schedule.alternative = other->details;
    if (++compared == kComparedStarts) break;
  }
  if (other != nullptr && first != nullptr) schedule.valid_after = first->time;
}

/// Sets `unlisted_run` and `last_success`.
void add_runs_of_record(Schedule& schedule, const Job& job, const JobCopies& copies,
                        const Events& events) {
  if (const auto success = std::ranges::find_if(events, &Event::is_success);
      success != events.end())
    schedule.last_success = success->end();
  const auto last = std::ranges::find_if(events, &Event::counts);
  if (last == events.end() || last->is_listed) return;
  const auto is_later = [&last](const Run& run) {
    return run.state != store::RunState::unrecorded || run.started > last->time + kSameRun;
  };
  if (std::ranges::any_of(job.history.runs, is_later)) return;
  schedule.unlisted_run = last->run;
  schedule.unlisted_run->age = Duration::seconds(std::max<Time>(job.now - last->end(), 0));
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
  compare_schedules(schedule, events, times);
  set_due_time(schedule, job, copies, events, times);
  const Duration paused_for = job.pause ? job.pause->remaining : Duration();
  if (!paused_for.is_infinite()) {
    const Time next = times.first_after(job.now + paused_for.ms() / 1000);
    if (next != kUnknownTime) schedule.next = next;
  }
  schedule.problem = times.problem();
  return schedule;
}

core::Starts recent_starts(const store::OccurrenceRecord& record) {
  core::Starts starts;
  bool has_success = false;
  bool has_schedule = false;
  for (const store::StoredOccurrence& occurrence : record.occurrences) {
    if (has_success && has_schedule && starts.size() >= kComparedStarts) break;
    for (const core::Start& start : occurrence.starts) {
      has_success = has_success || start.state == core::Start::State::succeeded;
      has_schedule = has_schedule || !store::details_of(start).schedule.empty();
      starts.push_back(start);
    }
  }
  // A mark has the schedule if only version 1.0.0 has started the job.
  const bool has_mark = record.marks.schedule || record.marks.paused;
  return has_schedule || has_mark ? starts : core::Starts();
}

}  // namespace redlock::job
