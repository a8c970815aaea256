// Shorthand for durations in milliseconds.
#pragma once

#include <cstdint>

#include "base/time.h"

namespace redlock::test {

inline Duration ms(std::int64_t n) {
  return Duration::milliseconds(n);
}

}  // namespace redlock::test
