#include <doctest/doctest.h>

#include "job/scan_keys.h"

namespace redlock::job {
namespace {

/// The count after 30 calls, of which every second one is delayed by `jitter_ms`.
std::int64_t settled_count(std::int64_t round_trip_us, std::int64_t ns_per_key,
                           std::int64_t jitter_ms = 0) {
  const Duration round_trip = Duration::microseconds(round_trip_us);
  ScanCount count;
  count.on_reply(round_trip);
  for (int i = 0; i < 30; ++i) {
    count.on_scan(round_trip + Duration::nanoseconds(ns_per_key) * count.get() +
                  Duration::milliseconds(i % 2 * jitter_ms));
  }
  return count.get();
}

TEST_CASE("SCAN blocks a distant server for 8 ms and a close one for 2 ms, regardless of jitter") {
  CHECK(settled_count(20'000, 1000) == 8000);
  CHECK(settled_count(20'000, 4000) == 2000);
  CHECK(settled_count(20'000, 1000, 50) == 8000);
  CHECK(settled_count(100, 1000) == 2000);
}

TEST_CASE("the count of SCAN is bounded") {
  CHECK(settled_count(20'000, 0) == 10'000);
  CHECK(settled_count(20'000, 1'000'000) == 1000);
}

}  // namespace
}  // namespace redlock::job
