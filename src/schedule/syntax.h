// Parses the argument of --schedule, which is either a cron or a systemd calendar expression.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "schedule/expression.h"

namespace redlock::schedule {

struct ParsedSchedule {
  Expression expression;
  /// The time zone that a calendar expression names, or empty. Not validated.
  std::string zone = {};
};

/// Fails if the text is malformed or matches no date. The error message is printable, refers to the
/// syntax that the text resembles, and does not name the option.
Result<ParsedSchedule> parse_schedule(std::string_view text);

/// Whether `text` is a schedule that consists of one word for its period, such as `daily` or
/// `@daily`.
bool is_period_keyword(std::string_view text);

enum class Comparison { same_times, different_times, unknown };

/// Compares two stored expressions by their civil times. The result is `unknown` if the texts
/// differ and one of them cannot be parsed.
Comparison compare_schedules(std::string_view a, std::string_view b);

}  // namespace redlock::schedule
