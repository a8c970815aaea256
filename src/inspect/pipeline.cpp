#include "inspect/pipeline.h"

#include <memory>
#include <utility>

#include "redis/error_reply.h"
#include "redis/lock_status.h"

namespace redlock::inspect {

redis::Query::Batch Pipeline::next(const std::vector<redis::Reply>& replies, Duration) {
  if (!replies.empty()) {
    auto reply = replies.begin();
    for (const OnReply& callback : std::exchange(callbacks_, {})) callback(*reply++);
  }
  finish_batch();
  return std::exchange(batch_, {});
}

void Pipeline::send(redis::Command command, OnReply on_reply) {
  batch_.push_back(std::move(command));
  callbacks_.push_back(std::move(on_reply));
}

void Pipeline::read_status(const LockKey& key, const LockKey& base_key, const OnReply& on_reply) {
  send(redis::look_at(key, base_key), [this, key, base_key, on_reply](const redis::Reply& reply) {
    const bool split = redis::needs_fewer_keys(reply) || redis::is_denied_a_key(reply.text);
    if (!split) return on_reply(reply);
    // Key 0, the lock, yields the first two reply elements; each further key yields one more.
    constexpr std::size_t kKeys = 3;
    const auto merged = std::make_shared<redis::Reply>();
    for (std::size_t i = 0; i < kKeys; ++i) {
      const auto merge = [merged, i, on_reply](const redis::Reply& part) {
        const bool valid = redis::parse_lock_status(part).has_value();
        if (i == 0 || (!valid && !redis::is_denied_a_key(part.text))) {
          *merged = part;
        } else if (redis::parse_lock_status(*merged)) {
          // As in the script, an unreadable counter or queue counts as empty.
          merged->elements[i + 1] = valid ? part.elements[i + 1] : redis::Reply();
        }
        if (i + 1 == kKeys) on_reply(*merged);
      };
      send(redis::with_single_key(redis::look_at(key, base_key), i), merge);
    }
  });
}

}  // namespace redlock::inspect
