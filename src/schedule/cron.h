// A crontab(5) schedule: the syntax of its five fields, parsing, matching against civil time, and
// its canonical text. occurrence.h applies the time zone.
#pragma once

#include <array>
#include <bitset>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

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

/// A date and time of day without a time zone.
using CivilTime = std::chrono::local_seconds;

inline constexpr std::size_t kMaxCronTextBytes = 255;

/// Invariant: the schedule matches at least once in 40 years, so every search terminates.
class Cron {
 public:
  /// Returns nullopt if `fields` match no time. Each value must be within kFieldSyntax.
  static std::optional<Cron> from_fields(const CronFields& fields, CronSource source = {});

  /// The latest match at or before `time`. Matches are whole minutes.
  CivilTime latest(CivilTime time) const;
  /// The earliest match after `time`.
  CivilTime next(CivilTime time) const;

  bool matches_every_hour() const { return fields_[kHourField].values.count() == 24; }
  /// True if neither the minute nor the hour is a wildcard. cron(8) does not repeat such a job when
  /// the clock is set back.
  bool has_fixed_time() const {
    return !fields_[kMinuteField].is_wildcard && !fields_[kHourField].is_wildcard;
  }
  bool requires_both_day_fields() const {
    return fields_[kDayField].is_wildcard || fields_[kWeekdayField].is_wildcard;
  }
  /// True if this schedule matches every civil time that `other` matches.
  bool includes(const Cron& other) const;

  /// Five fields that parse_cron() reads as a schedule with the same occurrences and IDs in every
  /// zone. Consists of digits, `*,-/` and single spaces, and has at most kMaxCronTextBytes. Does
  /// not depend on the original spelling, but use same_times() to compare schedules.
  std::string text() const;

  const CronFields& fields() const { return fields_; }
  /// Empty unless the schedule comes from parse_cron().
  const CronSource& source() const { return source_; }

 private:
  Cron() = default;

  /// Bit N is set if day N of `month` exists in a leap year, and matches when it is a `weekday`.
  FieldValues matching_days(unsigned month, unsigned weekday) const;
  CivilTime search(CivilTime time, bool forward) const;

  CronFields fields_;
  CronSource source_;
};

/// True if both match the same civil times. They can still differ when the clock is set back; see
/// Cron::has_fixed_time().
bool same_times(const Cron& a, const Cron& b);

/// Parses five fields, or a nickname such as `@daily`. Fails if the text is malformed or matches no
/// date. The error message is printable and does not name the option.
///
/// The day fields combine as in cron(8), unless the text has a form that cron(8) rejects and
/// Kubernetes accepts, such as `?` or `N/STEP`. Then they combine as in Kubernetes.
Result<Cron> parse_cron(std::string_view text);

}  // namespace redlock::schedule
