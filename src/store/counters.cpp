#include "store/counters.h"

#include <ranges>

#include "base/text.h"
#include "store/keys.h"
#include "store/scripts.h"

namespace redlock::store {

redis::Command counter_command(const std::string& key) {
  return {"GETRANGE", key, "0", "31"};
}

redis::Command counter_script_command(const std::string& key) {
  // Despite its name, this script returns the value and the PTTL of any string key.
  return scripts::call(scripts::kReadHistory, {key});
}

std::optional<std::int64_t> parse_counter(const redis::Reply& reply) {
  return parse_integer<std::int64_t>(reply.elements.empty() ? reply.text : reply.elements[0].text);
}

redis::Command find_used_command(const std::vector<LockKey>& locks) {
  const auto counters = locks | std::views::transform(fence_key) | std::ranges::to<std::vector>();
  return scripts::call(scripts::kFindKeys, counters);
}

}  // namespace redlock::store
