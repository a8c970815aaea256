// The kill margin that a CPU quota requires, because a busy COMMAND can then delay the guard.
#pragma once

#include <cmath>

#include "base/time.h"

namespace redlock::run {

/// `cpus` is the quota, which must be positive. Returns zero if it is large enough for any margin.
inline Duration kill_margin_for_quota(double cpus) {
  constexpr double kLowQuota = 0.2;
  constexpr double kKillWorkMs = 400;
  return cpus > kLowQuota ? Duration() : Duration::milliseconds(std::llround(kKillWorkMs / cpus));
}

}  // namespace redlock::run
