// Combines --ttl with the options whose defaults depend on it.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/assert.h"
#include "base/duration.h"
#include "base/wall_time.h"
#include "cli/settings.h"

namespace redlock::cli {
namespace {

/// Returns `timing` with the timeouts that the user has chosen.
core::Timing with_options(const Settings& settings, core::Timing timing) {
  timing.node_timeout = settings.node_timeout.value_or(timing.node_timeout);
  timing.strict_node_timeout = settings.node_timeout.has_value();
  timing.connect_timeout = settings.connect_timeout.value_or(timing.connect_timeout);
  timing.kill_after = settings.kill_after.value_or(timing.kill_after);
  timing.kill_margin = settings.kill_margin.value_or(timing.kill_margin);
  return timing;
}

bool is_valid_ttl(const Settings& settings, Duration ttl) {
  return core::check(with_options(settings, core::Timing::for_ttl(ttl))) == core::TimingError::none;
}

/// The timing of --ttl auto for a run whose schedule has this `interval`, which is zero without
/// one. Several servers get the default TTL: they tolerate a reboot anyway, and a longer TTL would
/// raise the --min-uptime that all jobs need.
core::Timing auto_timing(const Settings& settings, Duration interval) {
  const bool has_one_server = settings.servers.urls.size() == 1;
  const Duration ttl = has_one_server ? core::auto_ttl_for(interval) : core::kDefaultTtl;
  return with_options(settings, core::Timing::for_auto_ttl(ttl));
}

/// The timing of --ttl auto, if it is valid and has a longer TTL than `ttl`. It is never advised
/// instead of a TTL that the user has chosen, because other jobs may need that one.
std::optional<core::Timing> advised_timing(const Settings& settings, Duration ttl,
                                           Duration interval) {
  if (settings.ttl) return std::nullopt;

  const bool checks_all_jobs = settings.action == config::Action::check && !settings.schedule;
  const core::Timing advised =
      auto_timing(settings, checks_all_jobs ? Duration::infinite() : interval);

  if (advised.ttl <= ttl) return std::nullopt;
  if (core::check(advised) != core::TimingError::none) return std::nullopt;
  return advised;
}

/// Finds the shortest TTL, in whole seconds, that fits the other options; kMaxTtl must fit them.
/// Binary search works because the sum of the defaults grows more slowly than the TTL.
std::int64_t shortest_ttl_seconds(const Settings& settings) {
  std::int64_t invalid = 0;
  std::int64_t valid = core::kMaxTtl.ms() / 1000;
  while (valid - invalid > 1) {
    const std::int64_t middle = (invalid + valid) / 2;
    if (is_valid_ttl(settings, Duration::seconds(middle))) {
      valid = middle;
    } else {
      invalid = middle;
    }
  }
  return valid;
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

void resolve_timing(Settings& settings) {
  config::LockConfig& lock = settings.lock;
  const store::StartDetails& times = lock.occurrence.details;
  const Duration interval = to_duration(times.next_due - times.due);
  if (lock.has_auto_ttl) {
    lock.timing = auto_timing(settings, interval);
  } else {
    const Duration ttl = settings.ttl.value_or(core::kDefaultTtl);
    lock.timing = with_options(settings, core::Timing::for_ttl(ttl));
  }
  lock.auto_timing = advised_timing(settings, lock.timing.ttl, interval);

  const Duration default_uptime = settings.servers.urls.size() >= 3 ? lock.timing.ttl : Duration();
  lock.min_uptime = settings.min_uptime.value_or(default_uptime);
  settings.tree.kill_after_given = settings.kill_after.has_value();
  settings.inspect.waits_for_all = settings.connect_timeout.has_value();

  check_timing(settings);
}

}  // namespace redlock::cli
