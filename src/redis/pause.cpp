#include "redis/pause.h"

#include "redis/scripts.h"

namespace redlock::redis {
namespace {

/// As in lua/lib/pause.lua.
constexpr std::string_view kPausePrefix = "paused by ";

}  // namespace

std::optional<Holder> parse_pause(std::string_view value) {
  if (!value.starts_with(kPausePrefix)) return std::nullopt;
  return parse_origin(value.substr(kPausePrefix.size()));
}

Command pause_command(const std::string& key, const Holder& origin, Duration duration) {
  std::vector arguments{std::string(kPausePrefix) + format_origin(origin)};
  if (!duration.is_infinite()) arguments.push_back(std::to_string(duration.ms()));
  return eval_command(scripts::kSetPause, {key}, arguments);
}

Command resume_command(const std::string& key) {
  return eval_command(scripts::kSetPause, {key});
}

Command notify_command(const LockKey& key) {
  // A release by a run that does not exist.
  const std::string token(32, '0');
  return eval_command(scripts::kReleaseAndNotify, {key.get(), key.get(), waiters_key(key)},
                      {token, "all", "", ""});
}

}  // namespace redlock::redis
