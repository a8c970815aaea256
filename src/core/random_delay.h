// Randomized delays between the attempts to acquire the lock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>

#include "base/assert.h"
#include "base/time.h"

namespace redlock::core {

/// Returns 64 uniformly distributed bits per call: from getrandom(2) in the program, and from a
/// seed in tests.
using Random = std::function<std::uint64_t()>;

/// A nearly uniform duration in [min, max].
inline Duration random_between(const Random& random, Duration min, Duration max) {
  RR_ASSERT(min <= max);
  const auto width = static_cast<std::uint64_t>((max - min).ns()) + 1;
  return min + Duration::nanoseconds(static_cast<std::int64_t>(random() % width));
}

/// Poll intervals: randomized to desynchronize contenders, growing to limit server load,
/// and capped so that a free lock is noticed soon. The cap scales with the TTL: short leases tend
/// to change holder often, and back-to-back jobs leave the lock free only briefly.
class GrowingDelay {
 public:
  explicit GrowingDelay(Duration ttl)
      : cap_(std::clamp(ttl / 10, Duration::milliseconds(200), Duration::seconds(2))) {}

  /// Starts at 100 ms and grows by 1.5x up to TTL/10 (200 ms to 2 s), with +-50 % jitter.
  Duration next(const Random& random) {
    const Duration base = base_;
    base_ = std::min(base_ + base_ / 2, cap_);
    return random_between(random, base / 2, base + base / 2);
  }

 private:
  const Duration cap_;
  Duration base_ = Duration::milliseconds(100);
};

}  // namespace redlock::core
