// Points on the wall clock, which hosts store and compare. It can be wrong or be stepped, so
// deadlines use TimePoint instead. Nothing here reads a clock; see os/clock.h.
//
// Unlike that of Duration, the arithmetic of these types does not saturate. Limit a stored value
// before adding to it, and never mix one with a WallTimeMs, which multiplies it by 1000.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "base/time.h"

namespace redlock {

/// A time in whole seconds, the resolution of schedules and of stored times.
using WallTime = std::chrono::sys_seconds;
/// The difference of two WallTime values.
using Seconds = std::chrono::seconds;
/// A time in milliseconds, the resolution of fencing tokens and of the end of a pause.
using WallTimeMs = std::chrono::sys_time<std::chrono::milliseconds>;

/// The default WallTime. It precedes every real event, so as a lower bound it excludes nothing.
inline constexpr WallTime kEpoch{};
/// No time is later, so as an upper bound it excludes nothing. Adding to it overflows.
inline constexpr WallTime kEndOfTime = WallTime::max();

/// Convert from and to Unix time, for values that are parsed, stored or printed.
constexpr WallTime from_unix(std::int64_t seconds) {
  return WallTime(Seconds(seconds));
}
constexpr std::int64_t to_unix(WallTime time) {
  return time.time_since_epoch().count();
}
constexpr WallTimeMs from_unix_ms(std::int64_t ms) {
  return WallTimeMs(std::chrono::milliseconds(ms));
}
constexpr std::int64_t to_unix_ms(WallTimeMs time) {
  return time.time_since_epoch().count();
}

/// These round towards zero. Duration::infinite() becomes 292 years.
constexpr WallTime whole_seconds(WallTimeMs time) {
  return std::chrono::time_point_cast<Seconds>(time);
}
constexpr Seconds whole_seconds(Duration span) {
  return std::chrono::duration_cast<Seconds>(std::chrono::nanoseconds(span.ns()));
}
constexpr std::chrono::milliseconds whole_ms(Duration span) {
  return std::chrono::milliseconds(span.ms());
}

/// These saturate at 292 years.
constexpr Duration to_duration(Seconds span) {
  return Duration::seconds(span.count());
}
constexpr Duration to_duration(std::chrono::milliseconds span) {
  return Duration::milliseconds(span.count());
}

/// Formats `time` as `2026-12-17 03:30:01`, in the local time zone.
std::string local_time(WallTime time);
/// Formats `time` as `2026-12-17T02:30:01Z`; empty if it is out of range.
std::string utc_time(WallTime time);

}  // namespace redlock
