// The pause of a job (--pause): the string "paused by ORIGIN" in pause_key(), which expires when
// the pause ends. A copy occupies the lock key if that was free, so that the pause also applies to
// older versions and to users without permission for the pause key.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"
#include "redis/reply.h"
#include "store/token.h"

namespace redlock::store {

/// Who has paused the job; nullopt if `value` is not a pause.
std::optional<Holder> parse_pause(std::string_view value);

/// The command that stores a pause in `key`, unless that holds something else. `duration` may be
/// infinite. See lua/set_pause.lua for the reply.
redis::Command pause_command(const std::string& key, const Holder& origin, Duration duration);
/// The command that deletes `key` if it holds a pause, with the same reply.
redis::Command resume_command(const std::string& key);
/// The command that notifies the first waiters for the lock `key`, if it is free.
redis::Command notify_command(const LockKey& key);

}  // namespace redlock::store
