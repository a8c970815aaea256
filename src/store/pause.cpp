#include "store/pause.h"

#include <fmt/format.h>

#include "base/percent_encoding.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "store/formats.h"
#include "store/keys.h"
#include "store/lock_status.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::store {
namespace {

redis::Command set_pause_command(const std::string& key, const char* action, const GlobPause& pause,
                                 WallTimeMs now) {
  const std::int64_t ttl =
      pause.remaining.is_infinite() ? redis::kPttlNoExpiry : pause.remaining.ms();
  return scripts::call(scripts::kSetPause, {key},
                       {std::to_string(to_unix_ms(now)), action, percent_encode(pause.glob, " "),
                        format_pause(pause.origin), std::to_string(ttl)});
}

/// Parses the result of describe_pauses() in lua/lib/pause_list.lua.
std::vector<GlobPause> parse_pause_list(const redis::Reply& list) {
  std::vector<GlobPause> pauses;
  for (const redis::Reply& pause : list.elements) {
    const std::vector<redis::Reply>& parts = pause.elements;
    if (parts.size() != 3) continue;

    // Use the host "unknown" if the script has accepted a pause that parse_token() rejects.
    const core::LockValue value = parse_token(parts[2].text);
    const bool is_valid = value.kind == core::LockValue::Kind::pause;
    const core::Origin origin = is_valid ? value.origin : core::Origin{.host = "unknown"};
    pauses.push_back({{origin, remaining_from(parts[0].integer)},
                      percent_decode(parts[1].text).value_or(parts[1].text)});
  }
  return pauses;
}

}  // namespace

redis::Command pause_command(const std::string& key, const GlobPause& pause, WallTimeMs now) {
  return set_pause_command(key, "add", pause, now);
}

redis::Command resume_command(const std::string& key, const GlobPause& like, Users users,
                              WallTimeMs now) {
  return set_pause_command(key, users == Users::all ? "end_all" : "end", like, now);
}

redis::Command read_pauses_command(const std::string& key, WallTimeMs now) {
  return scripts::call(scripts::kReadPauses, {key}, {std::to_string(to_unix_ms(now))});
}

PauseReply parse_pause_reply(const redis::Reply& reply) {
  const std::vector<redis::Reply>& parts = reply.elements;
  PauseReply parsed{.code = ScriptCode{parts.at(0).integer}};
  if (parts.size() > 1) parsed.pauses = parse_pause_list(parts[1]);
  if (parts.size() > 2) parsed.earlier = parse_pause_list(parts[2]);
  return parsed;
}

std::string invalid_pause_text(std::string_view key) {
  return fmt::format("the key '{}' does not contain a pause; delete or rename it", printable(key));
}

redis::Command notify_command(const LockKey& key) {
  // Sends the release of a run that does not exist, which only notifies the waiters.
  const std::string token(32, '0');
  return scripts::call(scripts::kReleaseAndNotify, {key.get(), key.get(), waiters_key(key)},
                       {token, "all", "", ""});
}

}  // namespace redlock::store
