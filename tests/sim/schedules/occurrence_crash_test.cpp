// Repeats one run of an occurrence with a crash after each of its events. A second host waits for
// the same occurrence, and a third arrives after both have exited.
#include <doctest/doctest.h>

#include <functional>

#include "sim/simulator/run_until.h"
#include "support/runner/test_size.h"

namespace redlock::sim {
namespace {

struct CrashCase {
  std::size_t servers = 1;
  std::uint32_t max_starts = 0;
  int status = 0;  ///< of the first host's job; the other jobs succeed
};

using Crash = std::function<void(World&)>;

void check_after_crash(const World& world, const CrashCase& test) {
  for (const std::size_t host : {1U, 2U}) {
    const auto& verdict = world.hosts[host]->verdict;
    REQUIRE(verdict);
    if (verdict->is_success() || verdict->ending == core::Ending::already_done) continue;
    if (host == 1 && verdict->ending == core::Ending::lost) {
      CHECK(world.counts.restarts > 0);
      continue;
    }
    CHECK(verdict->ending == core::Ending::exhausted);
    CHECK(test.max_starts <= 1 + world.counts.losses);
  }
  // Only the death of a host can use up an attempt without a job.
  if (world.counts.deaths == 0) CHECK(world.counts.jobs > 0);
}

/// Returns false if the first host exits within `steps` events.
bool crash_after(int steps, const CrashCase& test, const Crash& crash) {
  Plan plan;
  plan.servers = test.servers;
  plan.min_uptime = plan.timing.ttl;
  World world(plan);
  Command command{.job = {}, .occurrence = "X", .max_starts = test.max_starts};
  // Long enough for one renewal.
  command.job.duration = Duration::milliseconds(400);
  for (const std::size_t host : {1U, 2U}) {
    world.schedule.in(Duration::milliseconds(host == 1 ? 100 : 20'000),
                      [&world, host, command] { world.hosts[host]->begin(command); });
  }
  command.job.status = test.status;
  world.hosts[0]->begin(command);
  for (int i = 0; i < steps; ++i) world.step(TimePoint::never());
  const bool running = world.hosts[0]->run() != nullptr;
  crash(world);
  INFO("servers=", test.servers, " attempts=", test.max_starts, " status=", test.status,
       " steps=", steps);
  run_until(world, TimePoint() + Duration::seconds(30));
  check_after_crash(world, test);
  return running;
}

void crash_at_every_step(std::size_t servers, const Crash& crash) {
  for (const CrashCase& test :
       {CrashCase{servers, 0, 0}, {servers, 1, 0}, {servers, 1, 1}, {servers, 2, 1}}) {
    int steps = 0;
    while (crash_after(steps, test, crash)) ++steps;
    CHECK(steps > 15);
  }
}

TEST_CASE("the guarantees of an occurrence hold if the runner is killed at any step") {
  for (const std::size_t servers : {1U, 3U, 5U}) {
    crash_at_every_step(servers, [](World& world) { world.hosts[0]->kill_runner(); });
  }
}

TEST_CASE("the guarantees of an occurrence hold if the host loses power at any step") {
  for (const std::size_t servers : {1U, 3U, 5U}) {
    crash_at_every_step(servers, [](World& world) {
      Host& host = *world.hosts[0];
      for (const auto& link : host.links) link->block(Direction::both, TimePoint::never());
      host.kill_runner();
      host.guard.kill();
    });
  }
}

TEST_CASE("the guarantees of an occurrence hold if any server crashes at any step") {
  for (std::size_t servers = 1; servers <= test::full_or_quick(5U, 3U); servers += 2) {
    for (std::size_t index = 0; index < servers; ++index) {
      for (const Memory memory : {Memory::kept, Memory::lost}) {
        INFO("server=", index + 1, " memory=", memory);
        crash_at_every_step(servers, [index, memory](World& world) {
          Server& server = *world.servers[index];
          server.crash(memory);
          world.schedule.in(Duration::milliseconds(100), [&server] { server.start(); });
        });
      }
    }
  }
}

}  // namespace
}  // namespace redlock::sim
