// Commands that inspect or break a lock, and parsers for their replies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/strong.h"
#include "base/time.h"
#include "redis/commands.h"
#include "redis/reply.h"

namespace redlock::redis {

/// The scripts truncate a key's value to this many bytes.
inline constexpr std::size_t kMaxHolderBytes = 512;

/// The state of a lock key on one server.
struct LockStatus {
  bool exists = false;
  /// Infinite when it never expires.
  Duration remaining;
  /// The key's value, possibly truncated; empty if the key is not a string.
  std::string holder;
  /// The last fencing token issued; 0 if there is none.
  std::uint64_t fence = 0;
  /// The length of the wait queue, including waiters that have died.
  std::int64_t waiting = 0;
};

/// The command that reads a LockStatus. `base_key` is `key` without its slot suffix and identifies
/// the wait queue, which all slots share. Without it, the number of waiters is meaningless.
Command status_command(const LockKey& key, const std::optional<LockKey>& base_key);
/// Returns nullopt for an error or an unexpected reply.
std::optional<LockStatus> parse_lock_status(const Reply& reply);

/// The command that deletes `key` if its value is still `holder`, and notifies the next waiter.
/// `slot` is the index of `key` if the lock has several slots.
Command break_command(const LockKey& key, const LockKey& base_key, const std::string& holder,
                      std::optional<std::size_t> slot);

enum class BreakResult {
  removed,
  gone,     ///< the key no longer existed
  changed,  ///< the key has a different holder and was not deleted
};
std::optional<BreakResult> parse_break_result(const Reply& reply);

}  // namespace redlock::redis
