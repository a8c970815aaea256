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

#include "base/printable.h"
#include "base/text.h"

namespace redlock::schedule {
namespace {

namespace chrono = std::chrono;

/// Every date falls on each day of the week within 40 years, so these pairs cover the calendar.
template <class Predicate>
bool any_month_and_weekday(Predicate predicate) {
  for (unsigned month = 1; month <= 12; ++month) {
    for (unsigned weekday = 0; weekday < 7; ++weekday) {
      if (predicate(month, weekday)) return true;
    }
  }
  return false;
}

// --- parsing -------------------------------------------------------------------------------------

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
using Form = CronElement::Form;

/// The white space that cron(8) and Kubernetes share.
constexpr std::string_view kBlanks = " \t\r\n";
/// The rest of Unicode's white space, which also separates fields in Kubernetes.
constexpr std::array<std::string_view, 21> kOtherBlanks = {
    "\v",     "\f",     "\u0085", "\u00a0", "\u1680", "\u2000", "\u2001",
    "\u2002", "\u2003", "\u2004", "\u2005", "\u2006", "\u2007", "\u2008",
    "\u2009", "\u200a", "\u2028", "\u2029", "\u202f", "\u205f", "\u3000"};

std::string quote(std::string_view text) {
  return "'" + printable(text, 60) + "'";
}

bool contains_any(std::string_view text, std::string_view characters) {
  return text.find_first_of(characters) != std::string_view::npos;
}

bool consists_of(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == std::string_view::npos;
}

std::string normalize_blanks(std::string_view text) {
  std::string result(text);
  for (const std::string_view blank : kOtherBlanks) {
    for (std::size_t at = 0; (at = result.find(blank, at)) != std::string::npos;)
      result.replace(at, blank.size(), " ");
  }
  return result;
}

/// Like Kubernetes, accepts a plus sign and 63 bits.
std::optional<std::uint64_t> parse_number(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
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
  if (text == "*") return CronElement{Form::asterisk, syntax.min, syntax.max};
  if (text == "?") return CronElement{Form::question_mark, syntax.min, syntax.max};
  const std::size_t dash = text.find('-');
  const Result<unsigned> first = parse_value(text.substr(0, dash), syntax);
  if (!first) return first.error();
  if (dash == std::string_view::npos) return CronElement{Form::value, first.value(), first.value()};
  const Result<unsigned> last = parse_value(text.substr(dash + 1), syntax);
  if (!last) return last.error();
  if (first.value() <= last.value()) return CronElement{Form::range, first.value(), last.value()};
  if (syntax.cyclic && last.value() == syntax.min)
    return CronElement{Form::range, first.value(), syntax.max_with_alias(), /*wraps=*/true};
  return Error{fmt::format("the range is reversed; to wrap around, use '{}-{},{}-{}'",
                           first.value(), syntax.max_with_alias(), syntax.min, last.value())};
}

/// Parses `RANGE` or `RANGE/STEP`.
Result<CronElement> parse_element(std::string_view text, const FieldSyntax& syntax) {
  const bool has_step = contains_any(text, "/");
  Result<CronElement> range = parse_range(take_field(text, "/"), syntax);
  if (!range || !has_step) return range;
  CronElement element = range.value();
  element.has_step = true;
  element.step = parse_number(text).value_or(0);
  if (element.step == 0)
    return Error{fmt::format("invalid step {}; use 1-{}", quote(text), syntax.max_with_alias())};
  if (element.is_open_range()) element.last = syntax.max;
  if (element.first > element.last)
    return Error{fmt::format("a step cannot start at {}; use '{}/{}'", element.first, syntax.min,
                             element.step)};
  return element;
}

/// Like Kubernetes, ignores empty elements, but requires one that is not.
Result<FieldSource> parse_field(std::string_view text, const FieldSyntax& syntax) {
  const auto in_field = [&](const Error& error) {
    return Error{fmt::format("{} field {}: {}", syntax.label, quote(text), error.message)};
  };
  FieldSource field{std::string(text), {}};
  for (const std::string_view item : split_words(text, ",")) {
    const Result<CronElement> element = parse_element(item, syntax);
    if (!element) return in_field(element.error());
    field.elements.push_back(element.value());
  }
  if (field.elements.empty()) return in_field(value_error("", syntax));
  return field;
}

/// True if the field has a form that only Kubernetes defines. No text that version 1.0.0 accepts
/// may qualify, because its meaning would change.
bool has_kubernetes_syntax(const FieldSource& field) {
  const auto commas = static_cast<std::size_t>(std::ranges::count(field.text, ','));
  return contains_any(field.text, "?+") || field.elements.size() <= commas ||
         std::ranges::any_of(field.elements, &CronElement::is_open_range);
}

/// cron(8) tests only the first character: `*/2` is a wildcard, and `1-31` is not. In a day field,
/// Kubernetes instead looks for any `*` or `?` that omits no value.
bool is_wildcard(const FieldSource& field, std::size_t index, bool is_kubernetes) {
  if (is_kubernetes && (index == kDayField || index == kWeekdayField)) {
    return std::ranges::any_of(field.elements, [](const CronElement& element) {
      return element.is_star() && element.step == 1;
    });
  }
  return field.elements.front().is_star() || field.elements.front().is_open_range();
}

std::optional<std::string_view> find_nickname(std::string_view name) {
  for (const auto& [nickname, fields] : kNicknames) {
    if (name == nickname) return fields;
  }
  return std::nullopt;
}

Result<Words> expand_nickname(const Words& words) {
  const std::string name = ascii_lower(words[0].substr(1));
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
  Words words = split_words(text, kBlanks);
  if (words.empty()) return Error{fmt::format("the schedule is empty; {}", kUseFiveFields)};
  if (words[0].starts_with('@')) return expand_nickname(words);
  if (words[0].starts_with("CRON_TZ=") || words[0].starts_with("TZ="))
    return Error{"the schedule cannot contain a time zone; set CRON_TZ in the environment"};
  if (words.size() == kFieldCount) return words;
  if (words.size() > kFieldCount)
    return Error{
        fmt::format("{} has {} fields instead of 5; remove the seconds, year, user or command",
                    quote(text), words.size())};
  if (contains_any(text, ":") || text.find("*-") != std::string_view::npos ||
      find_nickname(words[0]))
    return Error{
        fmt::format("{} looks like systemd OnCalendar syntax; {}", quote(text), kUseFiveFields)};
  return Error{fmt::format("{} has no {} field; {}", quote(text), kFieldSyntax[words.size()].label,
                           kUseFiveFields)};
}

// --- canonical text ------------------------------------------------------------------------------

using TextPair = std::pair<std::string, std::string>;

/// The first element of a field decides whether it is a wildcard, so each field has a spelling as a
/// wildcard and one as a plain list.
class FieldWriter {
 public:
  FieldWriter(const CronFields& fields, FieldIndex index) : syntax_(kFieldSyntax[index]) {
    for (unsigned value = syntax_.min; value <= syntax_.max; ++value) {
      if (fields[index].values[value]) values_.push_back(value);
    }
  }

