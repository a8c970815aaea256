#include "schedule/cron.h"

#include <cstddef>

namespace redlock::schedule {

namespace chrono = std::chrono;

CivilTime Cron::latest(CivilTime time) const {
  return search(chrono::floor<chrono::minutes>(time), /*forward=*/false);
}

CivilTime Cron::next(CivilTime time) const {
  return search(chrono::floor<chrono::minutes>(time) + chrono::minutes(1), /*forward=*/true);
}

// cron(8) tests only the first character: `*/2` counts as unrestricted, and `1-31` as restricted.
bool Cron::requires_both_day_fields() const {
  return day_.starts_with_asterisk || weekday_.starts_with_asterisk;
}

// Every month contains every day of the week, and every date falls on each of them within 40 years.
bool Cron::matches_any_date() const {
  if (!requires_both_day_fields()) return true;
  constexpr chrono::year kLeapYear(2000);
  for (unsigned month = 1; month <= 12; ++month) {
    for (unsigned day = 1; (kLeapYear / chrono::month(month) / chrono::day(day)).ok(); ++day) {
      if (month_.values[month] && day_.values[day]) return true;
    }
  }
  return false;
}

bool Cron::matches_day(chrono::year_month_day date) const {
  const bool day = day_.values[static_cast<unsigned>(date.day())];
  const bool weekday = weekday_.values[chrono::weekday(chrono::local_days(date)).c_encoding()];
  return requires_both_day_fields() ? day && weekday : day || weekday;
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
    if (!month_.values[static_cast<unsigned>(date.month())]) {
      const chrono::year_month_day first = date.year() / date.month() / 1;
      skip(chrono::local_days(first), chrono::local_days(first + chrono::months(1)));
    } else if (!matches_day(date)) {
      skip(day, day + chrono::days(1));
    } else if (!hour_.values[static_cast<std::size_t>(clock.hours().count())]) {
      skip(hour, hour + chrono::hours(1));
    } else if (!minute_.values[static_cast<std::size_t>(clock.minutes().count())]) {
      skip(time, time + chrono::minutes(1));
    } else {
      return time;
    }
  }
}

}  // namespace redlock::schedule
