#include "schedule/cron.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/unicode.h"
#include "schedule/quote.h"

namespace redlock::schedule {
namespace {

/// One item of a comma-separated list: `*`, `?`, `N` or `N-M`, each with or without `/STEP`.
struct CronElement {
  /// The range, including both ends. Sunday is 7 if written so, or at the end, as in `sat-sun`.
  unsigned first;
  unsigned last;
  std::uint64_t step = 1;
  /// True for `*` and `?`, with any step.
  bool is_star = false;
  /// True for `N/STEP`.
  bool is_open_range = false;

  FieldValues values(const FieldSyntax& syntax) const {
    FieldValues result;
    for (std::uint64_t value = first; value <= last; value += step)
      result.set(value > syntax.max ? syntax.min : static_cast<std::size_t>(value));
    return result;
  }
};

using Nickname = std::pair<std::string_view, std::string_view>;
constexpr std::array<Nickname, 7> kNicknames = {{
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
using Elements = std::vector<CronElement>;

bool contains_any(std::string_view text, std::string_view characters) {
  return text.find_first_of(characters) != std::string_view::npos;
}

bool consists_of(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == std::string_view::npos;
}

/// Parses a decimal number. Like Kubernetes, accepts a leading plus sign and up to 63 bits.
std::optional<std::uint64_t> parse_number(std::string_view text) {
  skip_char(text, '+');
  const auto number = parse_integer<std::uint64_t>(text);
  return number && *number <= INT64_MAX ? number : std::nullopt;
}

/// Explains why `text` is not a value, and recognizes the extensions of other schedulers.
Error value_error(std::string_view text, const FieldSyntax& syntax) {
  std::string remedy = fmt::format("use {}-{}", syntax.min, syntax.max_with_alias());
  if (const Words names = split_words(syntax.names); !names.empty())
    remedy += fmt::format(" or {}-{}", names.front(), names.back());

  if (text.empty()) return Error{"a value is missing; " + remedy};
  if (consists_of(text, "0123456789")) return Error{quote(text) + " is out of range; " + remedy};
  if (contains_any(text, "~"))
    return Error{
        "'~' selects a different random value on each host; use the first value of its range"};
  if (text == "H" || text.starts_with("H(")) return Error{"'H' is Jenkins syntax; " + remedy};
  if (contains_any(text, "#") || consists_of(text, "0123456789LW"))
    return Error{"'L', 'W' and '#' are Quartz syntax; list every day on which the job can start"};
  return Error{quote(text) + " is not a valid value; " + remedy};
}

Result<unsigned> parse_value(std::string_view text, const FieldSyntax& syntax) {
  const auto number = parse_number(text);
  if (number && *number >= syntax.min && *number <= syntax.max_with_alias())
    return static_cast<unsigned>(*number);

  const std::string name = ascii_lower(text);
  std::string_view names = syntax.names;
  for (unsigned value = syntax.min; !names.empty(); ++value) {
    if (take_field(names, " ") == name) return value;
  }
  return value_error(text, syntax);
}

/// Parses `*`, `?`, `VALUE` or `VALUE-VALUE`.
Result<CronElement> parse_range(std::string_view text, const FieldSyntax& syntax) {
  if (text == "*" || text == "?")
    return CronElement{.first = syntax.min, .last = syntax.max, .is_star = true};

  const std::size_t dash = text.find('-');
  const Result<unsigned> first = parse_value(text.substr(0, dash), syntax);
  if (!first) return first.error();
  if (dash == std::string_view::npos) return CronElement{first.value(), first.value()};

  const Result<unsigned> last = parse_value(text.substr(dash + 1), syntax);
  if (!last) return last.error();

  if (first.value() <= last.value()) return CronElement{first.value(), last.value()};
  if (syntax.cyclic && last.value() == syntax.min)
    return CronElement{first.value(), syntax.max_with_alias()};
  return Error{fmt::format("the range is reversed; to wrap around, use '{}-{},{}-{}'",
                           first.value(), syntax.max_with_alias(), syntax.min, last.value())};
}

/// Parses `RANGE` or `RANGE/STEP`.
Result<CronElement> parse_element(std::string_view text, const FieldSyntax& syntax) {
  const bool has_step = contains_any(text, "/");
  const std::string_view range_text = take_field(text, "/");
  Result<CronElement> range = parse_range(range_text, syntax);
  if (!range || !has_step) return range;

  CronElement element = range.value();
  element.is_open_range = !element.is_star && !contains_any(range_text, "-");
  element.step = parse_number(text).value_or(0);
  if (element.step == 0)
    return Error{fmt::format("invalid step {}; use 1-{}", quote(text), syntax.max_with_alias())};
  if (element.is_open_range) element.last = syntax.max;
  if (element.first > element.last)
    return Error{fmt::format("a step cannot start at {}; use '{}/{}'", element.first, syntax.min,
                             element.step)};
  return element;
}

/// Parses a comma-separated list. Like Kubernetes, skips empty elements, but fails if all are.
Result<Elements> parse_field(std::string_view text, const FieldSyntax& syntax) {
  const auto in_field = [&](const Error& error) {
    return Error{fmt::format("{} field {}: {}", syntax.label, quote(text), error.message)};
  };

  Elements elements;
  for (const std::string_view item : split_words(text, ",")) {
    const Result<CronElement> element = parse_element(item, syntax);
    if (!element) return in_field(element.error());
    elements.push_back(element.value());
  }

  if (elements.empty()) return in_field(value_error("", syntax));
  return elements;
}

/// True if the field has `?` or `N/STEP`, which only Kubernetes defines. Must be false for any text
/// in the syntax of cron, whose meaning would otherwise change. Also false for spellings that
/// Kubernetes merely tolerates, such as a trailing comma, which are usually typing errors.
bool has_kubernetes_syntax(std::string_view text, const Elements& elements) {
  return contains_any(text, "?") || std::ranges::any_of(elements, &CronElement::is_open_range);
}

/// Whether a field counts as `*`. cron(8) tests only the first character: `*/2` counts, and `1-31`
/// does not. In a day field, Kubernetes instead looks for any `*` or `?` that omits no value.
bool is_wildcard(const Elements& elements, std::size_t index, bool is_kubernetes) {
  if (is_kubernetes && (index == kDayField || index == kWeekdayField)) {
    return std::ranges::any_of(
        elements, [](const CronElement& element) { return element.is_star && element.step == 1; });
  }
  return elements.front().is_star || elements.front().is_open_range;
}

Result<Words> expand_nickname(const Words& words) {
  const std::string name = ascii_lower(words[0].substr(1));
  if (name == "reboot")
    return Error{"@reboot has no scheduled time that hosts share; use --once-for ID instead"};

  const auto* const known = std::ranges::find(kNicknames, name, &Nickname::first);
  if (known == kNicknames.end())
    return Error{fmt::format(
        "unknown nickname {}; use @hourly, @daily, @weekly, @monthly, @yearly or five fields",
        quote(words[0]))};
  if (words.size() > 1)
    return Error{fmt::format("unexpected {} after @{}; remove it", quote(words[1]), name)};

  return split_words(known->second);
}

Result<Words> split_fields(std::string_view text) {
  Words words = split_words(text);
  if (words.empty()) return Error{fmt::format("the schedule is empty; {}", kUseFiveFields)};
  if (words[0].starts_with('@')) return expand_nickname(words);
  if (words[0].starts_with("CRON_TZ=") || words[0].starts_with("TZ="))
    return Error{"the schedule cannot contain a time zone; set CRON_TZ in the environment"};

  if (words.size() == kFieldCount) return words;
  if (words.size() > kFieldCount)
    return Error{
        fmt::format("{} has {} fields instead of 5; remove the seconds, year, user or command",
                    quote(text), words.size())};
  return Error{fmt::format("{} has no {} field; {}", quote(text), kFieldSyntax[words.size()].label,
                           kUseFiveFields)};
}

}  // namespace

Result<Expression> parse_cron(std::string_view text) {
  // In Kubernetes, any white space separates the fields.
  const std::string normalized =
      replace_characters(text, &Character::is_space, [](Character) { return std::string(" "); });
  const Result<Words> words = split_fields(normalized);
  if (!words) return words.error();

  std::array<Elements, kFieldCount> source;
  bool is_kubernetes = false;
  for (std::size_t i = 0; i < kFieldCount; ++i) {
    Result<Elements> field = parse_field(words.value()[i], kFieldSyntax[i]);
    if (!field) return field.error();
    source[i] = std::move(field).value();
    if (has_kubernetes_syntax(words.value()[i], source[i])) is_kubernetes = true;
  }

  Fields fields;
  for (std::size_t i = 0; i < kFieldCount; ++i) {
    for (const CronElement& element : source[i])
      fields[i].values |= element.values(kFieldSyntax[i]);
    fields[i].is_wildcard = is_wildcard(source[i], i, is_kubernetes);
  }

  const std::optional<Expression> cron = Expression::from_fields(fields);
  if (!cron)
    return Error{
        fmt::format("day of month {} never occurs in month {}; use an earlier day or another month",
                    quote(words.value()[kDayField]), quote(words.value()[kMonthField]))};
  return *cron;
}

}  // namespace redlock::schedule
