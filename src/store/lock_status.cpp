#include "store/lock_status.h"

#include "base/text.h"
#include "store/formats.h"
#include "store/keys.h"
#include "store/pause.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::store {

using redis::Reply;

Duration remaining_from(std::int64_t pttl) {
  if (pttl == redis::kPttlNoExpiry) return Duration::infinite();
  return Duration::milliseconds(pttl < 0 ? 0 : pttl);
}

redis::Command status_command(const LockKey& key, const std::optional<LockKey>& base_key) {
  const std::string queue = base_key ? waiters_key(*base_key) : key.get();
  return scripts::call(scripts::kStatus, {key.get(), fence_key(key), queue});
}

redis::Command single_key_status_command(const std::string& key) {
  return scripts::call(scripts::kStatus, {key, key, key});
}

std::optional<LockStatus> parse_lock_status(const Reply& reply) {
  const auto& parts = reply.elements;
  if (reply.kind != Reply::Kind::array || parts.size() != 4) return std::nullopt;

  LockStatus status;
  const std::int64_t pttl = parts[0].integer;
  status.exists = pttl != redis::kPttlNoKey;
  status.remaining = remaining_from(pttl);
  status.value = parse_token(parts[1].text);
  if (status.value.kind == core::LockValue::Kind::pause) {
    status.pause = {status.value.origin, status.remaining};
    status.exists = false;
  }

  const std::optional<std::uint64_t> counter = parse_integer<std::uint64_t>(parts[2].text);
  status.has_valid_counter = counter.has_value();
  status.fence = counter.value_or(0);

  status.waiting = parts[3].integer;
  if (parts[3].kind != Reply::Kind::integer) status.waiting.reset();
  // An error text proves that the queue exists, because the script does not count a missing one.
  status.has_queue = status.waiting > 0 || parts[3].kind == redis::Reply::Kind::text;
  status.queue_error = parts[3].text;
  return status;
}

bool is_comparable(const core::LockValue& value) {
  return !value.token.empty() && value.token.size() < kMaxTokenBytes;
}

redis::Command replace_token_command(const LockKey& key, const core::LockValue& value,
                                     const core::Origin& by) {
  return scripts::call(scripts::kReplaceToken, {key.get()},
                       {value.token, format_break(value.run, by)});
}

redis::Command delete_and_notify_command(const LockKey& key, const LockKey& base_key,
                                         const core::LockValue& value,
                                         std::optional<std::size_t> slot) {
  // An empty RESULT skips the history, because the holder records its own end.
  return scripts::call(scripts::kReleaseAndNotify, {key.get(), key.get(), waiters_key(base_key)},
                       {value.token, "", "", slot ? ":" + std::to_string(*slot) : ""});
}

redis::Command delete_command(const LockKey& key, const core::LockValue& value) {
  return scripts::call(scripts::kRelease, {key.get(), key.get()}, {value.token, "", ""});
}

}  // namespace redlock::store
