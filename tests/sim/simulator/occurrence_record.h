// One server's occurrence record, as in src/store/lua/lib/occurrence.lua.
#pragma once

#include <cstdint>
#include <list>
#include <string>

#include "core/occurrence.h"

namespace redlock::sim {

/// As store::Notice, for an incident that has a subject.
struct Notice {
  std::string reporter;
  std::string cause;
  std::string subject;
  /// The run that has held the lock, if any.
  std::string holder = {};
};

/// Includes the archives, whose limit of more than 10,000 IDs is not modelled.
struct OccurrenceRecord {
  struct Entry {
    std::string id;
    core::Starts starts;
  };

  /// Empty for an unknown ID.
  core::Starts starts_of(const std::string& id) const;
  /// Whether `id` has a success, or `max_starts` (0: no limit) starts of runs other than `run`.
  bool is_finished(const std::string& id, const std::string& run, std::uint32_t max_starts) const;
  /// Merges `start` and evicts the oldest starts beyond the size limits.
  void add(const std::string& id, const core::Start& start);
  /// As add_notice.lua, for an observer of the occurrence `id`. Returns the reporter, or "-" for
  /// nobody. The quiet period outlasts any simulation.
  std::string add_notice(Notice notice, const std::string& id);

  std::list<Notice> notices;  ///< the latest first
  std::list<Entry> entries;   ///< last updated first
};

}  // namespace redlock::sim
