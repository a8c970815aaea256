// Commands that set and end the pause of a job (--pause); see "Pause" in store/README.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "base/wall_time.h"
#include "core/origin.h"
#include "redis/reply.h"
#include "store/script_code.h"

namespace redlock::store {

struct Pause {
  core::Origin origin;
  /// The time until the pause ends; infinite if only --resume ends it.
  Duration remaining;
};

struct GlobPause : Pause {
  /// The glob that has set the pause, not sanitized; empty for a pause by name.
  std::string glob = {};

  /// A key has at most one pause for each user and glob.
  bool has_same_owner(const GlobPause& other) const {
    return origin.user == other.origin.user && glob == other.glob;
  }
};

/// The command that stores `pause` in `key`, unless that holds something else, or a pause of the
/// same user and glob that lasts as long. Other pauses are kept. `now` is used only if the server
/// denies TIME, and a wrong value matters only while one of the pauses is infinite.
redis::Command pause_command(const std::string& key, const GlobPause& pause, WallTimeMs now = {});

enum class Users { own, all };
/// The command that ends the pauses of the user of `like`, or of all `users`. If `like` has a glob,
/// only the pauses with exactly that glob end.
redis::Command resume_command(const std::string& key, const GlobPause& like, Users users,
                              WallTimeMs now = {});
/// The command that only lists the pauses in `key`.
redis::Command read_pauses_command(const std::string& key, WallTimeMs now);

struct PauseReply {
  /// `not_found` if there was no pause to end, `held` if the key holds something else,
  /// `too_many_pauses`, or `ok`.
  ScriptCode code = ScriptCode::not_found;
  /// The pauses that the key now has, the longest first.
  std::vector<GlobPause> pauses = {};
  /// The pauses that the command has ended, or else the previous one of its user and glob, with the
  /// time that they had left.
  std::vector<GlobPause> earlier = {};
};
/// Parses the reply to any of the commands above, which must be a non-empty array.
PauseReply parse_pause_reply(const redis::Reply& reply);
std::string invalid_pause_text(std::string_view key);

/// The command that notifies the first waiters for the lock `key`, if it is free.
redis::Command notify_command(const LockKey& key);

}  // namespace redlock::store
