// The texts that a lock leaves on a server: the names of its keys, and the token stored under the
// main one. Another program may have written what a server returns, so it is never trusted.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/strong.h"
#include "base/time.h"
#include "core/node_io.h"

namespace redlock::redis {

/// The key of a lock: `prefix` + `name`, exact bytes. Fails (a usage error) when the key would look
/// like an auxiliary key of another lock: its fencing counter or waiting line.
Result<LockKey> make_lock_key(std::string_view prefix, const LockName& name);

/// Whether the auxiliary keys of `key` have the hash slot of `key` in a Redis Cluster. Those of a
/// key with a '}' and no hash tag cannot.
bool fits_cluster(const LockKey& key);

/// The key of the same lock in a Redis Cluster. A name that ends in # and a number means one slot
/// of another lock, which must have the same hash slot as the other ones.
LockKey key_in_cluster(const LockKey& key);
/// The name of the lock that has `key`; nullopt if the key does not begin with `prefix`, or is an
/// auxiliary one.
std::optional<std::string> name_of(std::string_view key, std::string_view prefix);

/// The key of one of several slots, counted from 1: KEY#1 and so on. `together`: all with one hash
/// slot of a Redis Cluster, as {KEY}#1.
LockKey slot_key(const LockKey& key, std::uint32_t slot, bool together);
/// The lock and the number that slot_key() made `key` of; nullopt if it does not look like that.
std::optional<std::pair<LockKey, std::uint32_t>> split_slot(const LockKey& key);
/// The keys of the `count` slots of the lock `key`, each a lock of its own; just `key` for one
/// slot.
std::vector<LockKey> slot_keys(const LockKey& key, std::uint32_t count, bool together);

/// The key of the fencing counter that belongs to `key`; with the same hash slot if `key` allows
/// that.
std::string fence_key(const LockKey& key);
/// The same for the waiting line.
std::string waiters_key(const LockKey& key);
/// Where the history of a lock is stored. A run uses the first that the server accepts; readers
/// merge both keys.
enum class HistoryKey {
  standard,  ///< {KEY}:history{}:fence, shared with all versions that keep a history
  tagged,    ///< {KEY}:history{KEY}:fence, for servers that hash the last braces (Redis Enterprise)
  none,      ///< no history is kept
};
/// The key of the history of `key`, which is without a slot. `which` must not be `none`.
std::string history_key(const LockKey& key, HistoryKey which = HistoryKey::standard);
/// The key of the lock to which `key` belongs as its fencing counter or its history; nullopt if it
/// is neither.
std::optional<LockKey> lock_beside(std::string_view key);
/// What the wake channels of `key` begin with; the run-id of the run that listens follows.
std::string wake_channel(const LockKey& key);

/// The pattern, for SCAN and ACL, that matches exactly this text.
std::string pattern_of(std::string_view text);

/// Who took a lock and when, as its token says.
struct Holder {
  /// Made printable: without control characters or broken UTF-8.
  std::string host;
  std::int64_t pid = 0;
  /// Seconds since the epoch, by that host's clock.
  std::int64_t since = 0;
  /// COMMAND has ended, but the lock stays taken for its remaining time.
  bool over = false;
};

/// The token `RUNID.ATTEMPT@HOST:PID:SINCE`. `holder.host` goes in as it is.
Token make_token(std::string_view run_id, core::Attempt attempt, const Holder& holder);

/// Reads HOST:PID:SINCE, the end of a token; nullopt for anything else.
std::optional<Holder> parse_place(std::string_view text);
/// Reads a token written by make_token(); nullopt for anything else.
std::optional<Holder> parse_holder(std::string_view token);

/// Whether nobody holds the lock, but a release keeps it for a moment for the run that it called.
bool is_kept_for_next(std::string_view token);

/// What the requests of one run to all servers have in common.
struct LockIdentity {
  /// The lock's own key, without a slot: the waiting line belongs to it.
  LockKey key;
  /// The slot_keys() of `key`.
  std::vector<LockKey> slots;
  /// 128 random bits as 32 lower-case hex digits.
  std::string run_id;
  Duration ttl;
  /// The token of one attempt: for the same attempt always the same text, made by make_token()
  /// with this run_id.
  std::function<Token(core::Attempt)> token;
  /// Milliseconds since the epoch when the attempt was begun, the same for all servers. No new
  /// fencing token is smaller, so tokens grow even after a server has lost its data.
  std::function<std::int64_t(core::Attempt)> wall_ms;
  /// A server that has been up for less does not grant a new lock; zero: all do.
  Duration min_uptime;
  /// How many replicas must have the lock, too, before it counts.
  std::int64_t wait_replicas = 0;
  /// How long replicas, and Sentinels, get to confirm a lock.
  Duration wait_limit;
  /// wait_limit was set explicitly, so replicas that exceed it are not a transient failure.
  bool strict_wait_limit = false;
  /// Set if this run joins the lease of another run, which it renews but neither acquires nor
  /// releases: the fencing token of that lease. `token` is then that run's for every attempt.
  std::optional<FencingToken> outer_fence;
  /// Whether to ask each server once if it may evict the lock.
  bool asks_for_memory = false;
  /// Whether servers must say which they are, because one of several could be listed twice.
  bool several = false;

  const LockKey& key_of(core::Attempt attempt) const {
    return slots[core::slot_of(attempt, static_cast<std::uint32_t>(slots.size()))];
  }
};

}  // namespace redlock::redis
