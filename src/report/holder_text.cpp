#include "report/holder_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/duration.h"
#include "base/printable.h"
#include "os/clock.h"
#include "redis/lock_text.h"
#include "report/format.h"

namespace redlock::report {

std::string holder_text(const core::NodeReport& report, const LockKey& key, TimePoint now) {
  if (redis::is_reservation(report.holder)) return "just released and reserved for the next waiter";
  const Duration left = std::max(report.received_at + report.remaining - now, Duration());
  std::string text = "held by another program";
  if (report.holder.empty()) {
    text = "held by another program (unknown format)";
  } else if (const std::optional<redis::Holder> holder = redis::parse_holder(report.holder)) {
    if (holder->finished && !report.remaining.is_infinite()) {
      return fmt::format("ran on {} at {}, free again in {}", holder->host,
                         local_time(holder->since), format_duration(left));
    }
    const Duration age = Duration::seconds(std::max<std::int64_t>(
        os::wall_ms() / 1000 - std::clamp<std::int64_t>(holder->since, 0, 1LL << 40), 0));
    text = fmt::format("held by {} (pid {}) for {}", holder->host, holder->pid,
                       age > Duration() ? format_duration(age) : "less than 1s");
  }
  if (report.remaining.is_infinite()) {
    return text + fmt::format(
                      "; it never expires: the key '{}' has no TTL; delete it manually if its "
                      "holder is no longer running",
                      printable(key.get()));
  }
  return text + fmt::format(", lease ends in {}", format_duration(left));
}

std::string holder_text(const core::Lease& lease, const LockKey& key, TimePoint now) {
  const std::optional<core::NodeReport>& report = lease.last_held();
  if (!report) return "held elsewhere";
  const std::uint32_t slots = lease.config().slots;
  const std::string text = holder_text(*report, key, now);
  return slots == 1 ? text
                    : fmt::format("all {} slots are in use; next to expire: {}", slots, text);
}

}  // namespace redlock::report
