// Contention without faults: handoff is fast and in arrival order, and the server load per run does
// not depend on the number of waiters.
#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

constexpr Duration kJob = Duration::milliseconds(30);
/// Longer than a request, so that all servers see the same arrival order.
constexpr Duration kArrivalInterval = Duration::milliseconds(15);

struct HandoffStats {
  /// The longest gap between consecutive jobs.
  Duration slowest;
  /// Per run, summed over all servers.
  double requests = 0;
  /// The number of jobs that ran out of arrival order.
  int overtaken = 0;
};

Plan plan_of(std::size_t servers, std::size_t hosts) {
  Plan plan;
  plan.servers = servers;
  plan.hosts = hosts;
  plan.timing = core::Timing::for_ttl(Duration::seconds(30));
  plan.max_delay = Duration::milliseconds(1);
  plan.max_connect_time = Duration::milliseconds(1);
  return plan;
}

HandoffStats measure_handoff(const Plan& plan, Duration between_arrivals = kArrivalInterval) {
  World world(plan);
  world.end_faults();
  std::size_t finished = 0;
  world.on_run_over = [&finished](Host&) { ++finished; };
  for (std::size_t i = 0; i < plan.hosts; ++i) {
    Command command;
    command.job.duration = kJob;
    world.schedule.in(between_arrivals * static_cast<std::int64_t>(i),
                      [&world, i, command] { world.hosts[i]->begin(command); });
  }
  const TimePoint end = TimePoint() + Duration::seconds(600);
  while (finished < plan.hosts && world.checks.violations().empty() && world.step(end)) {
  }
  CHECK(finished == plan.hosts);
  for (const Violation& violation : world.checks.violations()) FAIL_CHECK(violation.text);
  std::vector<const Host*> order;
  for (const auto& host : world.hosts) order.push_back(host.get());
  std::sort(order.begin(), order.end(),
            [](const Host* a, const Host* b) { return a->job_began < b->job_began; });
  HandoffStats result;
  for (std::size_t i = 1; i < order.size(); ++i) {
    result.slowest = std::max(result.slowest, order[i]->job_began - order[i - 1]->job_ended);
    result.overtaken += order[i]->index < order[i - 1]->index ? 1 : 0;
  }
  result.requests =
      static_cast<double>(world.counts.requests) / static_cast<double>(world.counts.runs);
  return result;
}

TEST_CASE("handoff takes a few round trips and follows arrival order") {
  for (const std::size_t servers : {1U, 3U, 5U}) {
    CAPTURE(servers);
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      CAPTURE(seed);
      Plan plan = plan_of(servers, 20);
      plan.seed = seed;
      const HandoffStats result = measure_handoff(plan);
      CHECK(result.slowest < Duration::milliseconds(servers == 1 ? 15 : 60));
      // A host that arrives during a handoff may bypass the queue.
      CHECK(result.overtaken <= 4);
    }
  }
}

TEST_CASE("handoff stays fast when the servers' wait queues differ in order") {
  for (const std::size_t servers : {3U, 5U}) {
    CAPTURE(servers);
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      CAPTURE(seed);
      Plan plan = plan_of(servers, 20);
      plan.seed = seed;
      const HandoffStats result = measure_handoff(plan, Duration());
      CHECK(result.slowest < Duration::milliseconds(1000));
      CHECK(result.requests < 8 * static_cast<double>(servers));
    }
  }
}

TEST_CASE("the number of requests per run does not grow with the number of waiters") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    const double few = measure_handoff(plan_of(servers, 10)).requests;
    const double many = measure_handoff(plan_of(servers, 200)).requests;
    CHECK(few <= 5 * static_cast<double>(servers));
    CHECK(many <= few * 1.5);
  }
}

TEST_CASE("handoff takes over a second if notifications or queue entries are lost") {
  for (const auto broken : {&Defects::notifications_are_lost, &Defects::registrations_are_lost}) {
    Plan plan = plan_of(1, 5);
    plan.broken.*broken = true;
    CHECK(measure_handoff(plan).slowest > Duration::seconds(1));
  }
}

}  // namespace
}  // namespace redlock::sim