  bool is_empty() const { return values_.empty(); }
  bool is_full() const { return values_.size() == syntax_.size(); }
  /// True if wildcard() starts with `*`. Otherwise it starts with `N/STEP`.
  bool has_minimum() const { return values_.front() == syntax_.min; }

  /// The values from position `begin`, without a wildcard.
  std::string list(std::size_t begin = 0) const {
    std::string text;
    while (begin < values_.size()) {
      const auto [count, step] = progression(begin);
      const bool is_range = count >= (step == 1 ? 3U : 4U);
      text += (text.empty() ? "" : ",") + std::to_string(values_[begin]);
      if (is_range) text += "-" + std::to_string(values_[begin + count - 1]);
      if (is_range && step > 1) text += "/" + std::to_string(step);
      begin += is_range ? count : 1;
    }
    return text;
  }

  std::string wildcard() const {
    if (is_full()) return "*";
    const std::string start = has_minimum() ? "*" : std::to_string(values_.front());
    if (is_open_range()) return fmt::format("{}/{}", start, progression(0).step);
    // This step selects only the first value.
    return fmt::format("{}/{}{}{}", start, syntax_.size(), values_.size() > 1 ? "," : "", list(1));
  }

  /// The more common spelling, for a field in which a wildcard has no effect.
  std::string usual() const {
    const bool is_regular = values_.size() > 2 || syntax_.size() == 2 * progression(0).step;
    return has_minimum() && is_open_range() && is_regular ? wildcard() : list();
  }

