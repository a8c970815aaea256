// Selects between the full size of the tests, which RR_WHOLE sets, and the quick default.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <iterator>
#include <random>
#include <vector>

#include "support/runner/seed.h"
#include "support/runner/skip.h"

namespace redlock::test {

inline bool is_full_size() {
  return std::getenv("RR_WHOLE") != nullptr;
}

template <class T>
T full_or_quick(T full, T quick) {
  return is_full_size() ? full : quick;
}

/// All of `items` at full size. Otherwise `count` of them in the same order, which depend only on
/// test_seed().
template <class T>
std::vector<T> all_or_sample(const std::vector<T>& items, std::size_t count) {
  if (is_full_size()) return items;

  std::vector<T> sample;
  std::sample(items.begin(), items.end(), std::back_inserter(sample), count,
              std::mt19937_64(test_seed()));
  return sample;
}

/// `SKIP_UNLESS(full_size())` omits a case from the quick run. Use it only for a long search or a
/// long wait, and only if a quick case covers the same subject.
inline Requirement full_size() {
  return {is_full_size(), "the full size (RR_WHOLE=1)", /*may_always_skip=*/true};
}

}  // namespace redlock::test
