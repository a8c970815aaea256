// A crontab(5) schedule, matched against civil time. occurrence.h applies the time zone.
#pragma once

#include <bitset>
#include <chrono>
#include <string_view>

#include "base/result.h"

namespace redlock::schedule {

/// A date and time of day without a time zone.
using CivilTime = std::chrono::local_seconds;

/// The parsed form of one of the five fields.
struct CronField {
  /// Bit N is set if the value N matches. Sunday is 0.
  std::bitset<60> values;
  bool starts_with_asterisk = false;
};

/// Invariant: the schedule matches at least once in 40 years, so every search terminates.
class Cron {
 public:
  /// The latest match at or before `time`. Matches are whole minutes.
  CivilTime latest(CivilTime time) const;
  /// The earliest match after `time`.
  CivilTime next(CivilTime time) const;

  bool matches_every_hour() const { return hour_.values.count() == 24; }
  /// True if neither the minute nor the hour starts with `*`. cron(8) does not repeat such a job
  /// when the clock is set back.
  bool has_fixed_time() const {
    return !minute_.starts_with_asterisk && !hour_.starts_with_asterisk;
  }

 private:
  friend Result<Cron> parse_cron(std::string_view text);
  Cron() = default;

  bool requires_both_day_fields() const;
  bool matches_any_date() const;
  bool matches_day(std::chrono::year_month_day date) const;
  CivilTime search(CivilTime time, bool forward) const;

  CronField minute_;
  CronField hour_;
  CronField day_;
  CronField month_;
  CronField weekday_;
};

/// Parses five fields, or a nickname such as `@daily`. Fails if the text is malformed or matches no
/// date. The error message is printable and does not name the option.
Result<Cron> parse_cron(std::string_view text);

}  // namespace redlock::schedule
