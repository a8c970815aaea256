// Commands that set and end the pause of a job (--pause); see "Pause" in store/README.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "base/wall_time.h"
#include "redis/reply.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::store {

struct Pause {
  Holder origin;
  /// The time until the pause ends; infinite if only --resume ends it.
  Duration remaining;
};

/// Who has paused the job; nullopt if `value` is not a pause.
std::optional<Holder> parse_pause(std::string_view value);

struct GlobPause : Pause {
  /// The glob that has set the pause, not sanitized; empty for a pause by name.
  std::string glob = {};
};

/// The command that stores `pause` in `key`, unless that holds something else. A pause by name
/// replaces all others; one by glob only that of the same glob. A wrong `now` affects the other
/// pauses only while one of them is infinite.
redis::Command pause_command(const std::string& key, const GlobPause& pause, WallTimeMs now = {});
/// The command that ends the pause of `glob`; if `key` has no line for it, those of all globs. With
/// an empty `glob`, it ends all pauses.
redis::Command resume_command(const std::string& key, std::string_view glob = {},
                              WallTimeMs now = {});

struct PauseReply {
  /// `ok` if a pause was stored or ended, and `held` if the key holds something else.
  scripts::Code code = scripts::Code::not_found;
  /// The pause in the key that ends last.
  std::optional<GlobPause> pause = {};
  /// The pauses that the command has ended or replaced, with the time that they had left.
  std::vector<GlobPause> removed = {};
};
/// Parses the reply to pause_command() or resume_command(), which must be a non-empty array.
PauseReply parse_pause_reply(const redis::Reply& reply);
std::string invalid_pause_text(std::string_view key);

/// The command that notifies the first waiters for the lock `key`, if it is free.
redis::Command notify_command(const LockKey& key);

}  // namespace redlock::store
