#include "store/pause.h"

#include "store/keys.h"
#include "store/scripts.h"

namespace redlock::store {
namespace {

/// As in lua/lib/pause.lua.
constexpr std::string_view kPausePrefix = "paused by ";

}  // namespace

std::optional<Holder> parse_pause(std::string_view value) {
  if (!value.starts_with(kPausePrefix)) return std::nullopt;
  return parse_origin(value.substr(kPausePrefix.size()));
}

redis::Command pause_command(const std::string& key, const Holder& origin, Duration duration) {
  std::vector arguments{std::string(kPausePrefix) + format_origin(origin)};
  if (!duration.is_infinite()) arguments.push_back(std::to_string(duration.ms()));
  return redis::eval_command(scripts::kSetPause, {key}, arguments);
}

redis::Command resume_command(const std::string& key) {
  return redis::eval_command(scripts::kSetPause, {key});
}

redis::Command notify_command(const LockKey& key) {
  // A release by a run that does not exist.
  const std::string token(32, '0');
  return redis::eval_command(scripts::kReleaseAndNotify, {key.get(), key.get(), waiters_key(key)},
                             {token, "all", "", ""});
}

}  // namespace redlock::store
