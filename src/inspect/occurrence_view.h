// The state of one occurrence, combined from the records of all servers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "core/occurrence.h"
#include "inspect/lock_view.h"
#include "store/occurrences.h"

namespace redlock::inspect {

struct OccurrenceView {
  enum class State {
    not_started,
    running,     ///< a start without an end holds the lock
    done,        ///< at least one server has a success
    failed,      ///< the latest start has failed
    unfinished,  ///< the latest start has no end and no longer holds the lock
    exhausted,   ///< failed or unfinished, and `max_starts` is reached
    unknown,     ///< no success was found, and no quorum could be read
  };

  /// Not sanitized. Empty only if the state is unknown.
  std::string id;
  State state = State::unknown;
  /// The starts that count: the successful or running one first, then the latest first.
  core::Starts starts = {};
  /// --attempts of this invocation, because the record stores no limit. 0: no limit.
  std::uint32_t max_starts = 0;
  /// Why the state is unknown; printable.
  std::string problem = {};
  /// False if nothing indicates that the lock is used with occurrences: none was requested, and the
  /// record is inaccessible.
  bool is_relevant = true;
};

/// Describes the `requested` occurrence, or else that of the holder, or else the most recent one;
/// nullopt if there is none. `records` corresponds to `lock.servers`, which has all deployments.
std::optional<OccurrenceView> occurrence_view(const config::OccurrenceConfig& requested,
                                              const LockView& lock,
                                              const std::vector<store::OccurrenceRecord>& records);

}  // namespace redlock::inspect
