// When an occurrence has used up its --attempts. As a shortcut, a server also refuses the lock if
// its own record has that many starts (store/lua/acquire_once.lua), but only this rule is final.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "core/occurrence.h"

namespace redlock::core {

/// `starts` are those that count, merged from a quorum; none has succeeded. A `max_starts` of 0
/// means no limit. A start without an end may still succeed while its run is among the lock's
/// `holders`.
inline bool is_exhausted(const Starts& starts, std::uint32_t max_starts,
                         const std::vector<std::string>& holders) {
  if (max_starts == 0 || starts.size() < max_starts) return false;
  return std::ranges::none_of(starts, [&holders](const Start& start) {
    return start.state == Start::State::running && std::ranges::count(holders, start.run) > 0;
  });
}

}  // namespace redlock::core