 private:
  struct Progression {
    std::size_t count;
    unsigned step;
  };

  /// The equidistant values that start at position `begin`.
  Progression progression(std::size_t begin) const {
    if (begin + 1 == values_.size()) return {1, syntax_.size()};
    const unsigned step = values_[begin + 1] - values_[begin];
    std::size_t end = begin + 2;
    while (end < values_.size() && values_[end] - values_[end - 1] == step) ++end;
    return {end - begin, step};
  }

  /// True if all values are equidistant, up to the end of the field.
  bool is_open_range() const {
    const auto [count, step] = progression(0);
    return count == values_.size() && values_.back() + step > syntax_.max;
  }

  const FieldSyntax& syntax_;
  std::vector<unsigned> values_;
};

/// The shorter spelling in which `a` or `b` is a wildcard. With `needs_asterisk`, it starts with
/// `*`.
TextPair with_wildcard(const FieldWriter& a, const FieldWriter& b, bool needs_asterisk) {
  TextPair in_a = {a.wildcard(), b.usual()};
  TextPair in_b = {a.usual(), b.wildcard()};
  if (needs_asterisk && a.has_minimum() != b.has_minimum()) return a.has_minimum() ? in_a : in_b;
  const auto size = [](const TextPair& pair) { return pair.first.size() + pair.second.size(); };
  return size(in_a) <= size(in_b) ? in_a : in_b;
}

TextPair write_days(const FieldWriter& day, const FieldWriter& weekday, bool both) {
  if (!both && (day.is_full() || weekday.is_full())) return {"*", "*"};
  if (day.is_empty()) return {"*", weekday.usual()};
  if (weekday.is_empty()) return {day.usual(), "*"};
  if (!both) return {day.list(), weekday.list()};
  if (day.is_full() || weekday.is_full()) return {day.usual(), weekday.usual()};
  return with_wildcard(day, weekday, /*needs_asterisk=*/true);
}

}  // namespace

Result<Cron> parse_cron(std::string_view text) {
  const std::string normalized = normalize_blanks(text);
  const Result<Words> words = split_fields(normalized);
  if (!words) return words.error();
  CronSource source;
  for (std::size_t i = 0; i < kFieldCount; ++i) {
    Result<FieldSource> field = parse_field(words.value()[i], kFieldSyntax[i]);
    if (!field) return field.error();
    source[i] = std::move(field).value();
  }
  const bool is_kubernetes =
      normalized != text || std::ranges::any_of(source, has_kubernetes_syntax);
  CronFields fields;
  for (std::size_t i = 0; i < kFieldCount; ++i) {
    for (const CronElement& element : source[i].elements)
      fields[i].values |= element.values(kFieldSyntax[i]);
    fields[i].is_wildcard = is_wildcard(source[i], i, is_kubernetes);
  }
  std::optional<Cron> cron = Cron::from_fields(fields, std::move(source));
  if (!cron)
    return Error{
        fmt::format("day of month {} never occurs in month {}; use an earlier day or another month",
                    quote(words.value()[kDayField]), quote(words.value()[kMonthField]))};
  return std::move(*cron);
}

std::optional<Cron> Cron::from_fields(const CronFields& fields, CronSource source) {
  Cron cron;
  cron.fields_ = fields;
  cron.source_ = std::move(source);
  const bool has_date = any_month_and_weekday(
      [&](unsigned month, unsigned weekday) { return cron.matching_days(month, weekday).any(); });
  if (!has_date || fields[kMinuteField].values.none() || fields[kHourField].values.none())
    return std::nullopt;
  return cron;
}

CivilTime Cron::latest(CivilTime time) const {
  return search(chrono::floor<chrono::minutes>(time), /*forward=*/false);
}

CivilTime Cron::next(CivilTime time) const {
  return search(chrono::floor<chrono::minutes>(time) + chrono::minutes(1), /*forward=*/true);
}

bool Cron::includes(const Cron& other) const {
  for (const FieldIndex i : {kMinuteField, kHourField}) {
    if ((other.fields_[i].values & ~fields_[i].values).any()) return false;
  }
  return !any_month_and_weekday([&](unsigned month, unsigned weekday) {
    return (other.matching_days(month, weekday) & ~matching_days(month, weekday)).any();
  });
}

bool same_times(const Cron& a, const Cron& b) {
  return a.includes(b) && b.includes(a);
}

FieldValues Cron::matching_days(unsigned month, unsigned weekday) const {
  constexpr std::array<unsigned, 12> kLengths = {31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  if (!fields_[kMonthField].values[month]) return {};
  const FieldValues all((std::uint64_t{2} << kLengths[month - 1]) - 2);
  const FieldValues by_day = fields_[kDayField].values & all;
  const FieldValues by_weekday = fields_[kWeekdayField].values[weekday] ? all : FieldValues();
  return requires_both_day_fields() ? by_day & by_weekday : by_day | by_weekday;
}

// Each iteration skips the largest calendar unit that does not match.
CivilTime Cron::search(CivilTime time, bool forward) const {
  const auto skip = [&](CivilTime begin, CivilTime end) {
    time = forward ? end : begin - chrono::minutes(1);
  };
  for (;;) {
    const auto day = chrono::floor<chrono::days>(time);
    const auto hour = chrono::floor<chrono::hours>(time);
    const chrono::year_month_day date(day);
    const chrono::hh_mm_ss clock(time - day);
    const FieldValues days =
        matching_days(static_cast<unsigned>(date.month()), chrono::weekday(day).c_encoding());
    if (!fields_[kMonthField].values[static_cast<unsigned>(date.month())]) {
      const chrono::year_month_day first = date.year() / date.month() / 1;
      skip(chrono::local_days(first), chrono::local_days(first + chrono::months(1)));
    } else if (!days[static_cast<unsigned>(date.day())]) {
      skip(day, day + chrono::days(1));
    } else if (!fields_[kHourField].values[static_cast<std::size_t>(clock.hours().count())]) {
      skip(hour, hour + chrono::hours(1));
    } else if (!fields_[kMinuteField].values[static_cast<std::size_t>(clock.minutes().count())]) {
      skip(time, time + chrono::minutes(1));
    } else {
      return time;
    }
  }
}

std::string Cron::text() const {
  const FieldWriter minute(fields_, kMinuteField);
  const FieldWriter hour(fields_, kHourField);
  const FieldWriter day(fields_, kDayField);
  const FieldWriter weekday(fields_, kWeekdayField);
  const bool both = requires_both_day_fields();
  // `N/STEP` would select the day rule of Kubernetes, which cannot intersect two restricted fields.
  const bool needs_asterisk = both && !day.is_full() && !weekday.is_full();
  const TextPair time = matches_every_hour() ? TextPair(minute.usual(), "*")
                        : has_fixed_time()   ? TextPair(minute.list(), hour.list())
                                             : with_wildcard(minute, hour, needs_asterisk);
  const TextPair days = write_days(day, weekday, both);
  return fmt::format("{} {} {} {} {}", time.first, time.second, days.first,
                     FieldWriter(fields_, kMonthField).usual(), days.second);
}

}  // namespace redlock::schedule
