#include "schedule/timetable.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/printable.h"
#include "schedule/occurrence.h"
#include "schedule/syntax.h"

namespace redlock::schedule {
namespace {

/// Cancels the look-ahead of current_occurrence(), and clamps `time` to the range of the calendar.
std::int64_t without_look_ahead(std::int64_t time) {
  constexpr std::int64_t kMaxTime = std::int64_t{1} << 36U;
  return std::clamp<std::int64_t>(time, 0, kMaxTime) - kLookAheadSeconds;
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

std::int64_t Timetable::first_after(std::int64_t time) const {
  return current_occurrence(expression_, zone_, without_look_ahead(time)).next_due;
}

std::int64_t Timetable::last_until(std::int64_t time) const {
  return current_occurrence(expression_, zone_, without_look_ahead(time)).due;
}

std::string Timetable::id_at(std::int64_t time) const {
  return current_occurrence(expression_, zone_, without_look_ahead(time)).id;
}

}  // namespace redlock::schedule
