#include <doctest/doctest.h>

#include "core/timing_limits.h"

namespace redlock::core {
namespace {

TEST_CASE("a longer TTL scales the defaults and keeps overridden members") {
  Timing timing = Timing::for_ttl(Duration::seconds(20));
  timing.kill_after = Duration::seconds(9);
  const Timing longer = timing.with_longer_ttl(Duration::seconds(40));
  CHECK(longer.kill_after == Duration::seconds(9));
  CHECK(longer.kill_margin == Duration::seconds(2));
}

TEST_CASE("a longer TTL keeps a renewal interval that fits a long node timeout") {
  Timing timing = Timing::for_ttl(Duration::seconds(90));
  timing.node_timeout = Duration::seconds(20);
  CHECK(check(timing.with_longer_ttl(Duration::seconds(180))) == TimingError::none);
}

}  // namespace
}  // namespace redlock::core
