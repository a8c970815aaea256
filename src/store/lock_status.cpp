#include "store/lock_status.h"

#include "base/text.h"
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

bool LockStatus::is_running(std::string_view run) const {
  if (!token.starts_with(run)) return false;
  const std::optional<Holder> origin = parse_holder(token);
  return origin && !origin->finished;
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
  if (const std::optional<Holder> origin = parse_pause(parts[1].text)) {
    status.pause = {*origin, status.remaining};
    status.exists = false;
  }
  status.token = parts[1].text;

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

redis::Command replace_token_command(const LockKey& key, const std::string& token,
                                     const Break& broken) {
  return scripts::call(scripts::kReplaceToken, {key.get()}, {token, format_break(broken)});
}

redis::Command delete_and_notify_command(const LockKey& key, const LockKey& base_key,
                                         const std::string& token,
                                         std::optional<std::size_t> slot) {
  // An empty RESULT skips the history, because the holder records its own end.
  return scripts::call(scripts::kReleaseAndNotify, {key.get(), key.get(), waiters_key(base_key)},
                       {token, "", "", slot ? ":" + std::to_string(*slot) : ""});
}

redis::Command delete_command(const LockKey& key, const std::string& token) {
  return scripts::call(scripts::kRelease, {key.get(), key.get()}, {token, "", ""});
}

}  // namespace redlock::store
