#include "schedule/expression.h"

namespace redlock::schedule {
namespace {

namespace chrono = std::chrono;

/// Calls `predicate` for each month of a common and a leap year, with each day of the week. Every
/// date falls on each day of the week within 40 years, so these pairs cover the calendar.
template <class Predicate>
bool any_month_and_weekday(Predicate predicate) {
  constexpr chrono::year_month kFirst = chrono::year(2023) / chrono::January;
  for (int month = 0; month < 24; ++month) {
    for (unsigned weekday = 0; weekday < 7; ++weekday) {
      if (predicate(kFirst + chrono::months(month), weekday)) return true;
    }
  }
  return false;
}

}  // namespace

std::optional<Expression> Expression::from_fields(const Fields& fields) {
  Expression expression;
  expression.fields_ = fields;

  const bool has_date = any_month_and_weekday([&](chrono::year_month month, unsigned weekday) {
    return expression.matching_days(month, weekday).any();
  });
  if (!has_date || fields[kMinuteField].values.none() || fields[kHourField].values.none())
    return std::nullopt;
  return expression;
}

CivilTime Expression::latest(CivilTime time) const {
  return search(chrono::floor<chrono::minutes>(time), /*forward=*/false);
}

CivilTime Expression::next(CivilTime time) const {
  return search(chrono::floor<chrono::minutes>(time) + chrono::minutes(1), /*forward=*/true);
}

bool Expression::has_same_times(const Expression& other) const {
  for (const FieldIndex i : {kMinuteField, kHourField}) {
    if (fields_[i].values != other.fields_[i].values) return false;
  }

  return !any_month_and_weekday([&](chrono::year_month month, unsigned weekday) {
    return matching_days(month, weekday) != other.matching_days(month, weekday);
  });
}

FieldValues Expression::matching_days(chrono::year_month month, unsigned weekday) const {
  if (!fields_[kMonthField].values[static_cast<unsigned>(month.month())]) return {};

  const auto length = static_cast<unsigned>((month / chrono::last).day());
  const FieldValues all((std::uint64_t{2} << length) - 2);  // bits 1 to `length`

  const Field& days = fields_[kDayField];
  FieldValues by_day = days.values & all;
  if (days.counts_from_end) {
    for (unsigned day = 1; day <= length; ++day) by_day[day] = days.values[length + 1 - day];
  }

  const FieldValues by_weekday = fields_[kWeekdayField].values[weekday] ? all : FieldValues();
  return requires_both_day_fields() ? by_day & by_weekday : by_day | by_weekday;
}

// Each iteration skips the largest calendar unit that does not match.
CivilTime Expression::search(CivilTime time, bool forward) const {
  const auto skip = [&](CivilTime begin, CivilTime end) {
    time = forward ? end : begin - chrono::minutes(1);
  };

  for (;;) {
    const auto day = chrono::floor<chrono::days>(time);
    const auto hour = chrono::floor<chrono::hours>(time);
    const chrono::year_month_day date(day);
    const chrono::hh_mm_ss clock(time - day);
    const FieldValues days =
        matching_days(date.year() / date.month(), chrono::weekday(day).c_encoding());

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
