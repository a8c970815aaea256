// Counts the mail of a fleet whose servers and network are healthy. SIM_SEEDS sets the number of
// fleets, whose seeds start at 1; SIM_SEED=N repeats one with its trace.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <optional>
#include <string>

#include "sim/simulator/run_until.h"
#include "support/runner/test_size.h"

namespace redlock::sim {
namespace {

/// Longer than three attempts of a job, plus the delay of a late host.
constexpr Duration kFleetPeriod = Duration::seconds(30);

Plan fleet_plan(std::uint64_t seed) {
  static constexpr std::size_t kServers[] = {1, 3, 5};
  static constexpr std::int64_t kTtls[] = {3, 10, 30};
  Rng rng(seed * 2 + 1);
  Plan plan;
  plan.seed = seed;
  plan.servers = kServers[rng.draw() % 3];
  plan.hosts = static_cast<std::size_t>(rng.between(3, 6));
  plan.timing = core::Timing::for_ttl(Duration::seconds(kTtls[rng.draw() % 3]));
  plan.max_delay = rng.ms_between(1, 20);
  return plan;
}

void for_random_fleets(const std::function<void(World&)>& test) {
  const char* const seeds = std::getenv("SIM_SEEDS");
  const char* const one = std::getenv("SIM_SEED");
  std::uint64_t count = seeds != nullptr ? std::stoull(seeds) : test::full_or_quick(1500U, 300U);
  if (one != nullptr) count = 1;
  const std::uint64_t first = one != nullptr ? std::stoull(one) : 1;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    INFO("SIM_SEED=", seed);
    World world(fleet_plan(seed), one != nullptr);
    world.end_faults();
    test(world);
  }
}

std::string fleet_trace(const World& world) {
  std::string text;
  for (const std::string& line : world.trace.lines()) text += line + "\n";
  return text;
}

/// Like cron, except that a host has only one run at a time.
void start_if_idle(World& world, Host& host, TimePoint when, const Command& command) {
  world.schedule.at(when, [&host, command] {
    if (host.run() == nullptr) host.begin(command);
  });
}

/// Each host starts on time, late, or repeatedly. Some wait for a few seconds plus `extra_wait`.
void start_on_hosts(World& world, std::size_t first_host, TimePoint due, Command command,
                    Duration extra_wait = {}) {
  Rng& rng = world.rng;
  for (std::size_t i = first_host; i < world.hosts.size(); ++i) {
    command.wait = rng.one_in(3) ? rng.ms_between(1000, 4000) + extra_wait : Duration();
    TimePoint when = due + (rng.one_in(3) ? rng.ms_between(0, 3000) : rng.ms_between(0, 10));
    for (int left = rng.one_in(4) ? 4 : 1; left > 0; --left) {
      start_if_idle(world, *world.hosts[i], when, command);
      when = when + rng.ms_between(0, 2000);
    }
  }
}

Command fleet_command(int period, Duration duration) {
  return {.wait = Duration(),
          .job = {.duration = duration, .max_start_delay = Duration::milliseconds(3)},
          .occurrence = std::to_string(period),
          .max_starts = 1};
}

/// The second and third occurrence are due while the job of the first is still running.
void run_overrunning_job(World& world) {
  start_if_idle(world, *world.hosts[0], TimePoint(), fleet_command(0, kFleetPeriod * 3));
  for (int period = 1; period < 3; ++period)
    start_on_hosts(world, 1, TimePoint() + kFleetPeriod * period, fleet_command(period, {}));
  run_until(world, TimePoint() + kFleetPeriod * 4);
  world.checks.reports.check_all_reported();
}

/// `retry_wait` extends the waits for a job that fails and is started again.
void check_healthy_fleet(World& world, Duration retry_wait) {
  Rng& rng = world.rng;
  std::optional<Command> finished;
  for (int period = 0; period < 4; ++period) {
    const TimePoint due = TimePoint() + kFleetPeriod * period + Duration::seconds(1);
    Command command = fleet_command(period, rng.ms_between(0, rng.one_in(2) ? 20 : 3000));
    command.job.status = rng.one_in(3) ? 1 : 0;
    command.max_starts = static_cast<std::uint32_t>(rng.between(1, 3));
    const bool paused = rng.one_in(6);
    world.schedule.at(due - Duration::seconds(1), [&world, paused] {
      for (const auto& server : world.servers)
        paused ? server->pause_job(Duration::infinite()) : server->resume_job();
    });
    // A host whose clock is slightly behind still polls for the previous occurrence.
    if (finished) start_if_idle(world, *world.hosts[0], due, *finished);
    const bool retried = command.job.status != 0 && command.max_starts > 1;
    start_on_hosts(world, finished ? 1 : 0, due, command, retried ? retry_wait : Duration());
    const bool finishes = !paused && !retried;
    finished = finishes ? std::optional(command) : std::nullopt;
  }
  run_until(world, TimePoint() + kFleetPeriod * 5);
  world.checks.reports.check_all_reported();
  REQUIRE_MESSAGE(world.checks.violations().empty(), fleet_trace(world));
  REQUIRE_MESSAGE(world.mail.all().empty(), fleet_trace(world));
}

TEST_CASE("a healthy fleet prints nothing") {
  // Exemption: a wait that expires between two attempts, before the next holder has recorded its
  // start, is reported as a dropped occurrence. These waits therefore outlast all attempts.
  for_random_fleets([](World& world) { check_healthy_fleet(world, Duration::seconds(10)); });
}

TEST_CASE("a wait that expires while the lock changes hands prints nothing") {
  for (const std::uint64_t seed : {2353289405U, 2549869035U}) {
    World world(fleet_plan(seed), true);
    world.end_faults();
    check_healthy_fleet(world, Duration());
  }
}

TEST_CASE("exactly one host reports the occurrences that an overrunning job blocks") {
  for_random_fleets([](World& world) {
    run_overrunning_job(world);
    REQUIRE_MESSAGE(world.checks.violations().empty(), fleet_trace(world));
    REQUIRE_MESSAGE(world.mail.all().size() == 1, fleet_trace(world));
    REQUIRE(world.mail.all().front().kind == Mail::Kind::dropped);
  });
}

TEST_CASE("every host reports a blocked occurrence if the servers lose their notices") {
  Plan plan = fleet_plan(1);
  plan.broken.notices_are_lost = true;
  World world(plan);
  run_overrunning_job(world);
  CHECK(world.mail.all().size() >= plan.hosts - 1);
}

}  // namespace
}  // namespace redlock::sim
