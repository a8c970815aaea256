// Validates POSIX TZ strings.
#pragma once

#include <string_view>

namespace redlock::schedule {

/// True if all of `text` has the form `STD OFFSET[DST[OFFSET][,RULE,RULE]]`, such as
/// `CET-1CEST,M3.5.0,M10.5.0/3`. tzset(3) itself reports no errors.
bool is_posix_tz(std::string_view text);

}  // namespace redlock::schedule
