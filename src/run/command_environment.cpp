#include "run/command_environment.h"

#include <optional>

#include "guard/environment.h"

namespace redlock::run {
namespace {

config::LeaseDetails own_lease(const config::LockConfig& lock, const store::LeaseParameters& lease,
                               const core::Spawn& spawn) {
  return {.name = lock.name,
          .key = lease.key_of(spawn.attempt),
          .token = lease.token(spawn.attempt),
          .fence = spawn.fence,
          .ttl = lock.timing.ttl,
          .slot = lease.has_slots() ? lease.slot_of(spawn.attempt) + 1 : 0,
          .occurrence = lock.occurrence.id};
}

}  // namespace

std::vector<std::string> command_environment(const config::Config& config, char* const* inherited,
                                             const store::LeaseParameters& lease,
                                             const core::Spawn& spawn) {
  const bool unlocked = spawn.attempt == core::Attempt();
  if (unlocked) {
    auto environment = guard::filter_environment(inherited, {}, config.tree.notify);
    guard::add_occurrence(environment, config.lock.occurrence.id);
    return environment;
  }

  const std::optional<config::LeaseDetails>& outer = config.lock.outer_lease;
  auto environment = guard::filter_environment(inherited, outer, config.tree.notify);
  environment.append_range(
      guard::lock_environment(outer ? *outer : own_lease(config.lock, lease, spawn)));
  return environment;
}

}  // namespace redlock::run
