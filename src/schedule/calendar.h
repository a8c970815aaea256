// Parses a calendar expression of systemd.time(7), as in OnCalendar=.
#pragma once

#include <string_view>

#include "base/result.h"
#include "schedule/syntax.h"

namespace redlock::schedule {

/// Parses `[WEEKDAYS] [DATE] [TIME] [ZONE]`, or a keyword such as `daily` with an optional zone.
/// Fails as parse_schedule() does, and for a year or seconds other than 0, because an Expression
/// recurs forever and on whole minutes.
Result<ParsedSchedule> parse_calendar(std::string_view text);

/// Whether `text` is a keyword such as `daily`, in any case.
bool is_calendar_keyword(std::string_view text);

}  // namespace redlock::schedule
