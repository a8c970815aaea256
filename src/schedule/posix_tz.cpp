#include "schedule/posix_tz.h"

#include <cstddef>

#include "base/text.h"

namespace redlock::schedule {
namespace {

// Each skip function removes one element from the start of `text`, or returns false.

constexpr unsigned kMaxOffsetHours = 24;
constexpr unsigned kMaxRuleHours = 167;

bool is_quotable(char c) {
  return is_letter(c) || is_digit(c) || c == '+' || c == '-';
}

bool skip_number(std::string_view& text, unsigned min, unsigned max) {
  const auto number = parse_integer<unsigned>(take_while(text, is_digit));
  return number && *number >= min && *number <= max;
}

/// Skips a zone abbreviation, such as `CET` or `<+0530>`.
bool skip_abbreviation(std::string_view& text) {
  constexpr std::size_t kMinLength = 3;
  if (!skip_char(text, '<')) return take_while(text, is_letter).size() >= kMinLength;
  return take_while(text, is_quotable).size() >= kMinLength && skip_char(text, '>');
}

/// Skips `[+|-]HH[:MM[:SS]]`.
bool skip_time(std::string_view& text, unsigned max_hours) {
  if (!skip_char(text, '+')) skip_char(text, '-');
  if (!skip_number(text, 0, max_hours)) return false;
  for (int part = 0; part < 2 && skip_char(text, ':'); ++part) {
    if (!skip_number(text, 0, 59)) return false;
  }
  return true;
}

/// Skips the date of a rule: `Jn`, `n` or `Mm.w.d`.
bool skip_date(std::string_view& text) {
  if (skip_char(text, 'J')) return skip_number(text, 1, 365);
  if (!skip_char(text, 'M')) return skip_number(text, 0, 365);
  return skip_number(text, 1, 12) && skip_char(text, '.') && skip_number(text, 1, 5) &&
         skip_char(text, '.') && skip_number(text, 0, 6);
}

/// Skips the rule for the start or end of daylight saving time: `,DATE[/TIME]`.
bool skip_rule(std::string_view& text) {
  if (!skip_char(text, ',') || !skip_date(text)) return false;
  if (!skip_char(text, '/')) return true;
  return skip_time(text, kMaxRuleHours);
}

}  // namespace

bool is_posix_tz(std::string_view text) {
  if (!skip_abbreviation(text) || !skip_time(text, kMaxOffsetHours)) return false;
  if (text.empty()) return true;

  if (!skip_abbreviation(text)) return false;
  const bool has_dst_offset = !text.empty() && !text.starts_with(',');
  if (has_dst_offset && !skip_time(text, kMaxOffsetHours)) return false;
  if (text.empty()) return true;

  const bool has_start = skip_rule(text);
  return has_start && skip_rule(text) && text.empty();
}

}  // namespace redlock::schedule
