// Validates two assumptions of the search: leases with equal text are equivalent regardless of
// start time, and a lease treats its servers symmetrically. Long random walks compare the cache
// with leases that are never merged and use absolute time.
#include <doctest/doctest.h>

#include <array>
#include <optional>
#include <vector>

#include "model/worlds.h"

namespace redlock::model {
namespace {

/// The leases of two clients, without caching.
class Unmerged {
 public:
  explicit Unmerged(World& world) : world_(world) {}

  /// Whether the lease's state and effects match the cached step.
  bool agrees(const World::LoggedInput& logged) {
    std::optional<core::Lease>& lease = leases_[logged.client];
    if (logged.input.kind == Input::begin) {
      lease.emplace(world_.cache().concrete());
      now_[logged.client] = now_[logged.client] + Duration::nanoseconds(123'456'789);
    }
    now_[logged.client] = now_[logged.client] + Duration::nanoseconds(logged.age);
    const core::LeaseInput input = LeaseCache::input_of(*lease, logged.input);
    const core::LeaseEffects effects = lease->step(now_[logged.client], input);
    const std::vector<Effect> converted = LeaseCache::effects_of(*lease, effects);
    const Step& cached = world_.cache().step(logged.before, logged.age, logged.input);
    return LeaseText::serialize(*lease) ==
               LeaseText::serialize(world_.cache().lease(logged.after)) &&
           converted == cached.effects;
  }

 private:
  World& world_;
  std::array<std::optional<core::Lease>, kClients> leases_;
  std::array<TimePoint, kClients> now_;
};

/// Whether the step gives the same result with the servers permuted.
bool is_symmetric(LeaseCache& cache, const World::LoggedInput& logged) {
  if (cache.config().servers == 1) return true;
  constexpr Permutation kOrder = {1, 2, 0};     // new index to old index
  constexpr Permutation kNewIndex = {2, 0, 1};  // old index to new index
  Input input = logged.input;
  if (input.kind == Input::reply || input.kind == Input::link) input.node = kNewIndex[input.node];
  const LeaseId other = cache.permuted(logged.before, kOrder);
  return cache.step(other, logged.age, input).lease == cache.permuted(logged.after, kOrder);
}

/// Returns the number of steps in `walks` random walks, and the number of mismatches.
std::pair<int, int> walk(const Rules& rules, int walks) {
  World world(rules);
  std::vector<World::LoggedInput> logged;
  world.input_log = &logged;
  std::vector<Action> actions;
  std::uint64_t random_bits = 88'172'645'463'325'252ULL;
  int steps = 0;
  int mismatches = 0;
  for (int i = 0; i < walks; ++i) {
    State state = world.initial();
    Unmerged unmerged(world);
    for (world.actions(state, actions); !actions.empty(); world.actions(state, actions)) {
      random_bits ^= random_bits << 13;
      random_bits ^= random_bits >> 7;
      random_bits ^= random_bits << 17;
      world.apply(state, actions[random_bits % actions.size()]);
      for (const World::LoggedInput& one : std::vector(logged)) {
        ++steps;
        if (!unmerged.agrees(one) || !is_symmetric(world.cache(), one)) ++mismatches;
      }
    }
  }
  return {steps, mismatches};
}

Rules with_many_faults() {
  Rules rules = with_clocks();
  rules.runs = 2;
  rules.attempts = 3;
  rules.rounds = 3;
  rules.delays = 20;
  rules.disconnects = 3;
  rules.restarts = 2;
  rules.pauses = 2;
  rules.releases_early = true;
  return rules;
}

TEST_CASE("cached steps match the real lease, also with the servers permuted") {
  const auto [steps, mismatches] = walk(with_many_faults(), test::full_or_quick(20'000, 4'000));
  MESSAGE(steps, " steps compared");
  CHECK(steps > 50'000);
  CHECK(mismatches == 0);
}

TEST_CASE("cached steps match the real lease in runs for an occurrence") {
  for (const std::size_t nodes : {std::size_t{1}, kNodes}) {
    Rules rules = for_occurrence(with_many_faults(), nodes, 2, 4);
    rules.declines = 2;
    rules.releases_early = false;  // or few walks would reach COMMAND
    const auto [steps, mismatches] = walk(rules, test::full_or_quick(1'500, 500));
    CHECK(steps > 5'000);
    CHECK(mismatches == 0);
  }
}

}  // namespace
}  // namespace redlock::model
