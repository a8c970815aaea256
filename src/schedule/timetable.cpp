#include "schedule/timetable.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/printable.h"
#include "base/wall_time.h"
#include "schedule/occurrence.h"
#include "schedule/syntax.h"
#include "schedule/zone_name.h"

namespace redlock::schedule {
namespace {

/// Cancels the look-ahead of current_occurrence(), and clamps `time` to the range of the calendar.
WallTime without_look_ahead(WallTime time) {
  constexpr WallTime kMaxTime = from_unix(1LL << 36);
  return std::clamp(time, kEpoch, kMaxTime) - kLookAhead;
}

}  // namespace

Result<Timetable> Timetable::parse(const std::string& text, const std::string& zone,
                                   DstRule dst_rule) {
  Result<ParsedSchedule> parsed = parse_schedule(text);
  if (!parsed) {
    return Error{fmt::format("this version cannot read the schedule '{}'; upgrade redlock-run",
                             printable(text))};
  }

  Result<UtcOffset> offset = shared_zone(zone);
  if (!offset) return offset.error();

  Expression& expression = parsed.value().expression;
  expression.dst_rule = dst_rule;
  expression.omits_skipped_times = !expression.has_fixed_time();
  return Timetable(expression, std::move(offset).value());
}

WallTime Timetable::first_after(WallTime time) const {
  return current_occurrence(expression_, zone_, without_look_ahead(time)).next_due;
}

WallTime Timetable::last_until(WallTime time) const {
  return current_occurrence(expression_, zone_, without_look_ahead(time)).due;
}

std::string Timetable::id_at(WallTime time) const {
  return current_occurrence(expression_, zone_, without_look_ahead(time)).id;
}

}  // namespace redlock::schedule
