// The meaning of a cron or calendar expression: the civil times that it matches. syntax.h parses
// the text, and occurrence.h applies the time zone.
#pragma once

#include <array>
#include <bitset>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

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
  /// Whether `max + 1` is an alias of `min`, as 7 is for Sunday.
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

struct Field {
  FieldValues values;
  /// Whether cron(8) treats the field as `*`, as it does `*/2`. A wildcard minute or hour makes
  /// repeated local times due again, and a wildcard in either day field requires both to match.
  bool is_wildcard = false;
  /// Whether the days count from the end of the month: 1 is the last day, 2 the one before it.
  bool counts_from_end = false;
};

using Fields = std::array<Field, kFieldCount>;

/// The treatment of local times that a change of the UTC offset skips or repeats.
enum class DstRule {
  cron,     ///< see current_occurrence()
  systemd,  ///< a skipped time is never due, and a repeated one is due only the first time
};

/// A date and time of day without a time zone.
using CivilTime = std::chrono::local_seconds;

/// Invariant: the expression matches at least once in 40 years, so every search terminates.
class Expression {
 public:
  /// Returns nullopt if `fields` match no time. Each value must be within kFieldSyntax.
  static std::optional<Expression> from_fields(const Fields& fields);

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
  /// Whether `other` matches the same civil times. They can still differ at a change of UTC offset.
  bool has_same_times(const Expression& other) const;

  const Fields& fields() const { return fields_; }

  DstRule dst_rule = DstRule::cron;
  /// A local time that a change of the UTC offset skips is never due, whatever `dst_rule` says.
  bool omits_skipped_times = false;

 private:
  Expression() = default;

  /// Bit N is set if day N exists in `month`, and matches when it is a `weekday`.
  FieldValues matching_days(std::chrono::year_month month, unsigned weekday) const;
  CivilTime search(CivilTime time, bool forward) const;

  Fields fields_;
};

}  // namespace redlock::schedule
