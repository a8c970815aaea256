// The run history that a server stores for a lock; see "History" in store/README.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "core/lock_value.h"
#include "core/occurrence.h"
#include "core/origin.h"
#include "redis/reply.h"
#include "store/keys.h"

namespace redlock::store {

/// How long a history is kept after its last update. Must equal HISTORY_TTL_MS in the script.
inline constexpr Duration kHistoryTtl = Duration::milliseconds(7'776'000'000);

/// The HistoryEntry::id of `run`, which is a run ID or such an ID already.
std::string history_id(std::string_view run);

/// The most entries that a history keeps. Must equal MAX_ENTRIES in the script.
inline constexpr std::size_t kMaxHistoryEntries = 20;

/// The state of a run that has acquired the lock. The first seven are a core::result_name().
enum class RunState {
  success,
  failure,
  killed,
  not_started,
  max_run,
  lost,
  survivors,
  running,     ///< no end is recorded
  broken,      ///< no end is recorded, and --break has taken the lock
  unknown,     ///< no end is recorded, and the run no longer holds the lock
  unrecorded,  ///< never stored: a reader has found a run that has no entry
  other,       ///< a name that a later version has added
};

struct HistoryEntry {
  /// The history_id() of the run.
  std::string id = {};
  /// The run's slot, counted from 1; 0 for a lock without slots.
  std::uint32_t slot = 0;
  core::Origin origin = {};
  /// Time since the run ended or, if no end is recorded, since it started.
  Duration age = {};
  /// How long the run took; nullopt if no end is recorded.
  std::optional<Duration> took = {};
  RunState state = RunState::running;
  /// For RunState::other, the stored name, made printable.
  std::string other_name = {};
  /// The exit status for `failure`, the signal for `killed`, and the errno for `not_started`.
  std::optional<int> value = {};
  /// COMMAND continued after the lock was lost.
  bool lost_lock = false;
  /// For a success, the signal that was forwarded to COMMAND before it exited, or 0.
  int forwarded_signal = 0;
  /// Set if --break is known to have removed the lock: who did it, as a printable USER@HOST, or
  /// empty if that is not stored.
  std::optional<std::string> broken_by = {};

  /// Time since the run started.
  Duration start_age() const { return age + took.value_or(Duration()); }
  /// The name of `state`, as it is stored and as JSON shows it.
  std::string state_name() const;
};

struct History {
  /// The largest recorded fencing token; 0 if there is none.
  std::uint64_t fence = 0;
  /// Time since the last successful run, which may no longer be in `runs`.
  std::optional<Duration> success_age = {};
  std::vector<HistoryEntry> runs = {};
  /// The last failure that was trimmed from `runs`, if the history has kept it.
  std::optional<HistoryEntry> trimmed_failure = {};
  /// Whether old entries may have been trimmed. It is true from 3/4 of the capacity, because a
  /// failed attempt displaces an entry and then removes its own, which leaves a gap.
  bool is_full = false;

  /// Adds the entries of `other`, the history that the same server has under the other HistoryKey.
  void merge(const History& other);
};

/// Converts a start in the occurrence record to a history entry. `age` is not set, and `state` is
/// `running` if no end is recorded.
HistoryEntry entry_of(const core::Start& start);

/// The commands, one for each history key, that mark the run of `running` as `broken`, unless it
/// has recorded its end. `by` is USER@HOST, and need not be sanitized.
std::vector<redis::Command> record_break_commands(const LockKey& key,
                                                  const core::LockValue& running,
                                                  const std::string& by);
/// Likewise, marks the run with the ID `run` as `unknown`, so that it is reported only once.
std::vector<redis::Command> record_unknown_commands(const LockKey& key, const std::string& run);

/// The command that reads the history of the lock `key`, which has no slot suffix.
redis::Command history_command(const LockKey& key, HistoryKey which);
/// Parses the reply to history_command(): an empty history if none is stored, and nullopt for an
/// error, an unexpected reply or a malformed line, which may have been a run. If the key's TTL was
/// removed or extended, the ages depend on the clocks of this host and of the latest run's.
std::optional<History> parse_history(const redis::Reply& reply);

}  // namespace redlock::store
