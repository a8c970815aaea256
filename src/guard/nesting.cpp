#include "guard/nesting.h"

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/text.h"
#include "core/timing_limits.h"
#include "guard/environment.h"
#include "guard/process.h"
#include "os/procfs.h"
#include "store/token.h"

namespace redlock::guard {
namespace {

/// Whether the run that set the lock variables is alive but not an ancestor: at(1), batch systems
/// and CI agents copy the environment. False if that cannot be determined, as in another container.
///
/// PID 1 counts as an ancestor only through its guard. It also adopts orphans that are not part of
/// its job, and after a container restart, this process can be the PID 1 that an old token names.
bool is_unrelated_run(const core::Origin& outer) {
  const auto pid = static_cast<pid_t>(outer.pid);
  if (!std::string_view(os::process_name(pid).data()).starts_with("redlock-")) return false;

  for (pid_t ancestor = ::getpid(); ancestor > 1;) {
    if (ancestor == pid) return false;
    const os::ProcessStat stat = os::process_stat(ancestor);
    if (stat.state == 0) return false;
    if (stat.parent == pid && os::has_name(ancestor, kProcessName)) return false;
    ancestor = stat.parent;
  }
  return true;
}

/// Whether this process is in the tree of a run, and not a daemon. True if that cannot be
/// determined, as with hidepid.
bool is_part_of_job() {
  for (pid_t child = ::getpid(); child > 1;) {
    const os::ProcessStat stat = os::process_stat(child);
    if (stat.state == 0) return true;

    if (os::has_name(stat.parent, kProcessName) || os::has_name(stat.parent, kJoinedName)) {
      // A guard's first child is COMMAND. The others are orphans, and daemons if they have left the
      // session of its runner.
      pid_t command = 0;
      os::children_of(stat.parent, {&command, 1});
      return child == command || ::getsid(child) == ::getsid(os::process_stat(stat.parent).parent);
    }
    child = stat.parent;
  }
  return false;
}

}  // namespace

Duration outer_ttl(config::GetEnv get_env) {
  const auto ms = parse_integer<std::uint32_t>(or_empty(get_env("REDLOCK_TTL_MS")));
  return ms && is_part_of_job() ? Duration::milliseconds(*ms) : Duration();
}

std::vector<config::LeaseDetails> find_outer_leases(const config::LockConfig& lock,
                                                    config::GetEnv get_env) {
  std::vector<config::LeaseDetails> leases;
  for (std::string outer;; outer += kOuterSuffix) {
    const auto value = [&](const char* variable) { return get_env((variable + outer).c_str()); };
    const char* const key = value("REDLOCK_KEY");
    if (key == nullptr) return leases;
    if (!std::ranges::contains(lock.slot_keys, LockKey(key))) continue;

    const std::string token = or_empty(value("REDLOCK_TOKEN"));
    const core::LockValue lock_value = store::parse_token(token);
    const auto fence = parse_integer<std::uint64_t>(or_empty(value("REDLOCK_FENCE")));
    const auto ttl_ms = parse_integer<std::int64_t>(or_empty(value("REDLOCK_TTL_MS")));
    const Duration ttl = Duration::milliseconds(ttl_ms.value_or(0));
    // Ignore values that redlock-run cannot have set.
    if (!lock_value.is_written_by_run() || !fence || ttl < core::kMinTtl || ttl > core::kMaxTtl)
      continue;
    if (is_unrelated_run(lock_value.origin)) continue;

    const auto slot = parse_integer<std::uint64_t>(or_empty(value("REDLOCK_SLOT")));
    leases.push_back({.name = lock.name,
                      .key = LockKey(key),
                      .token = Token(token),
                      .fence = FencingToken(*fence),
                      .ttl = ttl,
                      .slot = static_cast<std::uint32_t>(slot.value_or(0)),
                      .occurrence = or_empty(value("REDLOCK_OCCURRENCE"))});
  }
}

config::Config joined_config(config::Config config, const config::LeaseDetails& outer) {
  config.lock.outer_lease = outer;
  config.lock.slot_keys = {outer.key};

  if (config.lock.timing.ttl != outer.ttl) {
    const Duration kill_after = config.lock.timing.kill_after;
    const Duration connect_timeout = config.lock.timing.connect_timeout;
    config.lock.timing = core::Timing::for_ttl(outer.ttl);
    config.lock.timing.connect_timeout = connect_timeout;

    core::Timing wanted = config.lock.timing;
    wanted.kill_after = kill_after;
    const bool fits = core::check(wanted) == core::TimingError::none;
    if (config.tree.kill_after_given && fits) config.lock.timing = wanted;
  }

  // Disable --min-hold, --once-per and retakes: only the outer run keeps or reacquires the lock.
  config.lock.min_hold = Duration();
  config.lock.once_per = Duration();
  if (config.lock.on_lost == config::OnLost::retake) config.lock.on_lost = config::OnLost::stop;
  return config;
}

}  // namespace redlock::guard
