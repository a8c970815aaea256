// Cron starts a job on several hosts at once, with distant or faulty servers.
#include <doctest/doctest.h>

#include <functional>
#include <string>

#include "sim/host.h"
#include "sim/night.h"
#include "sim/world.h"
#include "support/whole.h"

TEST_SUITE_BEGIN("sim.liveness");

namespace redlock::sim {
namespace {

using Faults = std::function<void(World&)>;

/// Starts a job of 100 ms on all hosts within 20 ms, and runs the world to its end.
Report start_together(const Plan& plan, const Faults& faults = {}, Duration wait = {}) {
  World world(plan);
  if (faults) faults(world);
  Command command;
  command.wait = wait;
  command.job.takes = Duration::milliseconds(100);
  for (const auto& host : world.hosts) {
    world.schedule.in(world.chance.ms_between(0, 20), [&] { host->begin(command); });
  }
  while (world.checks.violations().empty() && world.step(TimePoint() + Duration::seconds(120)))
    continue;
  return {world.checks.violations(), 0, {}, world.counts};
}

std::string violation_of(const Report& report) {
  return report.violations.empty() ? "" : report.violations.front().text;
}

Plan sites(std::size_t count, int round_trip_ms, int ttl_seconds = 30) {
  Plan plan;
  plan.nodes = plan.hosts = count;
  plan.timing = core::Timing::for_ttl(Duration::seconds(ttl_seconds));
  plan.site_round_trip = Duration::milliseconds(round_trip_ms);
  return plan;
}

/// One to five servers, one to eight hosts, and some ttl and distance.
Plan some_fleet(std::uint64_t seed) {
  Chance chance(seed * 2 + 1);
  const int ttl = chance.one_in(2) ? 30 : 3;
  const int round_trip = chance.one_in(2) ? 0 : static_cast<int>(chance.between(1, 200));
  Plan plan = sites(static_cast<std::size_t>(chance.between(1, 5)), round_trip, ttl);
  plan.hosts = static_cast<std::size_t>(chance.between(1, 8));
  plan.seed = seed;
  return plan;
}

/// Each server stalls, restarts or loses replies for up to `max`. A minority may stay down.
Faults outages(Duration max) {
  return [max](World& world) {
    Chance& chance = world.chance;
    for (const auto& node : world.nodes) {
      const bool for_ever = node->index >= core::quorum_of(world.nodes.size()) && chance.one_in(2);
      const TimePoint until = for_ever ? TimePoint::never() : TimePoint() + chance.up_to(max);
      if (chance.one_in(3)) {
        node->hang(until);
      } else if (chance.one_in(2)) {
        node->crash(Memory::kept);
        if (!for_ever) world.schedule.in(chance.ms_between(0, 900), [&node] { node->start(); });
      } else {
        world.for_links_of(node->index, [&](Link& link) {
          world.schedule.in(chance.ms_between(0, 50),
                            [&link, until] { link.silence(Way::back, until); });
        });
      }
    }
  };
}

TEST_CASE("three distant sites run the job exactly once in each of 10,000 starts") {
  for (const int round_trip : {80, 200, 400}) {
    Plan plan = sites(3, round_trip);
    for (plan.seed = 1; plan.seed <= 10'000; ++plan.seed) {
      INFO(round_trip, " ms, seed ", plan.seed);
      const Report report = start_together(plan);
      REQUIRE(violation_of(report) == "");
      REQUIRE(report.counts.jobs == 1);
    }
  }
}

TEST_CASE("distant sites run the job with a short ttl, with a wait, and with five servers") {
  for (Plan plan : {sites(3, 400, 3), sites(5, 400), sites(5, 400, 5)}) {
    for (plan.seed = 1; plan.seed <= 500; ++plan.seed) {
      INFO(plan.nodes, " sites, seed ", plan.seed);
      const Report report =
          start_together(plan, {}, Duration::seconds(plan.seed % 2 == 0 ? 0 : 10));
      REQUIRE(violation_of(report) == "");
      REQUIRE(report.counts.jobs > 0);
    }
  }
}

TEST_CASE("distant sites that compete for slots do not collide in step") {
  for (const int round_trip : {200, 400}) {
    Plan plan = sites(3, round_trip);
    plan.slots = 2;
    for (plan.seed = 1; plan.seed <= 1'000; ++plan.seed) {
      INFO(round_trip, " ms, seed ", plan.seed);
      const Report report = start_together(plan, {}, Duration::seconds(plan.seed % 2 == 0 ? 0 : 5));
      REQUIRE(violation_of(report) == "");
      REQUIRE(report.counts.jobs > 0);
    }
  }
}

TEST_CASE("the job runs after any outage that ends within the budget") {
  for (std::uint64_t seed = 1; seed <= test::whole_or(10'000U, 2'000U); ++seed) {
    CAPTURE(seed);
    const Report report = start_together(some_fleet(seed), outages(Duration::seconds(12)));
    REQUIRE(violation_of(report) == "");
    REQUIRE(report.counts.jobs > 0);
  }
}

TEST_CASE("a run that a longer outage prevents is never missed silently") {
  int missed = 0;
  for (std::uint64_t seed = 1; seed <= test::whole_or(10'000U, 2'000U); ++seed) {
    CAPTURE(seed);
    const Report report = start_together(some_fleet(seed), outages(Duration::seconds(20)),
                                         Duration::seconds(seed % 2 == 0 ? 0 : 10));
    REQUIRE(violation_of(report) == "");
    if (report.counts.jobs == 0) ++missed;
  }
  CHECK(missed > 0);
}

TEST_CASE("the checks detect hosts that give up early, and failures that are not reported") {
  Plan plan = sites(3, 400);
  plan.broken.gives_up_early = true;
  CHECK(violation_of(start_together(plan)).starts_with("missed run"));
  plan.broken.failures_are_silent = true;
  CHECK(violation_of(start_together(plan)).starts_with("silent miss"));
}

}  // namespace
}  // namespace redlock::sim

TEST_SUITE_END();
