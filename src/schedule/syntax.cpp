#include "schedule/syntax.h"

#include <vector>

#include "base/text.h"
#include "schedule/calendar.h"
#include "schedule/cron.h"

namespace redlock::schedule {
namespace {

/// Whether `text` looks like a calendar expression, as all valid ones do. For an invalid text, this
/// selects the error message.
bool resembles_calendar(std::string_view text) {
  const std::vector<std::string_view> words = split_words(text);
  if (words.empty() || words[0].starts_with('@') || words[0].contains("TZ=")) return false;
  if (text.contains(':')) return true;
  if (is_letter(words[0].front())) return words.size() < kFieldCount;
  return words.size() <= 2 && words[0].find_first_of("-~") != std::string_view::npos;
}

}  // namespace

Result<ParsedSchedule> parse_schedule(std::string_view text) {
  const Result<Expression> cron = parse_cron(text);
  if (cron) return ParsedSchedule{cron.value()};
  if (resembles_calendar(text)) return parse_calendar(text);
  return cron.error();
}

bool is_period_keyword(std::string_view text) {
  return text.starts_with('@') ? parse_cron(text).has_value() : is_calendar_keyword(text);
}

Comparison compare_schedules(std::string_view a, std::string_view b) {
  if (a == b) return Comparison::same_times;

  const Result<ParsedSchedule> first = parse_schedule(a);
  const Result<ParsedSchedule> second = parse_schedule(b);
  if (!first || !second) return Comparison::unknown;
  const bool is_same = first.value().expression.has_same_times(second.value().expression);
  return is_same ? Comparison::same_times : Comparison::different_times;
}

}  // namespace redlock::schedule
