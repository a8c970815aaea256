#include <doctest/doctest.h>

#include <cstdint>
#include <initializer_list>
#include <limits>

#include "base/time.h"

namespace redlock {
namespace {

constexpr std::int64_t kMaxNs = std::numeric_limits<std::int64_t>::max();
constexpr std::int64_t kMinNs = std::numeric_limits<std::int64_t>::min();

Duration ns(std::int64_t n) {
  return Duration::nanoseconds(n);
}

TEST_CASE("units convert to nanoseconds") {
  CHECK(Duration().ns() == 0);
  CHECK(Duration::nanoseconds(-7).ns() == -7);
  CHECK(Duration::microseconds(3).ns() == 3'000);
  CHECK(Duration::milliseconds(3).ns() == 3'000'000);
  CHECK(Duration::seconds(-3).ns() == -3'000'000'000);
}

TEST_CASE("whole milliseconds are rounded towards zero") {
  CHECK(ns(1'999'999).ms() == 1);
  CHECK(ns(999'999).ms() == 0);
  CHECK(ns(-1'999'999).ms() == -1);
  CHECK(Duration::seconds(2).ms() == 2000);
}

TEST_CASE("addition saturates") {
  CHECK((ns(kMaxNs) + ns(1)).ns() == kMaxNs);
  CHECK((ns(kMaxNs) + ns(kMaxNs)).ns() == kMaxNs);
  CHECK((ns(kMinNs) + ns(-1)).ns() == kMinNs);
  CHECK((ns(kMaxNs) + ns(-1)).ns() == kMaxNs - 1);
  CHECK((ns(kMaxNs) + ns(kMinNs)).ns() == -1);
  CHECK((ns(2) + ns(3)).ns() == 5);
}

TEST_CASE("subtraction saturates") {
  CHECK((ns(kMinNs) - ns(1)).ns() == kMinNs);
  CHECK((ns(kMaxNs) - ns(-1)).ns() == kMaxNs);
  CHECK((ns(0) - ns(kMinNs)).ns() == kMaxNs);
  CHECK((ns(-2) - ns(kMaxNs)).ns() == kMinNs);
  CHECK((ns(-1) - ns(kMinNs)).ns() == kMaxNs);
  CHECK((ns(2) - ns(3)).ns() == -1);
}

TEST_CASE("multiplication saturates with the correct sign") {
  CHECK((ns(kMaxNs) * 2).ns() == kMaxNs);
  CHECK((ns(kMaxNs) * -2).ns() == kMinNs);
  CHECK((ns(kMinNs) * 2).ns() == kMinNs);
  CHECK((ns(kMinNs) * -1).ns() == kMaxNs);
  CHECK((ns(kMaxNs) * 0).ns() == 0);
  CHECK((ns(-6) * 7).ns() == -42);
  CHECK(Duration::seconds(kMaxNs).is_infinite());
  CHECK(Duration::seconds(kMinNs).ns() == kMinNs);
}

TEST_CASE("division truncates to whole nanoseconds") {
  CHECK((Duration::seconds(30) / 3) == Duration::seconds(10));
  CHECK((ns(7) / 2).ns() == 3);
}

TEST_CASE("infinite() is the maximum duration and does not overflow") {
  CHECK(Duration::infinite().is_infinite());
  CHECK(!Duration::seconds(1'000'000'000).is_infinite());
  CHECK(Duration::infinite() > Duration::seconds(9'000'000'000));
  CHECK((Duration::infinite() + Duration::seconds(1)).is_infinite());
  CHECK((Duration::infinite() * 3).is_infinite());
}

TEST_CASE("durations and time points are ordered by value") {
  CHECK(ns(-1) < ns(0));
  CHECK(ns(5) == ns(5));
  CHECK(TimePoint::from_ns(1) < TimePoint::from_ns(2));
  CHECK(TimePoint::past() < TimePoint::from_ns(kMinNs + 1));
  CHECK(TimePoint::from_ns(kMaxNs - 1) < TimePoint::never());
  CHECK(TimePoint() == TimePoint::from_ns(0));
}

TEST_CASE("arithmetic leaves never() and past() unchanged") {
  for (const std::int64_t shift : {kMinNs, std::int64_t{-1}, std::int64_t{0}, kMaxNs}) {
    CAPTURE(shift);
    CHECK((TimePoint::never() + ns(shift)).is_never());
    CHECK((TimePoint::never() - ns(shift)).is_never());
    CHECK((TimePoint::past() + ns(shift)) == TimePoint::past());
    CHECK((TimePoint::past() - ns(shift)) == TimePoint::past());
  }
}

TEST_CASE("durations can be added to and subtracted from time points") {
  const TimePoint start = TimePoint::from_ns(1'000);
  CHECK((start + ns(500)).ns() == 1'500);
  CHECK((start - ns(500)).ns() == 500);
  CHECK((start + ns(500)) - start == ns(500));
  CHECK(start - (start + ns(500)) == ns(-500));
  CHECK((start + ns(500) - ns(500)) == start);
}

TEST_CASE("time point arithmetic saturates at never() and past()") {
  CHECK((TimePoint::from_ns(kMaxNs - 5) + ns(6)).is_never());
  CHECK((TimePoint::from_ns(10) + Duration::infinite()).is_never());
  CHECK((TimePoint::from_ns(kMinNs + 5) - ns(6)) == TimePoint::past());
}

TEST_CASE("differences involving never() or past() saturate") {
  CHECK((TimePoint::never() - TimePoint::from_ns(-1)).is_infinite());
  CHECK((TimePoint::from_ns(0) - TimePoint::past()).is_infinite());
  CHECK((TimePoint::past() - TimePoint::from_ns(1)).ns() == kMinNs);
}

}  // namespace
}  // namespace redlock
