#include "schedule/canonical_text.h"

#include <fmt/format.h>

#include <array>
#include <utility>
#include <vector>

namespace redlock::schedule {
namespace {

using TextPair = std::pair<std::string, std::string>;

/// Spells one field. Cron decides by the first element whether a field is a wildcard, so the same
/// values have two spellings, such as the wildcard `*/20` and the list `0,20,40`.
class FieldWriter {
 public:
  FieldWriter(const Fields& fields, FieldIndex index) : syntax_(kFieldSyntax[index]) {
    for (unsigned value = syntax_.min; value <= syntax_.max; ++value) {
      if (fields[index].values[value]) values_.push_back(value);
    }
  }

  bool is_empty() const { return values_.empty(); }
  bool is_full() const { return values_.size() == syntax_.size(); }
  /// True if wildcard() starts with `*`. Otherwise it starts with `N/STEP`.
  bool has_minimum() const { return values_.front() == syntax_.min; }

  /// The values from position `begin`, without a wildcard. `dash` joins the ends of a range.
  std::string list(std::size_t begin = 0, const char* dash = "-") const {
    std::string text;
    while (begin < values_.size()) {
      const auto [count, step] = progression(begin);
      const std::size_t min_range_count = step == 1 ? 3 : 4;
      const bool is_range = count >= min_range_count;

      if (!text.empty()) text += ",";
      text += std::to_string(values_[begin]);
      if (is_range) text += dash + std::to_string(values_[begin + count - 1]);
      if (is_range && step > 1) text += "/" + std::to_string(step);
      begin += is_range ? count : 1;
    }
    return text;
  }

  std::string wildcard() const {
    if (is_full()) return "*";
    const std::string start = has_minimum() ? "*" : std::to_string(values_.front());
    if (is_open_range()) return fmt::format("{}/{}", start, progression(0).step);
    // Begin with a step as large as the field, which selects only the first value: `*/60,5,7`.
    std::string text = fmt::format("{}/{}", start, syntax_.size());
    if (values_.size() > 1) text += "," + list(1);
    return text;
  }

  /// The more common of wildcard() and list(), for a field in which both mean the same.
  std::string usual() const {
    const bool is_regular = values_.size() > 2 || syntax_.size() == 2 * progression(0).step;
    if (has_minimum() && is_open_range() && is_regular) return wildcard();
    return list();
  }

  std::string calendar() const { return is_full() ? "*" : list(0, ".."); }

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

/// Spells both fields so that one of them is a wildcard, and returns the shorter result. With
/// `needs_asterisk`, a wildcard that starts with `*` takes precedence over `N/STEP`.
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

std::string cron_text(const Expression& expression) {
  const Fields& fields = expression.fields();
  const FieldWriter minute(fields, kMinuteField);
  const FieldWriter hour(fields, kHourField);
  const FieldWriter day(fields, kDayField);
  const FieldWriter weekday(fields, kWeekdayField);

  const bool both = expression.requires_both_day_fields();
  // Avoids `N/STEP` if both day fields must match, because under Kubernetes rules either suffices.
  const bool needs_asterisk = both && !day.is_full() && !weekday.is_full();

  TextPair time(minute.list(), hour.list());
  if (!expression.has_fixed_time()) time = with_wildcard(minute, hour, needs_asterisk);
  if (expression.matches_every_hour()) time = {minute.usual(), "*"};

  const TextPair days = write_days(day, weekday, both);
  return fmt::format("{} {} {} {} {}", time.first, time.second, days.first,
                     FieldWriter(fields, kMonthField).usual(), days.second);
}

/// Whether cron syntax can state the days. To require both day fields, one must start with `*`,
/// which always includes day 1 or Sunday.
bool has_cron_text(const Expression& expression) {
  const Fields& fields = expression.fields();
  if (fields[kDayField].counts_from_end) return false;
  return !expression.requires_both_day_fields() || fields[kDayField].values[1] ||
         fields[kWeekdayField].values[0];
}

/// Spells `fields` as a calendar expression, in which both day fields must match.
std::string calendar_text(const Fields& fields) {
  constexpr std::array kWeekdays = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};

  std::string weekdays;
  for (std::size_t day = 1; day <= kWeekdays.size(); ++day) {
    if (!fields[kWeekdayField].values[day % 7]) continue;
    if (!weekdays.empty()) weekdays += ",";
    weekdays += kWeekdays.at(day % 7);
  }
  const std::string prefix = FieldWriter(fields, kWeekdayField).is_full() ? "" : weekdays + " ";

  const auto values = [&fields](FieldIndex index) { return FieldWriter(fields, index).calendar(); };
  const auto two_digits = [](const std::string& text) {
    return text.size() == 1 && text != "*" ? "0" + text : text;
  };
  const char day_separator = fields[kDayField].counts_from_end ? '~' : '-';
  return fmt::format("{}*-{}{}{} {}:{}", prefix, values(kMonthField), day_separator,
                     values(kDayField), two_digits(values(kHourField)),
                     two_digits(values(kMinuteField)));
}

}  // namespace

std::string canonical_text(const Expression& expression) {
  return has_cron_text(expression) ? cron_text(expression) : calendar_text(expression.fields());
}

}  // namespace redlock::schedule
