#include "schedule/utc_offset.h"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <ctime>
#include <map>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "base/wall_time.h"

namespace redlock::schedule {

Transition find_transition(const UtcOffset& utc_offset, WallTime low, WallTime high) {
  const Seconds before = utc_offset(low);
  const Seconds after = utc_offset(high);
  while (before != after && high - low > Seconds(1)) {
    const WallTime middle = low + (high - low) / 2;
    if (utc_offset(middle) == before) {
      low = middle;
    } else {
      high = middle;
    }
  }
  return {high, before, after};
}

UtcOffset utc_zone() {
  return [](WallTime) { return Seconds(0); };
}

UtcOffset libc_zone(std::string_view tz) {
  return [variable = fmt::format("TZ={}", tz)](WallTime at) mutable {
    std::array<char*, 2> temporary = {variable.data(), nullptr};
    char** const original = std::exchange(environ, temporary.data());
    ::tzset();

    const std::time_t time = to_unix(at);
    std::tm local{};
    const bool converted = ::localtime_r(&time, &local) != nullptr;

    environ = original;
    ::tzset();

    RR_ASSERT(converted);
    return Seconds(local.tm_gmtoff);
  };
}

UtcOffset with_cache(const UtcOffset& zone) {
  const auto cache = std::make_shared<std::map<WallTime, Transition>>();
  return [zone, cache](WallTime time) {
    const WallTime day = std::chrono::floor<std::chrono::days>(time);
    const auto [entry, is_new] = cache->try_emplace(day);
    Transition& transition = entry->second;
    if (is_new) transition = find_transition(zone, day, day + std::chrono::days(1));
    return time < transition.at ? transition.before : transition.after;
  };
}

}  // namespace redlock::schedule
