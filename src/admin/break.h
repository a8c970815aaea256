// The types and functions that the files for --break share.
//
// --break does not delete the key of a run, because another run could then start beside it. It
// replaces the token, which stops the run at its next renewal, and frees the lock afterwards.
//
// Invariant: the replacement expires when the run's key would have. Until --break is repeated, the
// lock therefore excludes other runs as long as the lease does, and no longer, even if this process
// is killed or reaches only some servers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/log.h"
#include "base/time.h"
#include "base/wall_time.h"
#include "client/batch_client.h"
#include "config/config.h"
#include "core/lock_value.h"
#include "job/job.h"

namespace redlock::admin {

/// How long --break waits for a run to stop, and the least time from a --break until another one
/// frees the lock regardless. A run with the default TTL has stopped by then, even if it cannot
/// reach the servers.
inline constexpr Duration kStopTime = core::kDefaultTtl;

/// What --break has to wait for before it frees one lock.
struct BreakTarget {
  /// Finds the runs that have a key of `lock`, or had one until an earlier --break. `by` is the
  /// origin of this --break.
  BreakTarget(const job::Lock& lock, const core::Origin& by);

  /// Whether one of the `runs` may be running under `value`.
  bool covers(const core::LockValue& value) const;
  /// Whether `job`, which has been read since, shows for each of the `runs` that it has recorded an
  /// end without survivors, or that its lease has ended.
  bool has_stopped(const job::Job& job) const;

  /// See job::Lock::slot.
  std::uint32_t slot = 0;
  /// The run IDs. There is none for a cooldown or another program's key, and more than one only if
  /// the servers disagree.
  std::set<std::string> runs = {};
  /// If this repeats a --break that has taken the lock from all `runs`: when, by its clock.
  std::optional<WallTime> broken_at = {};
};
/// By BreakTarget::slot.
using BreakTargets = std::map<std::uint32_t, BreakTarget>;

/// The lock of `job` for `slot`, which must be one of `job.locks`.
const job::Lock& lock_of_slot(const job::Job& job, std::uint32_t slot);

/// Changes the keys of the `targets` on one server, unless their holder differs from that in `job`.
/// `job` must outlive the query.
class BreakUpdate : public client::Pipeline {
 public:
  /// With `by`, it replaces the tokens that the targets cover, and deletes their other keys.
  /// Without it, it deletes the covered keys. Each deletion notifies the next waiter.
  BreakUpdate(const job::Job& job, const BreakTargets& targets,
              const std::optional<core::Origin>& by, std::size_t index);

  /// The slot of each lock that has a different holder here, and was therefore not changed.
  std::set<std::uint32_t> changed;
  /// Why the break could not be recorded in the history; empty if there was no error.
  std::string history_error;

 private:
  void replace_token(const job::Lock& lock, const core::LockValue& value, const core::Origin& by);
  void remove(const job::Job& job, const job::Lock& lock, const core::LockValue& value);
  void on_reply(const redis::Reply& reply, const job::Lock& lock, const core::LockValue& value);
  void record_break(const LockKey& key, const core::LockValue& value);
};

/// Frees each of the `targets`, whose tokens have been replaced, once its runs have stopped or a
/// repetition is due. Waits for kStopTime at most, and leaves the locks that are not free in
/// `targets`. Logs the reason, and returns the exit status.
int free_when_stopped(const config::Config& config, client::BatchClient& client,
                      BreakTargets& targets, Log& log);

}  // namespace redlock::admin
