// The names of a lock's keys and channels. store/README.md explains their forms.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/strong.h"

namespace redlock::store {

/// The name of the lock on which --check tests the permissions. The names of its other scratch
/// locks start with it.
inline constexpr std::string_view kScratchName = "redlock-run --check";
/// The start of the names of the locks in whose records --remind stores its state.
inline constexpr std::string_view kRemindName = "redlock-run --remind";

/// The key of a lock: `prefix` + `name`, byte for byte. Fails with a usage error if that key or one
/// of its auxiliary keys (such as the fencing counter) could be an auxiliary key of another lock.
/// Two accepted names under one prefix share no key, with two exceptions: NAME#N is a slot of NAME,
/// and KEY and {KEY} have the same auxiliary keys.
Result<LockKey> make_lock_key(std::string_view prefix, const LockName& name);

/// Whether `prefix` allows both KEY and {KEY} as lock keys, as the empty prefix does. Such twins
/// share their auxiliary keys, so only the first to run may use the occurrence record.
bool allows_twin_keys(std::string_view prefix);

/// Whether the auxiliary keys of `key` share its Redis Cluster hash slot. False for a key that
/// contains '}' but no hash tag.
bool fits_cluster(const LockKey& key);

/// The key of the same lock in a Redis Cluster: KEY#N becomes {KEY}#N, as for slot N of KEY. That
/// applies to any digits, even if split_slot() rejects them. It must not change, or hosts would
/// use different locks for one name.
LockKey key_in_cluster(const LockKey& key);
/// The lock name for `key`; nullopt if the key does not start with `prefix` or is auxiliary.
std::optional<std::string> name_of(std::string_view key, std::string_view prefix);

/// The largest value of --slots.
inline constexpr std::uint32_t kMaxSlots = 1000;
/// The key of a slot, counted from 1: KEY#1, or {KEY}#1 if `same_hash_slot` is set.
LockKey slot_key(const LockKey& key, std::uint32_t slot, bool same_hash_slot);
/// Splits a slot's key into the lock's key and the slot number; nullopt if it is no slot's key.
/// NAME#0, NAME#01 and numbers above kMaxSlots are therefore separate jobs.
std::optional<std::pair<LockKey, std::uint32_t>> split_slot(const LockKey& key);
/// The keys of all slots, each an independent lock; only `key` itself if `count` is 1.
std::vector<LockKey> slot_keys(const LockKey& key, std::uint32_t count, bool same_hash_slot);

// The auxiliary keys of the lock `key`. They share its hash slot if fits_cluster(key).
std::string fence_key(const LockKey& key);
std::string waiters_key(const LockKey& key);
std::string occurrence_key(const LockKey& key);
std::string pause_key(const LockKey& key);
/// Where the history of a lock is stored. A run uses the first that the server accepts; readers
/// merge both keys.
enum class HistoryKey {
  standard,  ///< for all servers that accept it
  tagged,    ///< for servers that hash the last braces (Redis Enterprise)
  none,      ///< no history is kept
};
/// The history key for `key`, which has no slot suffix. `which` must not be `none`.
std::string history_key(const LockKey& key, HistoryKey which = HistoryKey::standard);
inline constexpr std::uint32_t kArchives = 128;
/// The key of an archive of the occurrence record. `number` is counted from 0.
std::string archive_key(const LockKey& key, std::uint32_t number);
/// The key of the archive that stores the occurrence `id`.
std::string archive_key(const LockKey& key, std::string_view id);
/// A hash of `text` for stored names. It must not change between versions.
std::uint64_t stable_hash(std::string_view text);
/// Returns the lock to which a counter, history, record, archive or pause key belongs; nullopt if
/// `key` has another form, or its lock is not under `prefix`.
std::optional<LockKey> lock_of_auxiliary_key(std::string_view key, std::string_view prefix = {});
/// The prefix of the lock's notification channels. Each waiter appends its run ID.
std::string notification_channel(const LockKey& key);

/// Escapes `text` for use in a SCAN or ACL pattern.
std::string escape_pattern(std::string_view text);
/// Whether `c` cannot be printed as part of an unquoted word for redis-cli.
bool needs_cli_quotes(char c);
/// An ACL pattern that matches `text`, as a word for redis-cli. A pattern cannot contain a space,
/// so `?` stands for each byte that would need quotes.
std::string acl_pattern(std::string_view text);
/// The rules for ACL SETUSER that allow all keys of the job `key`. `slots` are its slot_keys().
std::string acl_rules(const LockKey& key, const std::vector<LockKey>& slots);

}  // namespace redlock::store
