#include "store/pause.h"

#include <fmt/format.h>

#include "base/percent_encoding.h"
#include "base/printable.h"
#include "base/wall_time.h"
#include "store/keys.h"
#include "store/lock_status.h"

namespace redlock::store {
namespace {

/// The start of a stored pause. Must match the pattern in lua/lib/pause.lua.
constexpr std::string_view kPausePrefix = "paused by ";

}  // namespace

std::optional<Holder> parse_pause(std::string_view value) {
  if (!value.starts_with(kPausePrefix)) return std::nullopt;
  return parse_origin(value.substr(kPausePrefix.size()));
}

redis::Command pause_command(const std::string& key, const GlobPause& pause, WallTimeMs now) {
  const std::int64_t ttl =
      pause.remaining.is_infinite() ? scripts::kPttlNoExpiry : pause.remaining.ms();
  return redis::eval_command(
      scripts::kSetPause, {key},
      {percent_encode(pause.glob, " "), std::to_string(to_unix_ms(now)),
       std::string(kPausePrefix) + format_origin(pause.origin), std::to_string(ttl)});
}

redis::Command resume_command(const std::string& key, std::string_view glob, WallTimeMs now) {
  return redis::eval_command(scripts::kSetPause, {key},
                             {percent_encode(glob, " "), std::to_string(to_unix_ms(now))});
}

PauseReply parse_pause_reply(const redis::Reply& reply) {
  PauseReply parsed{.code = scripts::Code{reply.elements.at(0).integer}};
  for (std::size_t i = 1; i < reply.elements.size(); ++i) {
    const std::vector<redis::Reply>& parts = reply.elements[i].elements;
    if (parts.size() != 3) continue;

    // Use the host "unknown" if the script has accepted a pause that parse_pause() rejects.
    const Holder origin = parse_pause(parts[2].text).value_or(Holder{.host = "unknown"});
    const GlobPause pause{{origin, remaining_from(parts[0].integer)},
                          percent_decode(parts[1].text).value_or(parts[1].text)};
    if (i == 1) parsed.pause = pause;
    if (i > 1) parsed.earlier.push_back(pause);
  }
  return parsed;
}

std::string invalid_pause_text(std::string_view key) {
  return fmt::format("the key '{}' does not contain a pause; delete or rename it", printable(key));
}

redis::Command notify_command(const LockKey& key) {
  // Sends the release of a run that does not exist, which only notifies the waiters.
  const std::string token(32, '0');
  return redis::eval_command(scripts::kReleaseAndNotify, {key.get(), key.get(), waiters_key(key)},
                             {token, "all", "", ""});
}

}  // namespace redlock::store
