// Parses the five fields of crontab(5).
#pragma once

#include <string_view>

#include "base/result.h"
#include "schedule/expression.h"

namespace redlock::schedule {

/// Parses five fields, or a nickname such as `@daily`. Fails if the text is malformed or matches no
/// date. The error message is printable and does not name the option.
///
/// The day fields combine as in cron(8), unless the text has a form that cron(8) rejects and
/// Kubernetes accepts, such as `?` or `N/STEP`. Then they combine as in Kubernetes.
Result<Expression> parse_cron(std::string_view text);

}  // namespace redlock::schedule
