#include "schedule/cron.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace redlock::schedule {

namespace chrono = std::chrono;

namespace {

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

}  // namespace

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

}  // namespace redlock::schedule
