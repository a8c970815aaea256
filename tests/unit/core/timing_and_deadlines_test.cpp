#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <vector>

#include "core/deadlines.h"
#include "core/random_delay.h"
#include "core/timing_limits.h"
#include "support/base/ms.h"
#include "support/runner/seed.h"

namespace redlock::core {
namespace {

using test::ms;

TEST_CASE("the default timing is valid for every TTL of at least 500 ms") {
  for (std::int64_t ttl = 500; ttl < 200'000; ttl += 7) {
    CAPTURE(ttl);
    CHECK(check(Timing::for_ttl(ms(ttl))) == TimingError::none);
  }
  CHECK(check(Timing::for_ttl(kMaxTtl)) == TimingError::none);
}

TEST_CASE("the default timing for a TTL of 30 s matches the documentation") {
  const Timing timing = Timing::for_ttl(Duration::seconds(30));
  CHECK(timing.renew_interval == Duration::seconds(10));
  CHECK(timing.node_timeout == ms(1500));
  CHECK(timing.kill_after == Duration::seconds(5));
  CHECK(timing.kill_margin == ms(1500));
  CHECK(timing.drift() == ms(302));
  CHECK(timing.connect_limit() == Duration::seconds(5));
  const TimePoint sent = TimePoint::from_ns(77);
  const TimePoint end = lease_end(sent, timing);
  CHECK(end - sent == ms(29'698));
  CHECK(deadlines_for(end, timing).kill == end - ms(1500));
  CHECK(deadlines_for(end, timing).stop == end - ms(6500));
}

TEST_CASE("drift is 1 % of the TTL, rounded up, plus 2 ms") {
  CHECK(Timing::for_ttl(ms(500)).drift() == ms(7));
  CHECK(Timing::for_ttl(Duration::nanoseconds(101)).drift() == ms(2) + Duration::nanoseconds(2));
}

TEST_CASE("each timing constraint is enforced at its boundary") {
  Timing timing = Timing::for_ttl(Duration::seconds(6));
  timing.kill_after = Duration();
  SUBCASE("ttl") {
    CHECK(check(Timing::for_ttl(ms(499))) == TimingError::ttl_out_of_range);
    CHECK(check(Timing::for_ttl(kMaxTtl + ms(1))) == TimingError::ttl_out_of_range);
    CHECK(check(Timing::for_ttl(Duration::infinite())) == TimingError::ttl_out_of_range);
  }
  SUBCASE("node timeout") {
    timing.kill_margin = Duration();
    timing.node_timeout = timing.renew_interval;
    CHECK(check(timing) == TimingError::node_timeout_too_long);
    timing.node_timeout = timing.renew_interval - ms(50);
    CHECK(check(timing) == TimingError::none);
  }
  SUBCASE("the sum") {
    timing.kill_after = timing.ttl - required_ttl(timing);
    CHECK(check(timing) == TimingError::none);
    timing.kill_after = timing.kill_after + Duration::nanoseconds(1);
    CHECK(check(timing) == TimingError::does_not_fit);
  }
  SUBCASE("overflow does not hide a sum that exceeds the TTL") {
    timing.kill_after = Duration::infinite();
    CHECK(check(timing) == TimingError::does_not_fit);
    timing.kill_margin = Duration::infinite();
    CHECK(check(timing) == TimingError::does_not_fit);
  }
}

TEST_CASE("two quorums always share a server, and a quorum is no larger than needed") {
  for (std::size_t servers = 1; servers < 100; ++servers) {
    CHECK(2 * quorum_of(servers) > servers);
    CHECK(2 * (quorum_of(servers) - 1) <= servers);
  }
}

/// Reference implementation: the last instant at which a quorum still has the key.
TimePoint valid_until_by_counting(const std::vector<TimePoint>& ends) {
  TimePoint best = TimePoint::past();
  for (const TimePoint candidate : ends) {
    const auto still = std::count_if(ends.begin(), ends.end(),
                                     [candidate](TimePoint end) { return end >= candidate; });
    if (static_cast<std::size_t>(still) >= quorum_of(ends.size())) best = std::max(best, candidate);
  }
  return best;
}

TEST_CASE("valid_until matches the reference implementation on 50,000 random inputs") {
  std::mt19937_64 rng(test::test_seed());
  for (int round = 0; round < 50'000; ++round) {
    std::vector<TimePoint> ends(1 + rng() % 9);
    for (TimePoint& end : ends) {
      end = rng() % 3 == 0 ? TimePoint::past()
                           : TimePoint::from_ns(static_cast<std::int64_t>(rng() % 20));
    }
    REQUIRE(valid_until(ends) == valid_until_by_counting(ends));
  }
}

TEST_CASE("a lease held by less than a quorum is invalid") {
  const TimePoint end = TimePoint::from_ns(5);
  const TimePoint none = TimePoint::past();
  CHECK(valid_until({end, none, none}) == none);
  CHECK(valid_until({end, end, none}) == end);
  CHECK(valid_until({none}) == none);
  CHECK(valid_until({end, end}) == end);
  CHECK(valid_until({end, none}) == none);
}

TEST_CASE("backoff delays grow, are random, and stay within 50 % of their base") {
  std::mt19937_64 rng(1);
  const Random random = [&rng] { return rng(); };
  for (const auto& [ttl, cap] :
       {std::pair{ms(500), ms(200)}, std::pair{ms(5'000), ms(500)},
        std::pair{ms(30'000), ms(2'000)}, std::pair{ms(600'000), ms(2'000)}}) {
    GrowingDelay backoff(ttl);
    Duration base = ms(100);
    for (int i = 0; i < 50; ++i) {
      const Duration pause = backoff.next(random);
      CHECK(pause >= base / 2);
      CHECK(pause <= base + base / 2);
      base = std::min(base + base / 2, cap);
    }
  }
  CHECK(GrowingDelay(ms(500)).next(random) != GrowingDelay(ms(500)).next(random));
}

}  // namespace
}  // namespace redlock::core
