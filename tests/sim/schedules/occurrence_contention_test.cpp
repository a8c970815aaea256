// Twelve hosts start one occurrence at the same time, while a minority of the servers is unusable.
#include <doctest/doctest.h>

#include <algorithm>
#include <functional>

#include "sim/simulator/run_until.h"
#include "support/runner/test_size.h"

namespace redlock::sim {
namespace {

enum class MinorityFault { none, down, hung, unreachable };

void apply_minority_fault(World& world, MinorityFault fault) {
  if (fault == MinorityFault::none) return world.end_faults();
  for (std::size_t i = 0; i < world.servers.size() / 2; ++i) {
    if (fault == MinorityFault::down) {
      world.servers[i]->crash(Memory::kept);
    } else if (fault == MinorityFault::hung) {
      world.servers[i]->hang(TimePoint::never());
    } else {
      world.for_links_of(i, [](Link& link) { link.block(Direction::both, TimePoint::never()); });
    }
  }
}

void contend_for_occurrence(const Command& command,
                            const std::function<void(const World&)>& check) {
  using enum MinorityFault;
  for (const MinorityFault fault : {none, down, hung, unreachable}) {
    for (std::uint64_t seed = 0; seed < test::full_or_quick(60U, 12U); ++seed) {
      Plan plan;
      plan.seed = seed;
      plan.hosts = 12;
      plan.servers = 1 + seed % 3 * 2;
      plan.timing = core::Timing::for_ttl(Duration::milliseconds(seed % 2 == 0 ? 500 : 30'000));
      INFO("seed=", seed, " fault=", fault);
      World world(plan);
      apply_minority_fault(world, fault);
      for (const auto& host : world.hosts) host->begin(command);
      run_until(world, TimePoint() + Duration::seconds(60));
      check(world);
    }
  }
}

Command contended_command(Duration wait, std::uint32_t max_starts, int status) {
  Command command{.wait = wait, .job = {}, .occurrence = "X", .max_starts = max_starts};
  command.job.duration = Duration::seconds(4);
  command.job.status = status;
  return command;
}

void check_waiters(const World& world) {
  TimePoint job_ended;
  TimePoint ended;
  for (const auto& host : world.hosts) {
    if (!host->job_ended.is_never()) job_ended = std::max(job_ended, host->job_ended);
    ended = std::max(ended, host->ended);
  }
  // An unresponsive server delays the last attempt by at most the node timeout.
  CHECK((ended - job_ended).ms() < world.plan.timing.node_timeout.ms() + 500);
  const auto links = static_cast<std::int64_t>(world.plan.hosts * world.plan.servers);
  const std::int64_t per_link = static_cast<std::int64_t>(world.counts.requests) / links;
  const std::int64_t ttls = (ended - TimePoint()).ms() / world.plan.timing.ttl.ms();
  CHECK(per_link <= 20 + ttls * 4);
}

TEST_CASE("split votes do not use up the only attempt of hosts that do not wait") {
  contend_for_occurrence(contended_command(Duration(), 1, 0), [](const World& world) {
    CHECK(world.counts.jobs == 1);
    CHECK(world.counts.exhausted == 0);
  });
}

TEST_CASE("waiters send few requests and exit promptly after a success") {
  contend_for_occurrence(contended_command(Duration::infinite(), 1, 0), [](const World& world) {
    CHECK(world.counts.jobs == 1);
    CHECK(world.counts.already_done == 11);
    check_waiters(world);
  });
}

TEST_CASE("waiters send few requests and exit promptly after the last failure") {
  contend_for_occurrence(contended_command(Duration::infinite(), 3, 1), [](const World& world) {
    CHECK(world.counts.jobs == 3);
    CHECK(world.counts.exhausted == 9);
    check_waiters(world);
  });
}

}  // namespace
}  // namespace redlock::sim
