// What a server remembers of the runs of a lock. The text itself is written by the scripts; see
// kNote in redis/scripts.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "core/node_io.h"
#include "redis/commands.h"
#include "redis/lock_text.h"
#include "redis/reply.h"

namespace redlock::redis {

/// For how long after its last note a history is kept; kNote has the same.
inline constexpr Duration kHistoryLife = Duration::milliseconds(7'776'000'000);

/// One run, as one server remembers it.
struct PastRun {
  /// The first digits of its run-id.
  std::string id;
  /// The slot that it had, from 1; 0 for a lock without slots.
  std::uint32_t slot = 0;
  /// Host, pid, and when it began by the clock of that host.
  Holder who;
  /// Since it ended or, if no end is known, since it began.
  Duration ago;
  /// nullopt: no end is known.
  std::optional<Duration> took;
  /// A word of core::outcome_of(), or `running` if no end is known. Later versions may have others.
  std::string outcome;
  /// failure: the exit status; killed: the signal; not_started: the errno.
  std::optional<int> value;
  /// The lock had been lost, and COMMAND went on.
  bool lost_lock = false;
};

struct History {
  /// The largest fencing token that was given out to a run that is remembered; 0: none is known.
  std::uint64_t fence = 0;
  /// Since a run has succeeded. That run may be too old to be among `runs`.
  std::optional<Duration> success_ago;
  std::vector<PastRun> runs;

  /// Adds what the same server stores under the other HistoryKey.
  void merge(const History& other);
};

/// How a run ended, as kNote takes it.
std::string note_of(const core::RunEnd& end);

/// The command that asks for the history of the lock `key`, without a slot.
Command recall(const LockKey& key, HistoryKey which);
/// An empty history if there is none; nullopt when `reply` is an error, or of a form that no Redis
/// server gives. Lines that are no runs are left out.
std::optional<History> parse_history(const Reply& reply);

}  // namespace redlock::redis
