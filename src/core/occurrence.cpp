#include "core/occurrence.h"

#include <algorithm>

namespace redlock::core {

void merge(Starts& starts, const Starts& others) {
  for (const Start& other : others) {
    const auto known = std::ranges::find(starts, other.run, &Start::run);
    if (known == starts.end()) {
      starts.push_back(other);
      continue;
    }

    const bool is_later_attempt = known->attempt < other.attempt;
    const bool may_have_ended =
        known->attempt == other.attempt && known->state == Start::State::running;
    if (is_later_attempt || may_have_ended) *known = other;
  }
}

const Start* find_success(const Starts& starts) {
  const auto success = std::ranges::find(starts, Start::State::succeeded, &Start::state);
  return success == starts.end() ? nullptr : &*success;
}

bool is_exhausted(const Starts& starts, std::uint32_t max_starts,
                  const std::vector<std::string>& holder_ids) {
  if (max_starts == 0 || starts.size() < max_starts) return false;
  return std::ranges::none_of(starts, [&holder_ids](const Start& start) {
    return start.state == Start::State::running && std::ranges::contains(holder_ids, start.run);
  });
}

}  // namespace redlock::core
