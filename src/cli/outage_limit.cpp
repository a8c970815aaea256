// Decides how long a run waits for unavailable servers.
#include <algorithm>

#include "cli/settings.h"
#include "schedule/occurrence.h"

namespace redlock::cli {
namespace {

/// By default, a scheduled run retries until this long after its scheduled time. That covers a
/// reboot or a failover, and is well within the default tolerance of --overdue.
constexpr Duration kScheduledOutageLimit = Duration::seconds(5LL * 60);

}  // namespace

Duration outage_limit(const Settings& settings, std::int64_t now_ms) {
  const config::LockConfig& lock = settings.lock;
  if (!settings.schedule) {
    // With -w, add no time beyond it, because -w limits the whole wait, as in flock(1).
    return lock.wait > Duration() ? Duration() : settings.connect_timeout.value_or(Duration());
  }
  const store::StartDetails& times = lock.occurrence.details;
  const Duration until_due = Duration::milliseconds(times.due * 1000 - now_ms);
  const Duration until_next =
      Duration::milliseconds((times.next_due - schedule::kLookAheadSeconds) * 1000 - now_ms);
  // Do not wait if --on-error has a fallback, or for the default server, which may be a mistake.
  const bool waits = !settings.servers.is_default && lock.on_error == config::OnError::fail;
  const Duration wanted =
      settings.connect_timeout.value_or(waits ? until_due + kScheduledOutageLimit : Duration());
  const Duration until_late = lock.occurrence.max_delay.is_infinite()
                                  ? Duration::infinite()
                                  : until_due + lock.occurrence.max_delay;
  return std::max(std::min({wanted, until_late, until_next}), Duration());
}

}  // namespace redlock::cli
