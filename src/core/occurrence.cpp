#include "core/occurrence.h"

#include <algorithm>

namespace redlock::core {

void merge(Starts& starts, const Starts& others) {
  for (const Start& other : others) {
    const auto known = std::ranges::find(starts, other.run, &Start::run);
    if (known == starts.end()) {
      starts.push_back(other);
    } else if (known->attempt < other.attempt ||
               (known->attempt == other.attempt && known->state == Start::State::running)) {
      *known = other;
    }
  }
}

const Start* find_success(const Starts& starts) {
  const auto success = std::ranges::find(starts, Start::State::succeeded, &Start::state);
  return success == starts.end() ? nullptr : &*success;
}

}  // namespace redlock::core
