#include "redis/lock_status.h"

#include <charconv>

#include "redis/lock_text.h"
#include "redis/scripts.h"

namespace redlock::redis {

Command look_at(const LockKey& key, const LockKey& base_key) {
  return eval_command(scripts::kStatus, {key.get(), fence_key(key), waiters_key(base_key)});
}

std::optional<LockStatus> parse_lock_status(const Reply& reply) {
  const auto& parts = reply.elements;
  if (reply.kind != Reply::Kind::array || parts.size() != 4) return std::nullopt;
  LockStatus status;
  const std::int64_t pttl = parts[0].integer;
  status.exists = pttl != scripts::kPttlNoKey;
  status.remaining = pttl == scripts::kPttlNoExpiry ? Duration::infinite()
                                                    : Duration::milliseconds(pttl < 0 ? 0 : pttl);
  status.holder = parts[1].text;
  std::from_chars(parts[2].text.data(), parts[2].text.data() + parts[2].text.size(), status.fence);
  status.waiting = parts[3].integer;
  return status;
}

Command take_away(const LockKey& key, const LockKey& base_key, const std::string& holder,
                  std::optional<std::size_t> slot) {
  // No history key is passed: the holder records how its run ended.
  return eval_command(scripts::kReleaseAndNotify, {key.get(), key.get(), waiters_key(base_key)},
                      {holder, "", "", slot ? ":" + std::to_string(*slot) : ""});
}

std::optional<Removal> parse_removal(const Reply& reply) {
  const bool valid = reply.kind == Reply::Kind::array && !reply.elements.empty() &&
                     reply.elements[0].kind == Reply::Kind::integer;
  if (!valid) return std::nullopt;
  const scripts::Code code{reply.elements[0].integer};
  if (code == scripts::Code::ok) return Removal::removed;
  return code == scripts::Code::not_found ? Removal::gone : Removal::changed;
}

}  // namespace redlock::redis
