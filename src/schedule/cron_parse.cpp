// parse_cron() and its error messages.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/printable.h"
#include "base/text.h"
#include "schedule/cron.h"

namespace redlock::schedule {
namespace {

struct FieldSyntax {
  std::string_view label;
  unsigned min;
  unsigned max;
  /// Space-separated names of the values, starting at `min`.
  std::string_view names = {};
  /// `max` is an alias of `min`, as for Sunday.
  bool cyclic = false;
};

constexpr std::array<FieldSyntax, 5> kFields = {{
    {"minute", 0, 59},
    {"hour", 0, 23},
    {"day of month", 1, 31},
    {"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"},
    {"day of week", 0, 7, "sun mon tue wed thu fri sat", true},
}};

constexpr std::array<std::pair<std::string_view, std::string_view>, 7> kNicknames = {{
    {"hourly", "0 * * * *"},
    {"daily", "0 0 * * *"},
    {"midnight", "0 0 * * *"},
    {"weekly", "0 0 * * 0"},
    {"monthly", "0 0 1 * *"},
    {"yearly", "0 0 1 1 *"},
    {"annually", "0 0 1 1 *"},
}};

constexpr std::string_view kUseFiveFields =
    "use five fields (minute, hour, day of month, month, day of week) in quotes, such as '30 2 * * "
    "*'";

using Words = std::vector<std::string_view>;

/// Both ends are inclusive.
struct Range {
  unsigned first;
  unsigned last;
};

std::string quote(std::string_view text) {
  return "'" + printable(text, 60) + "'";
}

std::string lowercase(std::string_view text) {
  std::string result(text);
  for (char& c : result) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return result;
}

bool contains_any(std::string_view text, std::string_view characters) {
  return text.find_first_of(characters) != std::string_view::npos;
}

bool consists_of(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == std::string_view::npos;
}

Words split_words(std::string_view text) {
  Words words;
  while (!text.empty()) {
    const std::string_view word = take_field(text, " \t\r\n");
    if (!word.empty()) words.push_back(word);
  }
  return words;
}

/// Explains why `text` is not a value, and recognizes the extensions of other schedulers.
Error value_error(std::string_view text, const FieldSyntax& syntax) {
  std::string remedy = fmt::format("use {}-{}", syntax.min, syntax.max);
  if (const Words names = split_words(syntax.names); !names.empty())
    remedy += fmt::format(" or {}-{}", names.front(), names.back());
  if (text.empty()) return Error{"a value is missing; " + remedy};
  if (consists_of(text, "0123456789")) return Error{quote(text) + " is out of range; " + remedy};
  if (contains_any(text, "~"))
    return Error{
        "'~' selects a different random value on each host; use the first value of its range"};
  if (text == "?") return Error{"'?' is Quartz syntax; use '*'"};
  if (text == "H" || text.starts_with("H(")) return Error{"'H' is Jenkins syntax; " + remedy};
  if (contains_any(text, "#") || consists_of(text, "0123456789LW"))
    return Error{"'L', 'W' and '#' are Quartz syntax; list every day on which the job can start"};
  return Error{quote(text) + " is not a valid value; " + remedy};
}

Result<unsigned> parse_value(std::string_view text, const FieldSyntax& syntax) {
  const auto number = parse_integer<unsigned>(text);
  if (number && *number >= syntax.min && *number <= syntax.max) return *number;
  const std::string name = lowercase(text);
  std::string_view names = syntax.names;
  for (unsigned value = syntax.min; !names.empty(); ++value) {
    if (take_field(names, " ") == name) return value;
  }
  return value_error(text, syntax);
}

/// Parses `*`, `VALUE` or `VALUE-VALUE`.
Result<Range> parse_range(std::string_view text, const FieldSyntax& syntax) {
  if (text == "*") return Range{syntax.min, syntax.max};
  const std::size_t dash = text.find('-');
  const Result<unsigned> first = parse_value(text.substr(0, dash), syntax);
  if (!first) return first.error();
  if (dash == std::string_view::npos) return Range{first.value(), first.value()};
  const Result<unsigned> last = parse_value(text.substr(dash + 1), syntax);
  if (!last) return last.error();
  if (first.value() <= last.value()) return Range{first.value(), last.value()};
  if (syntax.cyclic && last.value() == syntax.min) return Range{first.value(), syntax.max};
  return Error{fmt::format("the range is reversed; to wrap around, use '{}-{},{}-{}'",
                           first.value(), syntax.max, syntax.min, last.value())};
}

/// Parses `RANGE` or `RANGE/STEP` and adds the values to `field`.
std::optional<Error> add_element(std::string_view text, const FieldSyntax& syntax,
                                 CronField& field) {
  const bool has_step = contains_any(text, "/");
  const std::string_view range_text = take_field(text, "/");
  const Result<Range> range = parse_range(range_text, syntax);
  if (!range) return range.error();
  const auto [first, last] = range.value();
  const unsigned step = has_step ? parse_integer<unsigned>(text).value_or(0) : 1;
  if (step == 0) return Error{fmt::format("invalid step {}; use 1-{}", quote(text), syntax.max)};
  if (has_step && !contains_any(range_text, "*-"))
    return Error{fmt::format("a step requires a range; use '{}-{}/{}'", first, syntax.max, step)};
  for (unsigned value = first; value <= last; ++value) {
    if ((value - first) % step == 0) field.values.set(syntax.cyclic ? value % syntax.max : value);
  }
  return std::nullopt;
}

Result<CronField> parse_field(std::string_view text, const FieldSyntax& syntax) {
  CronField field;
  field.starts_with_asterisk = text.starts_with('*');
  std::string_view rest = text;
  for (auto elements = std::ranges::count(text, ',') + 1; elements > 0; --elements) {
    if (const auto error = add_element(take_field(rest, ","), syntax, field))
      return Error{fmt::format("{} field {}: {}", syntax.label, quote(text), error->message)};
  }
  return field;
}

std::optional<std::string_view> find_nickname(std::string_view name) {
  for (const auto& [nickname, fields] : kNicknames) {
    if (name == nickname) return fields;
  }
  return std::nullopt;
}

Result<Words> expand_nickname(const Words& words) {
  const std::string name = lowercase(words[0].substr(1));
  if (name == "reboot")
    return Error{"@reboot has no scheduled time that hosts share; use --once-for ID instead"};
  const auto fields = find_nickname(name);
  if (!fields)
    return Error{fmt::format(
        "unknown nickname {}; use @hourly, @daily, @weekly, @monthly, @yearly or five fields",
        quote(words[0]))};
  if (words.size() > 1)
    return Error{fmt::format("unexpected {} after @{}; remove it", quote(words[1]), name)};
  return split_words(*fields);
}

/// Returns exactly five fields.
Result<Words> split_fields(std::string_view text) {
  Words words = split_words(text);
  if (words.empty()) return Error{fmt::format("the schedule is empty; {}", kUseFiveFields)};
  if (words[0].starts_with('@')) return expand_nickname(words);
  if (words[0].starts_with("CRON_TZ=") || words[0].starts_with("TZ="))
    return Error{"the schedule cannot contain a time zone; set CRON_TZ in the environment"};
  if (words.size() == kFields.size()) return words;
  if (words.size() > kFields.size())
    return Error{
        fmt::format("{} has {} fields instead of 5; remove the seconds, year, user or command",
                    quote(text), words.size())};
  if (contains_any(text, ":") || text.find("*-") != std::string_view::npos ||
      find_nickname(words[0]))
    return Error{
        fmt::format("{} looks like systemd OnCalendar syntax; {}", quote(text), kUseFiveFields)};
  return Error{fmt::format("{} has no {} field; {}", quote(text), kFields[words.size()].label,
                           kUseFiveFields)};
}

}  // namespace

Result<Cron> parse_cron(std::string_view text) {
  const Result<Words> words = split_fields(text);
  if (!words) return words.error();
  Cron cron;
  const std::array fields = {&cron.minute_, &cron.hour_, &cron.day_, &cron.month_, &cron.weekday_};
  for (std::size_t i = 0; i < fields.size(); ++i) {
    const Result<CronField> field = parse_field(words.value()[i], kFields[i]);
    if (!field) return field.error();
    *fields[i] = field.value();
  }
  if (!cron.matches_any_date())
    return Error{
        fmt::format("day of month {} never occurs in month {}; use an earlier day or another month",
                    quote(words.value()[2]), quote(words.value()[3]))};
  return cron;
}

}  // namespace redlock::schedule
