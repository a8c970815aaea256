#include "schedule/timetable.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ctime>

#include "base/printable.h"
#include "schedule/syntax.h"
#include "schedule/zone_name.h"

namespace redlock::schedule {
namespace {

/// The end of the range of the calendar.
constexpr WallTime kMaxTime = from_unix(1LL << 36);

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

std::optional<WallTime> Timetable::time_of(const std::string& id) const {
  std::tm fields{};
  if (::strptime(id.c_str(), "%Y-%m-%dT%H:%M", &fields) == nullptr) return std::nullopt;

  // The ID is in UTC or in local time, whose offset can change on that day.
  const WallTime as_utc = std::clamp(from_unix(::timegm(&fields)), kEpoch, kMaxTime);
  const std::chrono::days day(1);
  for (const Seconds offset : {Seconds(0), zone_(as_utc - day), zone_(as_utc + day)}) {
    const Occurrence occurrence = occurrence_at(as_utc - offset);
    if (occurrence.id == id) return occurrence.due;
  }
  return std::nullopt;
}

Occurrence Timetable::occurrence_at(WallTime time) const {
  // Cancel the look-ahead of current_occurrence().
  return current_occurrence(expression_, zone_, std::clamp(time, kEpoch, kMaxTime) - kLookAhead);
}

}  // namespace redlock::schedule
