// The formats of a lock's key names and of its token. Values read from a server are untrusted,
// because any client may have written them.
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
#include "core/requests.h"

namespace redlock::redis {

/// The key of a lock: `prefix` + `name`, byte for byte. Fails with a usage error if the key could
/// collide with an auxiliary key (such as the fencing counter) of another lock.
Result<LockKey> make_lock_key(std::string_view prefix, const LockName& name);

/// Whether the auxiliary keys of `key` share its Redis Cluster hash slot. False for a key that
/// contains '}' but no hash tag.
bool fits_cluster(const LockKey& key);

/// The key of the same lock in a Redis Cluster. NAME#N denotes a slot of the lock NAME, so it gets
/// the hash tag that all of those slots share.
LockKey key_in_cluster(const LockKey& key);
/// The lock name for `key`; nullopt if the key does not start with `prefix` or is auxiliary.
std::optional<std::string> name_of(std::string_view key, std::string_view prefix);

/// The key of a slot, counted from 1: KEY#1, or {KEY}#1 if `same_hash_slot` is set.
LockKey slot_key(const LockKey& key, std::uint32_t slot, bool same_hash_slot);
/// The inverse of slot_key(); nullopt if `key` has no slot suffix.
std::optional<std::pair<LockKey, std::uint32_t>> split_slot(const LockKey& key);
/// The keys of all slots, each an independent lock; only `key` itself if `count` is 1.
std::vector<LockKey> slot_keys(const LockKey& key, std::uint32_t count, bool same_hash_slot);

/// The key of the fencing counter. It shares the hash slot of `key` if fits_cluster(key).
std::string fence_key(const LockKey& key);
/// The key of the wait queue, with the same hash slot as the fencing counter.
std::string waiters_key(const LockKey& key);
/// Where the history of a lock is stored. A run uses the first that the server accepts; readers
/// merge both keys.
enum class HistoryKey {
  standard,  ///< {KEY}:history{}:fence, shared with all versions that keep a history
  tagged,    ///< {KEY}:history{KEY}:fence, for servers that hash the last braces (Redis Enterprise)
  none,      ///< no history is kept
};
/// The history key for `key`, which has no slot suffix. `which` must not be `none`.
std::string history_key(const LockKey& key, HistoryKey which = HistoryKey::standard);
/// The key of the occurrence record, {KEY}:once{KEY}:fence. It has the hash slot of `key` whether a
/// server hashes the first or the last braces.
std::string occurrence_key(const LockKey& key);
/// The number of archives of an occurrence record; see lua/lib/occurrence.lua.
inline constexpr std::uint32_t kArchives = 128;
/// The key of an archive, counted from 0: {KEY}:archive/N:once{KEY}:fence. It has the form of an
/// occurrence record, so that ACL patterns cover it and version 1.0.0 does not list it as a job.
std::string archive_key(const LockKey& key, std::uint32_t number);
/// The key of the archive that stores the occurrence `id`.
std::string archive_key(const LockKey& key, std::string_view id);
/// A hash of `text` for stored names. It must not change between versions.
std::uint64_t stable_hash(std::string_view text);
/// The key of the pause, {KEY}:pause{KEY}:fence, with the same hash slot as the occurrence record.
std::string pause_key(const LockKey& key);
/// The inverse of fence_key(), history_key(), occurrence_key() and pause_key(); nullopt for any
/// other key.
std::optional<LockKey> lock_of_auxiliary_key(std::string_view key);
/// The prefix of the lock's notification channels. Each waiter appends its run ID.
std::string notification_channel(const LockKey& key);

/// Escapes `text` for use in a SCAN or ACL pattern.
std::string escape_pattern(std::string_view text);

/// The process that acquired a lock, as recorded in its token.
struct Holder {
  /// When parsed, control characters and invalid UTF-8 are escaped.
  std::string host;
  std::int64_t pid = 0;
  /// Seconds since the epoch, by that host's clock.
  std::int64_t since = 0;
  /// COMMAND has ended, but the lock is retained until it expires.
  bool finished = false;
  /// Both are empty for a run without --note, and `note` requires `user`. They are escaped and
  /// truncated when formatted or parsed.
  std::string user = {};
  std::string note = {};
};

/// `HOST:PID:SINCE`, or `HOST [USER: NOTE]:PID:SINCE`, in which older versions read the note as
/// part of the host name. `holder.host` is not escaped.
std::string format_origin(const Holder& holder);
/// The token `RUNID.ATTEMPT@ORIGIN`.
Token make_token(std::string_view run_id, core::Attempt attempt, const Holder& holder);

/// Removes the user and the note from a token.
std::string without_note(std::string token);
/// The inverse of format_origin(); nullopt if malformed.
std::optional<Holder> parse_origin(std::string_view text);
/// Parses a token written by make_token(); nullopt for any other value.
std::optional<Holder> parse_holder(std::string_view token);

/// Whether `token` is RUNID.0, with which a release briefly reserves the lock for the next waiter.
bool is_reservation(std::string_view token);

/// What an occurrence record stores with a start. Version 1.0.0 stores none of it, and neither does
/// an archive. Times are in seconds since the epoch.
struct StartDetails {
  /// schedule::Cron::text() and schedule::zone_name(); empty without --schedule, or if unknown.
  std::string schedule = {};
  std::string zone = {};
  /// When the occurrence and the following one are due; 0 without --schedule.
  std::int64_t due = 0;
  std::int64_t next_due = 0;
  /// How many seconds the host's clock is ahead of the server's; nullopt if that is unknown.
  std::optional<std::int64_t> clock_offset = {};
  /// Set with the result: core::RunEnd::took in ms, and core::Verdict::forwarded_signal.
  std::optional<std::int64_t> took_ms = {};
  int forwarded_signal = 0;
};

/// The parameters shared by all requests of one run.
struct LockIdentity {
  /// The key without a slot suffix. It determines the keys of the wait queue and the history.
  LockKey key;
  /// The slot_keys() of `key`.
  std::vector<LockKey> slots;
  /// 128 random bits as 32 lower-case hex digits.
  std::string run_id;
  Duration ttl;
  /// Returns a make_token() result with this run_id, always the same for a given attempt.
  std::function<Token(core::Attempt)> token;
  /// The start of an attempt in ms since the epoch, the same for all servers. It is the lower bound
  /// for a new fencing token, so tokens increase even after a server has lost its data.
  std::function<std::int64_t(core::Attempt)> wall_ms;
  /// A server with less uptime does not grant a new lock. Zero disables the check.
  Duration min_uptime;
  /// The number of replicas that must acknowledge the lock.
  std::int64_t wait_replicas = 0;
  /// The timeout for replicas and Sentinels to confirm a lock.
  Duration replica_timeout;
  /// That timeout was set explicitly, so replicas that exceed it are not a transient failure.
  bool explicit_replica_timeout = false;
  /// Set if this run joins the lease of another run, which it renews but neither acquires nor
  /// releases: the fencing token of that lease. `token` is then that run's for every attempt.
  std::optional<FencingToken> outer_fence;
  /// Whether to check each server's eviction policy once.
  bool checks_eviction = false;
  /// There are several servers, so each must report its run_id to detect duplicates.
  bool multiple_servers = false;
  /// The ID of the run's occurrence; empty if it has none.
  std::string occurrence;
  /// With a schedule, each acquire also requests the server's time.
  StartDetails details;

  const LockKey& key_of(core::Attempt attempt) const {
    return slots[core::slot_of(attempt, static_cast<std::uint32_t>(slots.size()))];
  }
};

}  // namespace redlock::redis
