// The five fields of a cron expression: their bounds, their spelling and their values.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace redlock::schedule {

enum FieldIndex : std::size_t {
  kMinuteField,
  kHourField,
  kDayField,
  kMonthField,
  kWeekdayField,
  kFieldCount
};

/// Bit N is set if the value N matches. Sunday is 0.
using FieldValues = std::bitset<60>;

struct FieldSyntax {
  std::string_view label;
  unsigned min;
  unsigned max;
  /// Space-separated names of the values, starting at `min`.
  std::string_view names = {};
  /// `max + 1` is an alias of `min`, as for Sunday.
  bool cyclic = false;

  constexpr unsigned size() const { return max - min + 1; }
  constexpr unsigned max_with_alias() const { return cyclic ? max + 1 : max; }
  FieldValues all_values() const { return {((std::uint64_t{1} << size()) - 1) << min}; }
};

inline constexpr std::array<FieldSyntax, kFieldCount> kFieldSyntax = {{
    {"minute", 0, 59},
    {"hour", 0, 23},
    {"day of month", 1, 31},
    {"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"},
    {"day of week", 0, 6, "sun mon tue wed thu fri sat", true},
}};

/// One item of a comma-separated list.
struct CronElement {
  /// `*`, `?`, `N` and `N-M`, each with or without `/STEP`.
  enum class Form { asterisk, question_mark, value, range };

  Form form;
  /// Both ends are inclusive. Sunday is 7 if it was written so, or if the range wraps.
  unsigned first;
  unsigned last;
  /// The range was written as `N-0` or `N-sun`, with N > 0.
  bool wraps = false;
  bool has_step = false;
  std::uint64_t step = 1;

  /// True for `*` and `?`, with any step.
  bool is_star() const { return form == Form::asterisk || form == Form::question_mark; }
  /// True for `N/STEP`.
  bool is_open_range() const { return form == Form::value && has_step; }

  FieldValues values(const FieldSyntax& syntax) const {
    FieldValues result;
    for (std::uint64_t value = first; value <= last; value += step)
      result.set(value > syntax.max ? syntax.min : static_cast<std::size_t>(value));
    return result;
  }
};

/// A field as it was written.
struct FieldSource {
  std::string text;
  std::vector<CronElement> elements;
};

/// The meaning of a field.
struct CronField {
  FieldValues values;
  /// In the minute or hour, repeated local times are due again. In a day field, both day fields
  /// must match. A wildcard need not have all values: cron(8) counts `*/2` as one.
  bool is_wildcard = false;

  bool operator==(const CronField&) const = default;
};

using CronSource = std::array<FieldSource, kFieldCount>;
using CronFields = std::array<CronField, kFieldCount>;

}  // namespace redlock::schedule
