// Commands that inspect or break a lock, and parsers for their replies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/strong.h"
#include "base/time.h"
#include "core/lock_value.h"
#include "redis/reply.h"
#include "store/pause.h"

namespace redlock::store {

/// The scripts truncate a key's value to this many bytes.
inline constexpr std::size_t kMaxTokenBytes = 512;

/// Converts a reply to PTTL: infinite for a key without an expiry, and zero for a missing key.
Duration remaining_from(std::int64_t pttl);

/// The state of a lock key on one server.
struct LockStatus {
  /// Whether the key has a holder. False if it is missing or contains a pause.
  bool exists = false;
  /// The time until the key expires; infinite if it never does.
  Duration remaining;
  core::LockValue value;
  /// The last fencing token issued; 0 if there is none.
  std::uint64_t fence = 0;
  /// Whether the fencing counter is missing or a number. If false, `fence` is unknown.
  bool has_valid_counter = true;
  /// The length of the wait queue, including waiters that have died; nullopt after `queue_error`.
  std::optional<std::int64_t> waiting = 0;
  /// The wait queue exists. That is known even if the ACL denies the command that counts it.
  bool has_queue = false;
  /// The server's error for reading the wait queue, not sanitized; empty if there was none.
  std::string queue_error;
  std::optional<Pause> pause;
};

/// The command that reads a LockStatus. `base_key` is `key` without its slot suffix and identifies
/// the wait queue, which all slots share. Without it, the number of waiters is meaningless.
redis::Command status_command(const LockKey& key, const std::optional<LockKey>& base_key);
/// The command that reads only `key`, as a lock key. Ignore the counter and waiters in its reply.
redis::Command single_key_status_command(const std::string& key);
/// Parses the reply to status_command(); nullopt for an error or an unexpected reply.
std::optional<LockStatus> parse_lock_status(const redis::Reply& reply);

/// Whether the commands below can recognize `value`: it is a string, and was not truncated.
bool is_comparable(const core::LockValue& value);

/// The command with which the --break of `by` replaces `value` in `key`, without changing when the
/// key expires. It requires `value.may_be_running()`. The reply is like that of the next command.
redis::Command replace_token_command(const LockKey& key, const core::LockValue& value,
                                     const core::Origin& by);
/// The command that deletes `key` if it still has `value`, and notifies the next waiter. `slot` is
/// the index of `key` if the lock has several slots. The ScriptCode of the reply is `ok` if the key
/// was deleted and `not_found` if it did not exist. Any other means a new holder.
redis::Command delete_and_notify_command(const LockKey& key, const LockKey& base_key,
                                         const core::LockValue& value,
                                         std::optional<std::size_t> slot);
/// The command that deletes `key` if it still has `value`. It notifies no waiter.
redis::Command delete_command(const LockKey& key, const core::LockValue& value);

}  // namespace redlock::store
