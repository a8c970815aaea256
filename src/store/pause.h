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

/// The command that stores `pause` in `key`, unless that holds something else, or a pause of the
/// same glob that lasts as long. Other pauses are kept. `now` is used only if the server denies
/// TIME, and a wrong value matters only while one of the pauses is infinite.
redis::Command pause_command(const std::string& key, const GlobPause& pause, WallTimeMs now = {});
/// The command that ends the pause of `glob`; if `key` has no line for it, those of all globs. With
/// an empty `glob`, it ends all pauses.
redis::Command resume_command(const std::string& key, std::string_view glob = {},
                              WallTimeMs now = {});

struct PauseReply {
  /// `not_found` if there was no pause to end, `held` if the key holds something else,
  /// `too_many_pauses`, or `ok`.
  scripts::Code code = scripts::Code::not_found;
  /// The pause in the key that ends last.
  std::optional<GlobPause> pause = {};
  /// The pauses that the command has ended, or else the previous one of its glob, with the time
  /// that they had left.
  std::vector<GlobPause> earlier = {};
};
/// Parses the reply to pause_command() or resume_command(), which must be a non-empty array.
PauseReply parse_pause_reply(const redis::Reply& reply);
std::string invalid_pause_text(std::string_view key);

/// The command that notifies the first waiters for the lock `key`, if it is free.
redis::Command notify_command(const LockKey& key);

}  // namespace redlock::store
