// The scheduled times that follow from the runs that have stored a schedule.
#pragma once

#include <map>
#include <optional>

#include "base/wall_time.h"
#include "job/events.h"
#include "schedule/occurrence.h"
#include "schedule/syntax.h"
#include "schedule/timetable.h"

namespace redlock::job {

inline schedule::DstRule dst_rule_of(const core::StartDetails& details) {
  return details.has_systemd_dst ? schedule::DstRule::systemd : schedule::DstRule::cron;
}

/// Finds the times of the current schedule. If this host lacks the time zone, it knows only those
/// that runs have stored.
class ScheduledTimes {
 public:
  /// `current` and `events` must outlive this object.
  ScheduledTimes(const core::StartDetails& current, const Events& events)
      : current_(current),
        events_(events),
        timetable_(
            schedule::Timetable::parse(current.schedule, current.zone, dst_rule_of(current))) {}

  /// The first scheduled time after `time`; nullopt if it is neither computable nor stored.
  std::optional<WallTime> first_after(WallTime time) {
    if (timetable_) return timetable_.value().first_after(time);

    for (const Event& event : events_) {
      const core::StartDetails& stored = event.details;
      const bool covers_time = time >= stored.due - Seconds(1) && time < stored.next_due;
      if (!covers_time || !is_identical(stored)) continue;
      return time < stored.due ? stored.due : stored.next_due;
    }

    problem_ = timetable_.error().message;
    return std::nullopt;
  }

  /// The scheduled time to which a start at `time` belongs; `time` itself if that is unknown.
  WallTime occurrence_at(WallTime time) const {
    return timetable_ ? timetable_.value().last_until(time + schedule::kLookAhead) : time;
  }

  /// The scheduled time with the occurrence ID `id`; nullopt if none is known to have it.
  std::optional<WallTime> time_of(const std::string& id) const {
    return timetable_ ? timetable_.value().time_of(id) : std::nullopt;
  }

  /// Whether a run with `other` belongs to this schedule. With a different zone name it does if its
  /// stored times fit, because zones have aliases, and hourly times are the same in most zones.
  bool includes(const core::StartDetails& other) {
    if (is_identical(other)) return true;
    return has_same_times(other.schedule) && timetable_ &&
           timetable_.value().last_until(other.due) == other.due &&
           timetable_.value().first_after(other.due) == other.next_due;
  }

  /// Why first_after() has returned nullopt; empty if it never has.
  const std::string& problem() const { return problem_; }

 private:
  bool has_same_times(const std::string& text) {
    if (text == current_.schedule) return true;
    const auto [known, is_new] = comparisons_.try_emplace(text);
    if (is_new) known->second = schedule::compare_schedules(text, current_.schedule);
    return known->second == schedule::Comparison::same_times;
  }

  bool is_identical(const core::StartDetails& other) {
    return other.zone == current_.zone && has_same_times(other.schedule);
  }

  const core::StartDetails& current_;
  const Events& events_;
  const Result<schedule::Timetable> timetable_;
  std::string problem_;
  /// Caches the results of comparing other schedule expressions with that of `current_`.
  std::map<std::string, schedule::Comparison> comparisons_;
};

}  // namespace redlock::job
