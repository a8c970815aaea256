// One server's occurrence record, as in src/redis/lua/lib/occurrence.lua.
#pragma once

#include <cstdint>
#include <list>
#include <string>

#include "base/time.h"
#include "core/occurrence.h"

namespace redlock::sim {

inline constexpr Duration kRecordTtl = Duration::seconds(400LL * 24 * 3600);

struct OccurrenceRecord {
  struct Entry {
    std::string id;
    core::Starts starts;
  };

  /// Empty for an unknown ID.
  core::Starts starts_of(const std::string& id) const;
  /// Whether `id` has a success, or `max_starts` (0: no limit) starts of runs other than `run`.
  bool is_finished(const std::string& id, const std::string& run, std::uint32_t max_starts) const;
  /// Merges `start` and evicts the oldest starts and IDs beyond the size limits.
  void add(const std::string& id, const core::Start& start);

  std::list<Entry> entries;  ///< last updated first
  TimePoint expires;         ///< on the server's clock
};

}  // namespace redlock::sim
