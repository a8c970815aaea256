// A crontab(5) schedule, matched against civil time. occurrence.h applies the time zone.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "schedule/cron_field.h"

namespace redlock::schedule {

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
