// The spelling in which an expression is stored and shown.
#pragma once

#include <cstddef>
#include <string>

#include "schedule/expression.h"

namespace redlock::schedule {

inline constexpr std::size_t kMaxCanonicalTextBytes = 300;

/// A text that parse_schedule() reads as an expression with the same fields; it omits the DstRule.
/// It has cron syntax, unless only a calendar expression can state the days. Printable ASCII of at
/// most kMaxCanonicalTextBytes. Expressions with the same times can have different texts, so use
/// compare_schedules() to compare them.
std::string canonical_text(const Expression& expression);

}  // namespace redlock::schedule
