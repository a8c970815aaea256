// Cron starts a job on several hosts at once, with distant or faulty servers.
#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "sim/simulator/host.h"
#include "sim/simulator/simulation.h"
#include "sim/simulator/world.h"
#include "support/runner/test_size.h"

namespace redlock::sim {
namespace {

using Faults = std::function<void(World&)>;

/// Starts a 100 ms job on all hosts within 20 ms and runs the simulation to completion.
Report start_together(const Plan& plan, const Faults& faults = {}, Duration wait = {}) {
  World world(plan);
  if (faults) faults(world);
  Command command;
  command.wait = wait;
  command.job.duration = Duration::milliseconds(100);
  for (const auto& host : world.hosts) {
    world.schedule.in(world.rng.ms_between(0, 20), [&] { host->begin(command); });
  }
  while (world.step(TimePoint() + Duration::seconds(120))) continue;
  return {world.checks.violations(), 0, {}, world.counts};
}

std::string violation_of(const Report& report) {
  return report.violations.empty() ? "" : report.violations.front().text;
}

Plan sites(std::size_t count, int round_trip_ms, int ttl_seconds = 30) {
  Plan plan;
  plan.servers = plan.hosts = count;
  plan.timing = core::Timing::for_ttl(Duration::seconds(ttl_seconds));
  plan.site_round_trip = Duration::milliseconds(round_trip_ms);
  return plan;
}

/// One to five servers, one to eight hosts, and a random TTL and latency.
Plan random_fleet(std::uint64_t seed) {
  Rng rng(seed * 2 + 1);
  const int ttl = rng.one_in(2) ? 30 : 3;
  const int round_trip = rng.one_in(2) ? 0 : static_cast<int>(rng.between(1, 200));
  Plan plan = sites(static_cast<std::size_t>(rng.between(1, 5)), round_trip, ttl);
  plan.hosts = static_cast<std::size_t>(rng.between(1, 8));
  plan.seed = seed;
  return plan;
}

/// Each server stalls, restarts or loses replies for up to `max`. A minority may stay down.
Faults outages(Duration max) {
  return [max](World& world) {
    Rng& rng = world.rng;
    for (const auto& server : world.servers) {
      const bool permanent =
          server->index >= core::quorum_of(world.servers.size()) && rng.one_in(2);
      const TimePoint until = permanent ? TimePoint::never() : TimePoint() + rng.up_to(max);
      if (rng.one_in(3)) {
        server->hang(until);
      } else if (rng.one_in(2)) {
        server->crash(Memory::kept);
        if (!permanent) world.schedule.in(rng.ms_between(0, 900), [&server] { server->start(); });
      } else {
        world.for_links_of(server->index, [&](Link& link) {
          world.schedule.in(rng.ms_between(0, 50),
                            [&link, until] { link.block(Direction::inbound, until); });
        });
      }
    }
  };
}

/// At least one slot is free, but too few servers can grant it, for as long as the runs retry.
void refuse_writes(World& world) {
  Rng& rng = world.rng;
  const auto held = static_cast<std::uint32_t>(rng.between(0, world.plan.slots - 1));
  const auto fault = static_cast<WriteFault>(rng.between(0, 2));
  for (const auto& server : world.servers) {
    for (std::uint32_t slot = 0; slot < held; ++slot)
      server->set_foreign_key(Duration::seconds(600), slot);

    const bool is_spared = server->index + 1 < core::quorum_of(world.servers.size());
    if (is_spared && rng.one_in(2)) continue;
    server->fail_writes(fault, TimePoint::never());
  }
}

TEST_CASE("three distant sites run the job exactly once in each of many starts") {
  for (const int round_trip : {80, 200, 400}) {
    Plan plan = sites(3, round_trip);
    for (plan.seed = 1; plan.seed <= test::full_or_quick(10'000U, 500U); ++plan.seed) {
      INFO(round_trip, " ms, seed ", plan.seed);
      const Report report = start_together(plan);
      REQUIRE(violation_of(report) == "");
      REQUIRE(report.counts.jobs == 1);
    }
  }
}

TEST_CASE("distant sites run the job with a short ttl, with a wait, and with five servers") {
  for (Plan plan : {sites(3, 400, 3), sites(5, 400), sites(5, 400, 5)}) {
    for (plan.seed = 1; plan.seed <= test::full_or_quick(500U, 100U); ++plan.seed) {
      INFO(plan.servers, " sites, seed ", plan.seed);
      const Report report =
          start_together(plan, {}, Duration::seconds(plan.seed % 2 == 0 ? 0 : 10));
      REQUIRE(violation_of(report) == "");
      REQUIRE(report.counts.jobs > 0);
    }
  }
}

TEST_CASE("distant sites that compete for slots do not collide repeatedly") {
  for (const int round_trip : {200, 400}) {
    Plan plan = sites(3, round_trip);
    plan.slots = 2;
    for (plan.seed = 1; plan.seed <= test::full_or_quick(1'000U, 200U); ++plan.seed) {
      INFO(round_trip, " ms, seed ", plan.seed);
      const Report report = start_together(plan, {}, Duration::seconds(plan.seed % 2 == 0 ? 0 : 5));
      REQUIRE(violation_of(report) == "");
      REQUIRE(report.counts.jobs > 0);
    }
  }
}

TEST_CASE("two distant waiters both get a free slot while the third server is down") {
  Plan plan = sites(3, 80);
  plan.hosts = plan.slots = 2;
  // Both slots become free at once, so the waiters retry together and split the vote.
  const Faults third_is_down = [](World& world) {
    for (const auto& server : world.servers) {
      for (const std::uint32_t slot : {0U, 1U}) server->set_foreign_key(Duration::seconds(1), slot);
    }
    world.servers[2]->crash(Memory::kept);
  };
  for (plan.seed = 1; plan.seed <= test::full_or_quick(1'000U, 200U); ++plan.seed) {
    CAPTURE(plan.seed);
    const Report report = start_together(plan, third_is_down, Duration::seconds(5));
    REQUIRE(violation_of(report) == "");
    REQUIRE(report.counts.jobs == 2);
  }
}

TEST_CASE("the job runs after any outage that ends within the connect timeout") {
  for (std::uint64_t seed = 1; seed <= test::full_or_quick(10'000U, 500U); ++seed) {
    CAPTURE(seed);
    const Report report = start_together(random_fleet(seed), outages(Duration::seconds(12)));
    REQUIRE(violation_of(report) == "");
    REQUIRE(report.counts.jobs > 0);
  }
}

TEST_CASE("a run missed because of a longer outage is always reported") {
  int missed = 0;
  for (std::uint64_t seed = 1; seed <= test::full_or_quick(10'000U, 500U); ++seed) {
    CAPTURE(seed);
    const Report report = start_together(random_fleet(seed), outages(Duration::seconds(20)),
                                         Duration::seconds(seed % 2 == 0 ? 0 : 10));
    REQUIRE(violation_of(report) == "");
    if (report.counts.jobs == 0) ++missed;
  }
  CHECK(missed > 0);
}

TEST_CASE("a run missed because the servers refuse writes is always reported") {
  for (std::uint64_t seed = 1; seed <= test::full_or_quick(2'000U, 200U); ++seed) {
    CAPTURE(seed);
    Plan plan = random_fleet(seed);
    plan.slots = static_cast<std::uint32_t>(1 + seed % kMaxSlots);
    const Report report =
        start_together(plan, refuse_writes, Duration::seconds(seed % 2 == 0 ? 0 : 3));
    REQUIRE(violation_of(report) == "");
    REQUIRE(report.counts.jobs == 0);
  }
}

TEST_CASE("the checks detect hosts that give up early, and failures that are not reported") {
  Plan plan = sites(3, 400);
  plan.broken.gives_up_early = true;
  CHECK(violation_of(start_together(plan)).starts_with("missed run"));
  plan.broken.unavailable_reported_as = core::Ending::held;
  const std::vector<Violation> violations = start_together(plan).violations;
  CHECK(std::ranges::count(violations, Check::false_held, &Violation::check) == 3);
  CHECK(std::ranges::count(violations, Check::silent_miss, &Violation::check) == 1);
}

}  // namespace
}  // namespace redlock::sim
