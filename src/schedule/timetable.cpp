#include "schedule/timetable.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/printable.h"
#include "schedule/syntax.h"
#include "schedule/zone_name.h"

namespace redlock::schedule {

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

Occurrence Timetable::occurrence_at(WallTime time) const {
  // Clamp `time` to the range of the calendar, and cancel the look-ahead of current_occurrence().
  constexpr WallTime kMaxTime = from_unix(1LL << 36);
  return current_occurrence(expression_, zone_, std::clamp(time, kEpoch, kMaxTime) - kLookAhead);
}

}  // namespace redlock::schedule
