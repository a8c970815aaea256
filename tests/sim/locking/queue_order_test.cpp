// Callers that repeat a short job get the lock in the order of their arrival, even if the servers
// are distant and only a bare quorum of them works.
#include <doctest/doctest.h>

#include <algorithm>
#include <span>
#include <vector>

#include "sim/simulator/world.h"
#include "support/runner/seed.h"
#include "support/runner/test_size.h"

namespace redlock::sim {
namespace {

constexpr std::size_t kCallers = 4;
constexpr Duration kStartInterval = Duration::milliseconds(250);
/// The first runs can split votes, and reach the servers in different orders. The queues have
/// recovered from that by this time.
constexpr TimePoint kSettledAt = TimePoint() + Duration::seconds(10);
/// A run has joined the queues within this time.
constexpr Duration kJoinTime = Duration::milliseconds(400);

struct Wait {
  TimePoint began;
  TimePoint ended;
};

/// Each server is in its own site. A minority is down or hung, unless the seed selects none.
Plan sites_plan(std::uint64_t seed) {
  Rng rng(seed);
  Plan plan;
  plan.seed = seed;
  plan.hosts = kCallers;
  plan.timing = core::Timing::for_ttl(core::kDefaultTtl);
  plan.servers = static_cast<std::size_t>(rng.between(0, 2)) * 2 + 1;
  plan.failed_servers = rng.one_in(4) ? 0 : plan.servers / 2;
  plan.fault_scope = FaultScope::minority;
  plan.fault_period = Duration::seconds(60);
  plan.max_delay = plan.max_connect_time = Duration::milliseconds(2);
  plan.site_round_trip = rng.ms_between(0, 80);
  return plan;
}

/// Lets each caller repeat a job of 0.15 s with -w 3s. Returns the waits that have begun after
/// kSettledAt, and checks that each of them gets the lock.
std::vector<Wait> run_callers(const Plan& plan) {
  World world(plan);
  for (const auto& server : std::span(world.servers).last(plan.failed_servers)) {
    if (world.rng.one_in(2)) {
      server->crash(Memory::kept);
    } else {
      server->hang(TimePoint::never());
    }
  }

  const Command command{.wait = Duration::seconds(3),
                        .job = {.duration = Duration::milliseconds(150)}};
  const auto begin_in = [&](Duration delay, Host& host) {
    world.schedule.in(delay, [&host, &command] { host.begin(command); });
  };
  for (const auto& host : world.hosts)
    begin_in(kStartInterval * static_cast<std::int64_t>(host->index), *host);

  std::vector<Wait> waits;
  world.on_run_over = [&](Host& host) {
    begin_in(world.rng.ms_between(0, 50), host);
    if (host.began() < kSettledAt) return;
    REQUIRE(host.verdict->is_success());
    waits.push_back({host.began(), host.job_began});
  };
  while (world.checks.violations().empty() && world.step(kSettledAt + Duration::seconds(15))) {
  }
  for (const Violation& violation : world.checks.violations()) FAIL_CHECK(violation.text);
  return waits;
}

TEST_CASE("a queued waiter is not overtaken, on one server, a full quorum or a bare one") {
  const std::uint64_t first = test::test_seed();
  for (std::uint64_t seed = first; seed < first + test::full_or_quick(300U, 30U); ++seed) {
    CAPTURE(seed);
    const std::vector<Wait> waits = run_callers(sites_plan(seed));
    for (const Wait& wait : waits) {
      const auto overtakes = [&wait](const Wait& other) {
        return other.began > wait.began + kJoinTime && other.ended < wait.ended;
      };
      REQUIRE(std::ranges::count_if(waits, overtakes) == 0);
    }
    CHECK(waits.size() > 30);
  }
}

}  // namespace
}  // namespace redlock::sim
