// A search first *estimates* the match, assuming that the UTC offset changes at most once, near
// where the search began. If the match is too far away for that, it searches again from near it.
#include "schedule/occurrence.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "base/wall_time.h"

namespace redlock::schedule {
namespace {

/// The largest change of the UTC offset, and therefore the largest error of an estimate.
constexpr Seconds kMaxShift = std::chrono::days(1);
/// A match this close to where the search began is exact; a farther one is estimated again.
constexpr Seconds kExactDistance = 2 * kMaxShift;
/// How far a search looks for a transition; a farther one cannot affect an exact match.
constexpr Seconds kTransitionDistance = kExactDistance + kMaxShift;

struct Match {
  WallTime due;
  CivilTime local;
  bool second_pass = false;
};

CivilTime to_civil(WallTime time, Seconds offset) {
  return CivilTime(time.time_since_epoch() + offset);
}

WallTime to_utc(CivilTime time, Seconds offset) {
  return WallTime(time.time_since_epoch() - offset);
}

Transition transition_near(const UtcOffset& utc_offset, WallTime time) {
  return find_transition(utc_offset, time - kTransitionDistance, time + kTransitionDistance);
}

/// True if the transition skips `local`, which is then due at the transition. An hourly schedule
/// omits skipped times instead, unless the gap could contain all its matches of a day.
bool is_due_at_transition(const Expression& expression, const Transition& transition,
                          CivilTime local) {
  const auto [at, before, after] = transition;
  if (expression.dst_rule == DstRule::systemd || expression.omits_skipped_times) return false;
  if (expression.matches_every_hour() && after - before < kMaxShift / 2) return false;
  return local >= to_civil(at, before) && local < to_civil(at, after);
}

/// The earliest local time that can be due after `transition`; repeated times may not be due again.
CivilTime resume_time(const Expression& expression, const Transition& transition) {
  const auto [at, before, after] = transition;
  const bool repeats = expression.dst_rule == DstRule::cron &&
                       (expression.matches_every_hour() || !expression.has_fixed_time());
  return to_civil(at, repeats ? after : std::max(before, after));
}

Match estimate_latest(const Expression& expression, const Transition& transition, WallTime time) {
  const auto [at, before, after] = transition;
  if (time >= at) {
    const CivilTime local = expression.latest(to_civil(time, after));
    if (is_due_at_transition(expression, transition, local)) return {at, local};
    if (local >= resume_time(expression, transition))
      return {to_utc(local, after), local, local < to_civil(at, before)};
  }

  const CivilTime local = expression.latest(to_civil(std::min(time, at - Seconds(1)), before));
  return {to_utc(local, before), local};
}

WallTime estimate_next(const Expression& expression, const Transition& transition, WallTime time) {
  const auto [at, before, after] = transition;
  if (time < at) {
    const CivilTime local = expression.next(to_civil(time, before));
    if (is_due_at_transition(expression, transition, local)) return at;
    if (local < to_civil(at, before)) return to_utc(local, before);
  }

  const CivilTime from =
      std::max(to_civil(time, after), resume_time(expression, transition) - Seconds(1));
  return to_utc(expression.next(from), after);
}

Match find_latest(const Expression& expression, const UtcOffset& utc_offset, Transition nearby,
                  WallTime time) {
  const WallTime limit = time - kMaxSearch;
  for (;;) {
    const Match match = estimate_latest(expression, nearby, time);
    if (time - match.due <= kExactDistance || match.due < limit) return match;

    time = match.due + kMaxShift;
    nearby = transition_near(utc_offset, time);
  }
}

WallTime find_next(const Expression& expression, const UtcOffset& utc_offset, Transition nearby,
                   WallTime time) {
  const WallTime limit = time + kMaxSearch;
  for (;;) {
    const WallTime due = estimate_next(expression, nearby, time);
    if (due - time <= kExactDistance || due > limit) return due;

    time = due - kMaxShift - Seconds(1);
    nearby = transition_near(utc_offset, time);
  }
}

/// Formats the magnitude of `duration` as HH:MM.
std::string format_clock(Seconds duration) {
  const std::chrono::hh_mm_ss clock(duration);
  return fmt::format("{:02}:{:02}", clock.hours().count(), clock.minutes().count());
}

std::string format_civil(CivilTime time) {
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  return fmt::format("{:04}-{:02}-{:02}T{}", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                     format_clock(time - day));
}

std::string format_id(const Expression& expression, const Match& match) {
  const CivilTime utc = to_civil(match.due, Seconds(0));
  if (expression.matches_every_hour()) return format_civil(utc) + 'Z';
  if (!match.second_pass) return format_civil(match.local);
  const char sign = match.local < utc ? '-' : '+';
  return format_civil(match.local) + sign + format_clock(match.local - utc);
}

}  // namespace

Occurrence current_occurrence(const Expression& expression, const UtcOffset& utc_offset,
                              WallTime now) {
  const WallTime time = now + kLookAhead;
  const Transition nearby = transition_near(utc_offset, time);
  const Match match = find_latest(expression, utc_offset, nearby, time);
  return {.id = format_id(expression, match),
          .due = match.due,
          .next_due = find_next(expression, utc_offset, nearby, time)};
}

}  // namespace redlock::schedule
