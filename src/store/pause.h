// Commands that set and end the pause of a job (--pause); see "Pause" in store/README.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"
#include "redis/reply.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::store {

struct Pause {
  Holder origin;
  /// Infinite if only --resume ends it.
  Duration remaining;
};

/// Who has paused the job; nullopt if `value` is not a pause.
std::optional<Holder> parse_pause(std::string_view value);

/// The command that replaces all pauses in `key` with one by name, unless `key` holds something
/// else. `duration` may be infinite. See lua/set_pause.lua for the reply.
redis::Command pause_command(const std::string& key, const Holder& origin, Duration duration);
/// The command that deletes `key` if it holds a pause, with the same reply.
redis::Command resume_command(const std::string& key);

/// The command that adds the pause of `glob` to those in `key`, or replaces it. `now_ms` is the
/// time since the epoch; a wrong value affects the other pauses only while one of them is infinite.
redis::Command glob_pause_command(const std::string& key, std::string_view glob,
                                  std::int64_t now_ms, const Holder& origin, Duration duration);
/// The command that ends the pause of `glob`. If `key` has no line for it, those of all globs end.
redis::Command glob_resume_command(const std::string& key, std::string_view glob,
                                   std::int64_t now_ms);

struct GlobPause : Pause {
  /// Not sanitized; empty for a pause by name.
  std::string glob = {};
};

struct PauseReply {
  scripts::Code code = scripts::Code::not_found;
  /// The pause in the key that ends last. Only the commands for a glob return it.
  std::optional<GlobPause> pause = {};
};
/// Parses the reply to any of the four commands above. It must have at least one element.
PauseReply parse_pause_reply(const redis::Reply& reply);
std::string invalid_pause_text(std::string_view key);

/// The command that notifies the first waiters for the lock `key`, if it is free.
redis::Command notify_command(const LockKey& key);

}  // namespace redlock::store
