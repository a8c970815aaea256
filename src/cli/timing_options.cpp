// Combines --ttl with the options whose defaults depend on it.
#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "base/assert.h"
#include "base/duration.h"
#include "base/wall_time.h"
#include "cli/settings.h"
#include "config/further_starts.h"

namespace redlock::cli {
namespace {

/// With a shorter --max-delay, the long lease of a dead holder could outlast the time for retries.
constexpr Duration kLongRetryWindow = Duration::seconds(3600);

/// Returns `timing` with the timeouts that the user has chosen.
core::Timing with_options(const Settings& settings, core::Timing timing) {
  timing.node_timeout = settings.node_timeout.value_or(timing.node_timeout);
  timing.renew_interval = core::renew_interval_for(timing.ttl, timing.node_timeout);
  timing.strict_node_timeout = settings.node_timeout.has_value();
  timing.connect_timeout = settings.connect_timeout.value_or(timing.connect_timeout);
  timing.kill_after = settings.kill_after.value_or(timing.kill_after);
  timing.kill_margin = settings.kill_margin.value_or(timing.kill_margin);
  return timing;
}

bool is_valid_ttl(const Settings& settings, Duration ttl) {
  return core::check(with_options(settings, core::Timing::for_ttl(ttl))) == core::TimingError::none;
}

/// Whether the TTL is `auto` without that option. A lease that is longer than --min-uptime would
/// allow an overlap.
bool defaults_to_auto(const Settings& settings) {
  if (settings.min_uptime > Duration()) return false;

  const bool has_retries = settings.schedule && config::allows_retries(settings.lock);
  return !has_retries || settings.lock.occurrence.max_delay >= kLongRetryWindow;
}

/// The TTL that `auto` selects on one server: by the schedule, or else that of an outer run.
Duration auto_ttl(const Settings& settings, Duration outer_ttl) {
  const core::StartDetails& times = settings.lock.occurrence.details;
  if (settings.schedule) return core::auto_ttl_for(to_duration(times.next_due - times.due));
  if (settings.action != config::Action::run) return core::kDefaultTtl;
  return std::clamp(outer_ttl, core::kDefaultTtl, core::kMaxAutoTtl);
}

/// Finds the shortest TTL, in whole seconds, that fits the other options; kMaxTtl must fit them.
/// Binary search works because the sum of the defaults grows more slowly than the TTL.
int shortest_ttl_seconds(const Settings& settings) {
  constexpr int kMaxSeconds = whole_seconds(core::kMaxTtl).count();
  const auto is_too_short = [&settings](int seconds) {
    return !is_valid_ttl(settings, Duration::seconds(seconds));
  };
  return *std::ranges::partition_point(std::views::iota(1, kMaxSeconds + 1), is_too_short);
}

std::string timing_error_text(const Settings& settings, core::TimingError error) {
  RR_ASSERT(error != core::TimingError::ttl_out_of_range);  // checked when --ttl is stored
  const core::Timing& timing = settings.lock.timing;
  if (!is_valid_ttl(settings, core::kMaxTtl)) {
    const char* longest =
        timing.kill_after >= timing.kill_margin ? "--kill-after" : "--kill-margin";
    if (timing.node_timeout * 2 >= std::max(timing.kill_after, timing.kill_margin))
      longest = "--node-timeout";
    return fmt::format(
        "{} is too long for any --ttl, because it must end within the lease; lower it", longest);
  }

  const std::string remedy = fmt::format("use --ttl {}s or more", shortest_ttl_seconds(settings));
  if (error == core::TimingError::node_timeout_too_long) {
    return fmt::format(
        "--node-timeout {} must be shorter than the renewal interval of {}; lower it, or {}",
        format_duration(timing.node_timeout), format_duration(timing.renew_interval), remedy);
  }
  return fmt::format(
      "a ttl of {} is too short for renewal interval {} + 2 x node timeout {} + --kill-after {} "
      "+ --kill-margin {} + drift {}; lower these, or {}",
      format_duration(timing.ttl), format_duration(timing.renew_interval),
      format_duration(timing.node_timeout), format_duration(timing.kill_after),
      format_duration(timing.kill_margin), format_duration(timing.drift()), remedy);
}

void check_timing(const Settings& settings) {
  const core::Timing& timing = settings.lock.timing;
  if (timing.node_timeout == Duration()) fail("--node-timeout must be greater than 0");
  if (timing.connect_timeout == Duration()) {
    fail("--connect-timeout must be greater than 0; use inf for no limit");
  }

  const core::TimingError error = core::check(timing);
  if (error != core::TimingError::none)
    fail(timing_error_text(settings, error), config::kExitConfig);
}

}  // namespace

void resolve_timing(Settings& settings, Duration outer_ttl) {
  config::LockConfig& lock = settings.lock;
  // Several servers tolerate a reboot anyway, and a longer TTL would raise the --min-uptime that
  // all jobs need.
  const bool is_auto = !settings.ttl && settings.servers.urls.size() == 1 &&
                       (settings.requests_auto_ttl || defaults_to_auto(settings));
  const core::Timing defaults =
      is_auto ? core::Timing::for_auto_ttl(auto_ttl(settings, outer_ttl))
              : core::Timing::for_ttl(settings.ttl.value_or(core::kDefaultTtl));
  lock.timing = with_options(settings, defaults);
  if (is_auto && !settings.schedule)
    lock.scheduled_timing = with_options(settings, core::Timing::for_auto_ttl(core::kMaxAutoTtl));

  const Duration default_uptime = settings.servers.urls.size() >= 3 ? lock.timing.ttl : Duration();
  lock.min_uptime = settings.min_uptime.value_or(default_uptime);
  settings.tree.kill_after_given = settings.kill_after.has_value();
  settings.inspect.outage_wait = settings.connect_timeout.value_or(Duration::infinite());

  check_timing(settings);
}

}  // namespace redlock::cli
