// Conversions for the schedule tests. They use the C library, unlike the code under test.
#pragma once

#include <doctest/doctest.h>

#include <array>
#include <cstdint>
#include <ctime>
#include <string>

namespace redlock::test {

/// Converts `2026-12-25T02:30` to Unix seconds.
inline std::int64_t parse_utc(const std::string& text) {
  std::tm parts{};
  REQUIRE(::strptime(text.c_str(), "%Y-%m-%dT%H:%M", &parts) != nullptr);
  return ::timegm(&parts);
}

inline std::tm utc_parts(std::time_t time) {
  std::tm parts{};
  ::gmtime_r(&time, &parts);
  return parts;
}

/// The inverse of parse_utc().
inline std::string format_utc(std::int64_t time) {
  const std::tm parts = utc_parts(time);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M", &parts)};
}

}  // namespace redlock::test
