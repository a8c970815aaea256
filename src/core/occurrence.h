// An occurrence is one unit of work under a lock, such as a scheduled time or a version. Each
// server records its starts, at most one per run. Records are merged by union, so the order in
// which they are written or read does not matter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/wall_time.h"
#include "core/origin.h"
#include "core/start_details.h"

namespace redlock::core {

/// Numbers one run's attempts to acquire the lock, from 1. The token consists of the run ID and
/// this number, so a late release for one attempt cannot delete the key of a later one. The option
/// --attempts is unrelated: it limits the starts of an occurrence.
using Attempt = Strong<struct AttemptTag, std::uint32_t>;

/// The largest limit on starts. Must equal MAX_STARTS in store/lua/lib/occurrence.lua.
inline constexpr std::uint32_t kMaxStarts = 100;

/// One run's start of an occurrence.
struct Start {
  enum class State {
    running,    ///< no end is recorded: COMMAND is running, or its host has died
    cancelled,  ///< does not count: COMMAND was not executed after all, or --forget was used
    failed,
    succeeded,
  };

  std::string run = {};  ///< as KeyHolder::id
  Attempt attempt = {};
  State state = State::running;
  /// For a failed start: the result_name() of its verdict, and Verdict::value.
  std::string result = {};
  int value = 0;
  /// The stored text of the members below, which is only passed back to the store. All three are
  /// empty in a request for this run's own start.
  std::string token = {};
  /// Without a user or note; nullopt if the stored one is malformed.
  std::optional<Origin> origin = {};
  StartDetails details = {};

  bool counts() const { return state != State::cancelled; }
  /// When it began, by the clock of its host; kEpoch, which sorts first, if that is unknown.
  WallTime began() const { return origin ? origin->since : kEpoch; }
};

/// The starts of one occurrence. A server lists the last updated first.
using Starts = std::vector<Start>;

/// One occurrence in the record of a server.
struct StoredOccurrence {
  /// Not sanitized; never empty.
  std::string id;
  Starts starts;
};

/// Adds `others` to `starts`. Of two entries of one run, that of the later attempt is kept, and
/// within an attempt the one that has ended.
void merge(Starts& starts, const Starts& others);

/// Returns a pointer to the start in `starts` that has succeeded, or nullptr.
const Start* find_success(const Starts& starts);

/// Whether an occurrence has used up --attempts; a `max_starts` of 0 means no limit. `starts` are
/// those that count, merged from a quorum, and none has succeeded. A start without an end may still
/// succeed while its run is among the `holder_ids`. As a shortcut, a server also refuses the
/// lock if its own record has that many starts (store/lua/acquire_once.lua), but only this rule is
/// final.
bool is_exhausted(const Starts& starts, std::uint32_t max_starts,
                  const std::vector<std::string>& holder_ids);

}  // namespace redlock::core
