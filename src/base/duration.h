// Parsing and formatting of durations.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"

namespace redlock {

/// Parses `10` (seconds), `0.5`, `500ms`, `1h30m` or `inf`, and the spellings of systemd.time(7),
/// such as `1w`, `1 hour 30min` and `infinity`. Rounds up to whole nanoseconds, so that a positive
/// value never becomes zero. Returns nullopt for invalid input and on overflow (about 292 years).
std::optional<Duration> parse_duration(std::string_view text);

/// `250ms`, `21.3s`, `12m03s`, `3h05m` or `2d04h`, truncated; `ever` if infinite ("for ever").
std::string format_duration(Duration duration);

}  // namespace redlock
