// Controls the local time that --schedule sees, without changing any clock.
#pragma once

#include <fmt/format.h>

#include <cstdlib>
#include <ctime>
#include <string>

namespace redlock::test {

/// POSIX TZ strings in which the local time at construction is 30 minutes past `hour`, on two
/// consecutive days. They keep a test from crossing a scheduled time by accident.
class NightlyZones {
 public:
  explicit NightlyZones(std::time_t hour = 2)
      : seconds_west_((std::time(nullptr) - (hour * 60 + 30) * 60) % kDay) {}

  std::string first_night() const { return zone(seconds_west_); }
  /// Two hours later.
  std::string first_morning() const { return zone(seconds_west_ - 2L * 3600); }
  std::string second_night() const { return zone(seconds_west_ - kDay); }

 private:
  static constexpr std::time_t kDay = 24L * 3600;

  static std::string zone(std::time_t seconds_west) {
    const std::time_t seconds = std::abs(seconds_west);
    return fmt::format("TEST{}{}:{:02}:{:02}", seconds_west < 0 ? '-' : '+', seconds / 3600,
                       seconds / 60 % 60, seconds % 60);
  }

  std::time_t seconds_west_;
};

}  // namespace redlock::test
