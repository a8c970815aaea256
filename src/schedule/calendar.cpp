#include "schedule/calendar.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "schedule/quote.h"

namespace redlock::schedule {
namespace {

constexpr std::string_view kUseCalendar =
    "use a calendar expression such as 'Mon..Fri *-*-* 02:30' or 'daily', or five cron fields";

struct Keyword {
  WordList names;
  std::string_view meaning;
};

constexpr Keyword kKeywords[] = {
    {{"minutely"}, "*:*"},
    {{"hourly"}, "*:00"},
    {{"daily"}, "00:00"},
    {{"weekly"}, "Mon"},
    {{"monthly"}, "*-01"},
    {{"quarterly"}, "01,04,07,10-01"},
    {{"semiannually", "semi-annually", "biannually", "bi-annually"}, "01,07-01"},
    {{"yearly", "annually", "anually"}, "01-01"},
};

/// The names of the weekdays. Monday comes first, as in the range `Mon..Sun`.
constexpr std::array<std::string_view, 7> kWeekdayNames = {
    "monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"};

/// The days after `~`, which are limited to the 28 that every month has.
constexpr FieldSyntax kDaysFromEnd{"day from the end of the month", 1, 28};

/// Splits `text` at each of `separators`. Unlike split_words(), it keeps empty parts.
std::vector<std::string_view> split_at(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> parts;
  while (text.find_first_of(separators) != std::string_view::npos)
    parts.push_back(take_field(text, separators));
  parts.push_back(text);
  return parts;
}

/// Splits `text` at the first `separator`. The second part is nullopt if there is none.
std::pair<std::string_view, std::optional<std::string_view>> split_once(
    std::string_view text, std::string_view separator) {
  const std::size_t at = text.find(separator);
  if (at == std::string_view::npos) return {text, std::nullopt};
  return {text.substr(0, at), text.substr(at + separator.size())};
}

/// The position in kWeekdayNames of a full or three-letter name.
std::optional<std::size_t> find_weekday(std::string_view text) {
  const std::string name = ascii_lower(text);
  for (std::size_t day = 0; day < kWeekdayNames.size(); ++day) {
    if (name == kWeekdayNames.at(day) || name == kWeekdayNames.at(day).substr(0, 3)) return day;
  }
  return std::nullopt;
}

/// Parses a list of `DAY` and `DAY..DAY`. Like systemd, accepts `DAY-DAY` and a trailing comma.
Result<FieldValues> parse_weekdays(std::string_view text) {
  if (text.ends_with(',')) text.remove_suffix(1);
  FieldValues values;
  for (const std::string_view item : split_at(text, ",")) {
    const bool has_dash = item.contains('-');
    const auto [from, to] = split_once(item, has_dash ? "-" : "..");
    const std::optional<std::size_t> first = find_weekday(from);
    const std::optional<std::size_t> last = find_weekday(to.value_or(from));
    if (!first || !last)
      return Error{fmt::format("{} is not a weekday or keyword; {}", quote(item), kUseCalendar)};
    if (*first > *last) {
      return Error{fmt::format("the range {} is reversed; to wrap around, use '{}..Sun,Mon..{}'",
                               quote(item), from, *to)};
    }

    for (std::size_t day = *first; day <= *last; ++day) values.set((day + 1) % 7);
  }
  return values;
}

/// Parses `N` or `N..M`, each with or without `/STEP`. Without an end, a step continues to the end
/// of the field. For days that count from the end of the month, that is day 1.
Result<FieldValues> parse_numbers(std::string_view text, const FieldSyntax& syntax, bool from_end) {
  const auto [range, step_text] = split_once(text, "/");
  const auto [from, to] = split_once(range, "..");
  if (from == "*" && step_text)
    return Error{fmt::format("a step cannot follow '*'; use '{}/STEP'", syntax.min)};

  const std::optional<unsigned> step = parse_integer<unsigned>(step_text.value_or("1"));
  if (!step || *step == 0) return Error{"invalid step; use a positive number"};

  std::optional<unsigned> first = parse_integer<unsigned>(from);
  std::optional<unsigned> last = parse_integer<unsigned>(to.value_or(from));
  const Error invalid{fmt::format("use numbers from {} to {}", syntax.min, syntax.max)};
  if (!first || !last || *first < syntax.min || *first > syntax.max) return invalid;
  if (*first > *last) return Error{"the range is reversed; put the smaller number first"};

  if (step_text && !to) {
    const unsigned room = from_end ? *first - syntax.min : syntax.max - *first;
    if (*step > room) return Error{"the step exceeds the range of the field; remove it"};
    if (from_end) {
      first = syntax.min + room % *step;
    } else {
      last = syntax.max;
    }
  }

  // As in systemd, only the values that the step selects have to be within the field.
  FieldValues values;
  for (std::uint64_t value = *first; value <= *last; value += *step) {
    if (value > syntax.max) return invalid;
    values.set(static_cast<std::size_t>(value));
  }
  return values;
}

/// Parses `*` or a comma-separated list into `fields[index]`.
std::optional<Error> parse_component(std::string_view text, FieldIndex index, Fields& fields) {
  Field& field = fields[index];
  if (text == "*") field.counts_from_end = false;
  const FieldSyntax& syntax = field.counts_from_end ? kDaysFromEnd : kFieldSyntax[index];

  // Set `is_wildcard` only so that canonical_text() uses the usual cron spelling; no time changes.
  field.is_wildcard = text == "*" || text.starts_with("0/") || text.starts_with("00/");
  if (text == "*") {
    field.values = syntax.all_values();
    return std::nullopt;
  }

  field.values = FieldValues();
  for (const std::string_view item : split_at(text, ",")) {
    const Result<FieldValues> values = parse_numbers(item, syntax, field.counts_from_end);
    if (!values)
      return Error{fmt::format("{} {}: {}", syntax.label, quote(text), values.error().message)};
    field.values |= values.value();
  }
  return std::nullopt;
}

/// Parses `[YEAR-]MONTH-DAY`. With `~` instead of the last `-`, the day counts from the end.
std::optional<Error> parse_date(std::string_view text, Fields& fields) {
  const std::vector<std::string_view> parts = split_at(text, "-~");
  const std::size_t tilde = text.find('~');
  const bool from_end = tilde != std::string_view::npos;
  const bool has_misplaced_tilde = from_end && tilde != text.find_last_of("-~");
  if (parts.size() < 2 || parts.size() > 3 || has_misplaced_tilde)
    return Error{fmt::format("{} is not a date; {}", quote(text), kUseCalendar)};
  if (parts.size() == 3 && parts[0] != "*") {
    return Error{
        fmt::format("the year {} is not supported; use '*', or --once-for ID for a single date",
                    quote(parts[0]))};
  }

  if (auto error = parse_component(parts[parts.size() - 2], kMonthField, fields)) return error;
  fields[kDayField].counts_from_end = from_end;
  return parse_component(parts.back(), kDayField, fields);
}

/// Parses `HOUR:MINUTE[:SECOND]`.
std::optional<Error> parse_time_of_day(std::string_view text, Fields& fields) {
  const std::vector<std::string_view> parts = split_at(text, ":");
  if (parts.size() < 2 || parts.size() > 3)
    return Error{fmt::format("{} is not a time; {}", quote(text), kUseCalendar)};

  if (parts.size() == 3) {
    const auto [seconds, fraction] = split_once(parts[2], ".");
    if (parse_integer<unsigned>(seconds) != 0U ||
        parse_integer<unsigned>(fraction.value_or("0")) != 0U) {
      return Error{fmt::format(
          "the seconds {} are not supported, because scheduled times are whole minutes; use '00'",
          quote(parts[2]))};
    }
  }

  if (auto error = parse_component(parts[0], kHourField, fields)) return error;
  return parse_component(parts[1], kMinuteField, fields);
}

/// Parses `[WEEKDAYS] [DATE] [TIME]`.
Result<Expression> parse_words(std::span<const std::string_view> words) {
  const auto take = [&words](bool is_present, std::string_view otherwise) {
    if (!is_present) return otherwise;
    const std::string_view word = words.front();
    words = words.subspan(1);
    return word;
  };

  const bool has_weekdays = is_letter(words[0][0]);
  const Result<FieldValues> weekdays = parse_weekdays(take(has_weekdays, "Mon..Sun"));
  if (!weekdays) return weekdays.error();

  // Mark the weekday as a wildcard, so that both it and the date must match, as in systemd.
  Fields fields;
  fields[kWeekdayField] = {.values = weekdays.value(), .is_wildcard = true};

  const bool has_date = !words.empty() && !words[0].contains(':');
  const std::string_view date = take(has_date, "*-*");
  if (const auto error = parse_date(date, fields)) return *error;

  const std::string_view time = take(!words.empty(), "00:00");
  if (const auto error = parse_time_of_day(time, fields)) return *error;
  if (!words.empty())
    return Error{fmt::format("unexpected {} after the time; {}", quote(words[0]), kUseCalendar)};

  std::optional<Expression> expression = Expression::from_fields(fields);
  if (!expression) {
    return Error{
        fmt::format("the date {} never occurs; use an earlier day or another month", quote(date))};
  }
  expression->dst_rule = DstRule::systemd;
  return *expression;
}

}  // namespace

Result<ParsedSchedule> parse_calendar(std::string_view text) {
  std::vector<std::string_view> words = split_words(text, " \t\r\n");
  if (words.empty()) return Error{fmt::format("the schedule is empty; {}", kUseCalendar)};

  std::string zone;
  if (words.size() > 1 && is_letter(words.back().front()) && !find_weekday(words.back())) {
    zone = ascii_upper(words.back()) == "UTC" ? "UTC" : words.back();
    words.pop_back();
  }

  for (const auto& [keywords, meaning] : kKeywords) {
    if (!is_one_of(ascii_lower(words[0]), keywords)) continue;
    if (words.size() > 1) {
      return Error{fmt::format("unexpected {} after {}; {}", quote(words[1]), quote(words[0]),
                               kUseCalendar)};
    }
    words[0] = meaning;
    break;
  }

  const Result<Expression> expression = parse_words(words);
  if (!expression) return expression.error();
  return ParsedSchedule{expression.value(), std::move(zone)};
}

bool is_calendar_keyword(std::string_view text) {
  const std::string word = ascii_lower(text);
  return std::ranges::any_of(kKeywords,
                             [&word](const Keyword& row) { return is_one_of(word, row.names); });
}

}  // namespace redlock::schedule
