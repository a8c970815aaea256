#include "schedule/day_fields.h"

#include "base/wall_time.h"
#include "schedule/canonical_text.h"
#include "schedule/occurrence.h"

namespace redlock::schedule {
namespace {

/// The time that a scheduler may take to start a job, such as a Pod.
constexpr Seconds kMaxStartDelay{120};

}  // namespace

std::optional<Expression> with_either_day(const Expression& expression) {
  // Schedulers cannot disagree about a calendar expression, because only systemd reads it.
  if (expression.dst_rule != DstRule::cron || !expression.requires_both_day_fields())
    return std::nullopt;

  Fields fields = expression.fields();
  for (const FieldIndex i : {kDayField, kWeekdayField}) {
    // If one day field is a plain `*`, all schedulers agree, because they use only the other.
    if (fields[i].is_wildcard && fields[i].values == kFieldSyntax[i].all_values())
      return std::nullopt;
    fields[i].is_wildcard = false;
  }
  return Expression::from_fields(fields);
}

std::optional<EitherDayTime> find_either_day_time(const Expression& expression,
                                                  const UtcOffset& utc_offset, WallTime now) {
  const std::optional<Expression> either = with_either_day(expression);
  if (!either) return std::nullopt;

  const Occurrence theirs = current_occurrence(*either, utc_offset, now);
  const bool is_additional = theirs.due > current_occurrence(expression, utc_offset, now).due;
  if (!is_additional || now - theirs.due > kMaxStartDelay) return std::nullopt;
  return EitherDayTime{theirs.id, theirs.due, canonical_text(*either)};
}

}  // namespace redlock::schedule
