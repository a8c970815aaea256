// Decides how long a run waits, from -w, -n, --connect-timeout, --schedule, --max-delay and
// --on-error. "Unavailable servers" in redlock-run(1) has the same rules as a table.
#include <algorithm>

#include "base/wall_time.h"
#include "cli/settings.h"
#include "config/further_starts.h"
#include "schedule/occurrence.h"

namespace redlock::cli {
namespace {

using core::WaitLimit;
using Source = WaitLimit::Source;

/// By default, a scheduled run retries for this long. That covers a reboot or a failover, and is
/// well within the default tolerance of --overdue.
constexpr Duration kScheduledOutageLimit = Duration::seconds(5LL * 60);
/// --on-error run stops waiting this long before --max-delay, or halfway if that is later. The rest
/// is needed to end the last attempt and to start COMMAND.
constexpr Duration kFallbackLead = Duration::seconds(1);

core::WaitLimits scheduled_limits(const Settings& settings, core::WaitLimits limits,
                                  WallTimeMs now) {
  const config::LockConfig& lock = settings.lock;
  const core::StartDetails& times = lock.occurrence.details;
  const Duration until_due = to_duration(times.due - now);
  const Duration until_next = to_duration(times.next_due - now);
  limits.lock = std::min(limits.lock, {until_next, Source::next_occurrence});

  // Do not wait if --on-error has a fallback. With several attempts, count from the scheduled time,
  // or polls would pile up during an outage, and then use all attempts at once.
  if (lock.on_error == config::OnError::fail && !settings.connect_timeout) {
    const Duration until_begin = config::allows_retries(lock) ? until_due : Duration();
    limits.outage = {until_begin + kScheduledOutageLimit, Source::schedule};
  }

  // After `useful`, COMMAND could not start any more, or a run for the next occurrence may have.
  WaitLimit useful(until_next - to_duration(schedule::kLookAhead), Source::next_occurrence);
  if (const Duration until_late = lock.occurrence.until_late(now); !until_late.is_infinite()) {
    useful = std::min(useful, {until_late, Source::max_delay});
    if (lock.on_error == config::OnError::run && until_late > Duration())
      limits.fallback = {std::max(until_late - kFallbackLead, until_late / 2), Source::max_delay};
  }
  limits.outage = std::min(limits.outage, useful);

  // -n and -w 0 forbid any wait for a holder.
  const bool has_option =
      std::max(settings.wait_provenance, settings.nonblock_provenance) != Provenance::none;
  if (!has_option || lock.wait > Duration()) limits.expiry = useful;
  limits.is_polled = config::relies_on_polls(lock);

  // Even healthy servers may need the default timeout to tell whether the occurrence is done.
  const WaitLimit least(core::kDefaultConnectTimeout, Source::none);
  limits.answer = std::min(limits.answer, std::max(useful, least));
  return limits;
}

}  // namespace

core::WaitLimits wait_limits(const Settings& settings, WallTimeMs now) {
  core::WaitLimits limits{.lock = {settings.lock.wait, Source::wait}};
  if (settings.connect_timeout)
    limits.outage = limits.answer = {*settings.connect_timeout, Source::connect_timeout};

  if (settings.schedule) return scheduled_limits(settings, limits, now);
  // With -w, add no time beyond it, because -w limits the whole wait, as in flock(1).
  if (!limits.lock.is_none()) limits.outage = {};
  return limits;
}

}  // namespace redlock::cli
