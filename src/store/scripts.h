// The Lua scripts that make each request atomic. The sources in store/lua document their arguments
// and replies; store/lua/CMakeLists.txt embeds them. Constraints:
//   - Locking requires only EVAL, GET, SET, PTTL, PEXPIRE and DEL. The wait queue also uses ZADD,
//     ZRANGE, ZRANK, ZREM and PUBLISH; if they are denied, waiters poll.
//   - No shebang line: with one, a server that is out of memory rejects even renewals and releases.
//   - Tair's proxy rejects a script that contains PUBLISH or a key other than a literal KEYS[n].
//     Slots and notifications therefore have separate scripts.
// Each script names all its KEYS and ARGV at its top. An optional key that comes last is omitted.
// Any other must keep its position for Tair, so the lock key stands in for it, which the ACL surely
// allows. An argument then tells the script not to access it; no script compares keys.
// src/README.md has the rules for portable Lua, and store/README.md the stored formats.
#pragma once

#include <cstdint>
#include <optional>

#include "redis/reply.h"

namespace redlock::store::scripts {

/// The first element of an acquire, renew or release reply, as defined in lua/lib/common.lua.
enum class Code : std::int64_t {
  ok = 1,
  held = 0,
  wrong_type = -1,
  not_found = -2,
  stale_attempt = -3,
  invalid_counter = -4,
  below_min_uptime = -5,
  finished = -6,
  invalid_record = -7,
  invalid_archive = -8,
  shared_record = -9,
  not_recorded = -10,
  too_many_pauses = -11,
};

/// Returns nullopt unless `reply` is an array that starts with an integer.
inline std::optional<Code> code_of(const redis::Reply& reply) {
  const auto& parts = reply.elements;
  if (parts.empty() || parts[0].kind != redis::Reply::Kind::integer) return std::nullopt;
  return Code{parts[0].integer};
}

inline constexpr std::int64_t kPttlNoExpiry = -1;
inline constexpr std::int64_t kPttlNoKey = -2;

extern const char kAcquire[];
extern const char kAcquireSlot[];
extern const char kRenew[];
extern const char kRelease[];
extern const char kReleaseAndNotify[];
extern const char kRecordEnd[];
extern const char kReplaceToken[];
extern const char kRecordBreak[];
extern const char kAcquireOnce[];
extern const char kRenewOnce[];
extern const char kReleaseOnce[];
extern const char kReleaseOnceAndNotify[];
extern const char kRecordStart[];
extern const char kAddNotice[];
extern const char kSetMark[];
extern const char kSetPause[];
extern const char kReadPauses[];
extern const char kForgetOccurrences[];
extern const char kForgetArchive[];
extern const char kForgetHistory[];
extern const char kCancelStarts[];
extern const char kQueue[];
extern const char kQueueForSlots[];
extern const char kStatus[];
extern const char kFindKeys[];
extern const char kReadHistory[];
extern const char kCheckCommands[];
extern const char kCheckKeys[];

}  // namespace redlock::store::scripts
