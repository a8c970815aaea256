// Selects between the full and the quick version of a long test.
#pragma once

#include <cstdlib>

namespace redlock::test {

/// Returns `full` if RR_WHOLE is set, as in .ci/run; otherwise `quick`, for a smoke test.
template <class T>
T full_or_quick(T full, T quick) {
  return std::getenv("RR_WHOLE") != nullptr ? full : quick;
}

}  // namespace redlock::test
