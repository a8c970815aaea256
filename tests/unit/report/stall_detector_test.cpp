// A timeout is blamed on this host only right after a timer has fired much too late.
#include "report/stall_detector.h"

#include <doctest/doctest.h>

namespace redlock::report {
namespace {

TEST_CASE("only a timer that fires much too late is a stall, and only for a moment") {
  const auto at = [](int ms) { return TimePoint() + Duration::milliseconds(ms); };
  StallDetector detector;
  detector.on_timer(at(5'000));
  CHECK_FALSE(detector.has_just_stalled(at(5'000)));

  detector.expect_timer(at(6'000));
  detector.on_timer(at(6'100));
  CHECK_FALSE(detector.has_just_stalled(at(6'100)));

  detector.expect_timer(at(7'000));
  detector.on_timer(at(9'000));
  CHECK(detector.has_just_stalled(at(9'100)));
  CHECK_FALSE(detector.has_just_stalled(at(10'000)));
}

}  // namespace
}  // namespace redlock::report
