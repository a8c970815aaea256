// The Lua scripts that make each request atomic. The sources in store/lua document their arguments
// and replies; store/lua/CMakeLists.txt embeds them. Only the store may include this file.
// Constraints:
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

#include <string>
#include <vector>

#include "redis/reply.h"

namespace redlock::store::scripts {

inline redis::Command call(const char* script, const std::vector<std::string>& keys,
                           const std::vector<std::string>& arguments = {}) {
  redis::Command command{"EVAL", script, std::to_string(keys.size())};
  command.append_range(keys);
  command.append_range(arguments);
  return command;
}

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
