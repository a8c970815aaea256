// A scheduled job starts on several hosts while its servers are unavailable for minutes.
#include <doctest/doctest.h>

#include <cstdint>

#include "core/deadlines.h"
#include "sim/simulator/run_until.h"
#include "support/runner/test_size.h"

namespace redlock::sim::outage {
namespace {

constexpr Duration kLimit = Duration::seconds(300);
constexpr Duration kTtl = Duration::seconds(30);
/// The scheduled time. By then the servers have reached their minimum uptime.
constexpr TimePoint kDue = TimePoint() + kTtl * 2;

Plan fleet(std::uint64_t seed, std::size_t servers, std::size_t hosts) {
  Plan plan;
  plan.seed = seed;
  plan.servers = servers;
  plan.hosts = hosts;
  plan.timing = core::Timing::for_ttl(kTtl);
  if (servers >= 3) plan.min_uptime = kTtl;
  return plan;
}

void start_all(World& world, Duration wait) {
  const Command command{.wait = wait,
                        .job = {.duration = world.rng.ms_between(1, 5000)},
                        .occurrence = "nightly",
                        .max_starts = 1,
                        .outage_limit = kLimit};
  for (const auto& host : world.hosts) {
    world.schedule.at(kDue + world.rng.ms_between(0, 1000),
                      [&host, command] { host->begin(command); });
  }
}

enum class Fault { restart, stall, partition };

/// The server is unavailable from just before the scheduled time until `end`.
void interrupt(World& world, Server& server, Fault fault, TimePoint end) {
  world.schedule.at(kDue - Duration::seconds(1), [&world, &server, fault, end] {
    if (fault == Fault::stall) return server.hang(end);
    if (fault == Fault::partition) {
      return world.for_links_of(server.index,
                                [end](Link& link) { link.block(Direction::both, end); });
    }
    server.crash(Memory::kept);
    if (!end.is_never()) world.schedule.at(end, [&server] { server.start(); });
  });
}

Duration random_wait(World& world) {
  return world.rng.one_in(2) ? Duration() : world.rng.ms_between(1000, 60'000);
}

TEST_CASE("after an outage that ends in time, the job runs once and no host prints an error") {
  for (std::uint64_t seed = 1; seed <= test::full_or_quick(2000U, 300U); ++seed) {
    CAPTURE(seed);
    World world(fleet(seed, 1 + 2 * (seed % 3), 1 + seed % 7));
    // A restarted server also has to reach its minimum uptime.
    const Duration longest = kLimit - world.plan.min_uptime - Duration::seconds(10);
    for (const auto& server : world.servers) {
      const bool stays_down =
          server->index >= core::quorum_of(world.servers.size()) && world.rng.one_in(4);
      interrupt(world, *server, static_cast<Fault>(world.rng.between(0, 2)),
                stays_down ? TimePoint::never() : kDue + world.rng.up_to(longest));
    }
    start_all(world, random_wait(world));
    run_until(world, kDue + kLimit * 2);
    REQUIRE(world.counts.jobs == 1);
    REQUIRE(world.mail.all().empty());
  }
}

TEST_CASE("a host whose request was executed just before a restart is not reported by the others") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    World world(fleet(seed, 1 + 2 * (seed % 2), 3));
    const TimePoint back = kDue + Duration::seconds(2) + world.rng.up_to(kTtl * 3);
    for (const auto& server : world.servers) {
      server->reply_delay = Duration::seconds(2);
      world.schedule.at(kDue + Duration::milliseconds(1200), [&world, &server] {
        world.for_links_of(server->index, [](Link& link) { link.reset_connection(); });
        server->crash(Memory::kept);
        server->reply_delay = Duration();
      });
      world.schedule.at(back, [&server] { server->start(); });
    }
    start_all(world, random_wait(world));
    run_until(world, kDue + kLimit * 2);
    REQUIRE(world.counts.jobs == 1);
    REQUIRE(world.mail.all().empty());
  }
}

TEST_CASE("after a longer outage, every host prints an error at the limit") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    World world(fleet(seed, 1 + 2 * (seed % 2), 3));
    for (const auto& server : world.servers)
      interrupt(world, *server, static_cast<Fault>(seed % 3), TimePoint::never());
    start_all(world, random_wait(world));
    run_until(world, kDue + kLimit - Duration::seconds(2));
    REQUIRE(world.mail.all().empty());
    run_until(world, kDue + kLimit + Duration::seconds(5));
    REQUIRE(world.mail.all().size() == 3);
  }
}

TEST_CASE("a hundred waiting runs spread their requests over several seconds") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    World world(fleet(1, servers, 100));
    const TimePoint back = kDue + Duration::seconds(90);
    for (const auto& server : world.servers) interrupt(world, *server, Fault::restart, back);
    start_all(world, Duration());
    run_until(world, back - Duration::seconds(30));
    std::uint64_t before = world.counts.requests;
    run_until(world, back);
    // Each run makes an attempt at most every two seconds, with an acquire and a release.
    CHECK(world.counts.requests - before <= servers * 100 * 2 * 15);
    before = world.counts.requests;
    run_until(world, back + Duration::seconds(1));
    CHECK(world.counts.requests - before < servers * 100);
    run_until(world, back + world.plan.min_uptime + Duration::seconds(15));
    CHECK(world.counts.jobs == 1);
    CHECK(world.mail.all().empty());
  }
}

}  // namespace
}  // namespace redlock::sim::outage
