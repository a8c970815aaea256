#include "inspect/pipeline.h"

#include <memory>
#include <utility>

#include "redis/errors.h"
#include "redis/lock_status.h"

namespace redlock::inspect {

redis::Query::Batch Pipeline::next(const std::vector<redis::Reply>& replies, Duration took) {
  elapsed_ = took;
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

void Pipeline::read_status(const redis::Command& command, const OnReply& on_reply) {
  send(command, [this, command, on_reply](const redis::Reply& reply) {
    if (!redis::needs_fewer_keys(reply) && !redis::is_key_denied(reply.text))
      return on_reply(reply);
    // Key 0, the lock, yields the first two reply elements; each further key yields one more.
    constexpr std::size_t kKeys = 3;
    const auto merged = std::make_shared<redis::Reply>();
    for (std::size_t i = 0; i < kKeys; ++i) {
      const auto merge = [merged, i, on_reply](const redis::Reply& part) {
        const bool valid = redis::parse_lock_status(part).has_value();
        // As in the script, an error for the wait queue replaces only its element.
        if (i == 0 || (!valid && i + 1 < kKeys)) {
          *merged = part;
        } else if (redis::parse_lock_status(*merged)) {
          merged->elements[i + 1] = valid ? part.elements[i + 1] : part;
        }
        if (i + 1 == kKeys) on_reply(*merged);
      };
      send(redis::with_single_key(command, i), merge);
    }
  });
}

}  // namespace redlock::inspect
