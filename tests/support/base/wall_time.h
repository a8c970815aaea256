// Makes a failed assertion show a WallTime. Include this instead of base/wall_time.h.
#pragma once

#include <doctest/doctest.h>

#include <array>
#include <ctime>
#include <optional>
#include <string>

#include "base/wall_time.h"

namespace doctest {

/// `1798331868 (2026-12-27T00:37:48Z)`, or only the number if it is beyond the calendar.
template <>
struct StringMaker<redlock::WallTime> {
  static String convert(redlock::WallTime time) {
    const std::time_t seconds = redlock::to_unix(time);
    std::tm parts{};
    std::array<char, 48> date{};
    if (::gmtime_r(&seconds, &parts) != nullptr)
      std::strftime(date.data(), date.size(), " (%FT%TZ)", &parts);
    return (std::to_string(seconds) + date.data()).c_str();
  }
};

template <>
struct StringMaker<std::optional<redlock::WallTime>> {
  static String convert(const std::optional<redlock::WallTime>& time) {
    return time ? StringMaker<redlock::WallTime>::convert(*time) : "nullopt";
  }
};

}  // namespace doctest
