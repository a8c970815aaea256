// Cron on many hosts with skewed clocks: the job must succeed exactly once per tick.
#include <doctest/doctest.h>

#include <random>
#include <string>
#include <vector>

#include "sim/simulator/host.h"
#include "sim/simulator/scenarios/check_scenario.h"
#include "sim/simulator/world.h"

namespace redlock::sim {
namespace {

constexpr std::size_t kHosts = 20;
constexpr Duration kTick = Duration::seconds(60);

struct Crontab {
  std::size_t servers = 1;
  int hours = 3;
  /// Percentages of jobs that fail and of runners that are killed during the job.
  int failing = 0;
  int killed = 0;
};

/// Totals over all hosts for one minute.
struct Tick {
  int jobs = 0;
  int successes = 0;
};

class Machines {
 public:
  Machines(const Crontab& crontab, std::uint64_t seed)
      : crontab_(crontab), random_(seed), world_(plan(crontab, seed), false) {
    std::uniform_int_distribution<int> skew(-10'000, 10'000);
    for (std::size_t i = 0; i < kHosts; ++i)
      skews_.push_back(Duration::milliseconds(skew(random_)));
  }

  std::vector<Tick> run() {
    const int ticks = crontab_.hours * 60;
    std::vector<Tick> all(static_cast<std::size_t>(ticks));
    for (int i = 0; i < ticks; ++i) {
      const TimePoint due = TimePoint() + kTick * (i + 1);
      Tick& tick = all[static_cast<std::size_t>(i)];
      for (std::size_t host = 0; host < kHosts; ++host) {
        world_.schedule.at(due + skews_[host], [this, host] { fire(*world_.hosts[host]); });
      }
      world_.schedule.at(due + Duration::seconds(45), [this, &tick] { count(tick); });
    }
    const TimePoint end = TimePoint() + kTick * (ticks + 2);
    while (world_.checks.violations().empty() && world_.step(end)) {
    }
    const auto& violations = world_.checks.violations();
    CHECK_MESSAGE(violations.empty(), violations.front().text);
    return all;
  }

 private:
  static Plan plan(const Crontab& crontab, std::uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    plan.servers = crontab.servers;
    plan.hosts = kHosts;
    plan.timing = core::Timing::for_ttl(Duration::seconds(2));
    plan.once_per = kTick;
    return plan;
  }

  bool with_probability(int percent) {
    return std::uniform_int_distribution<int>(1, 100)(random_) <= percent;
  }

  /// Equivalent to `-n --once-per 1m` with a 100 ms job.
  void fire(Host& host) {
    Command command;
    command.wait = Duration();
    command.job.duration = Duration::milliseconds(100);
    command.job.status = with_probability(crontab_.failing) ? 1 : 0;
    host.begin(command);
    if (!with_probability(crontab_.killed)) return;
    world_.schedule.in(Duration::milliseconds(60), [&host] {
      if (host.run() != nullptr) host.kill_runner();
    });
  }

  void count(Tick& tick) {
    for (const auto& host : world_.hosts) {
      const bool ran = !host->job_began.is_never() && host->job_began >= host->began();
      tick.jobs += ran ? 1 : 0;
      const auto& verdict = host->verdict;
      const bool succeeded =
          verdict && verdict->ending == core::Ending::command_exited && verdict->value == 0;
      tick.successes += succeeded ? 1 : 0;
    }
  }

  const Crontab crontab_;
  std::mt19937_64 random_;
  std::vector<Duration> skews_;
  World world_;
};

TEST_CASE("20 hosts with up to 20 s of clock skew run a short job once per minute") {
  for (const std::size_t servers : {1U, 3U, 5U}) {
    CAPTURE(servers);
    const std::vector<Tick> ticks = Machines({.servers = servers}, 1000 + servers).run();
    for (std::size_t i = 0; i < ticks.size(); ++i) {
      CAPTURE(i);
      CHECK(ticks[i].jobs == 1);
      CHECK(ticks[i].successes == 1);
    }
  }
}

TEST_CASE("a job that fails, or whose host dies, is run by another host in the same minute") {
  const std::vector<Tick> ticks = Machines({.servers = 3, .failing = 30, .killed = 10}, 7).run();
  int repeated = 0;
  for (std::size_t i = 0; i < ticks.size(); ++i) {
    CAPTURE(i);
    CHECK(ticks[i].successes == 1);
    repeated += ticks[i].jobs > 1 ? 1 : 0;
  }
  CHECK(repeated > 20);
}

}  // namespace

TEST_CASE("--min-hold retains the lock after the holder exits, then a waiter acquires it") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2   min-hold 8s
0s     a runs a job of 0.1s
0.5s   every node holds a's key
1s     b runs a job of 0.1s, waiting 20s
7.9s   every node holds a's key
expect a ends with 0
expect a ends by 0.5s
expect b's job begins after 8s
expect b's job begins by 12s
expect b ends with 0
)");
}

TEST_CASE("--once-per retains the lock after a success and releases it after a failure") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 3   once per 10s
0s     a runs a job of 0.1s, failing
0.5s   every node holds no key
1s     b runs a job of 0.1s
2s     every node holds b's key
2s     c runs a job of 0.1s, without waiting
9.9s   every node holds b's key
10.1s  every node holds no key
expect c ends with held
)");
}

TEST_CASE("renewals do not shorten the minimum hold of a holder that is killed later") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 3s   hosts 2   min-hold 20s
0s     a runs a job of 60s
5s     a's runner is killed
6s     b runs a job of 0.1s, waiting 30s
expect b's job begins after 19.9s
expect b's job begins by 22s
)");
}

TEST_CASE("the release waits for a restarting server that is needed to keep the lock") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2   once per 100s
0s     another client locks node 3 for 2s
0.1s   a runs a job of 1s
0.5s   node 2 goes down
5s     node 2 comes up
40s    b runs a job of 0.1s, without waiting
expect b ends with held
)");
}

TEST_CASE("a run without a wait does not wait for a holder whose quorum it sees only in part") {
  CHECK_SCENARIO(R"(
nodes 3   ttl 30s   hosts 2
0s     a is partitioned from node 3
0s     b is partitioned from node 1
0.1s   a runs a job of 8s
1s     b runs a job of 0.1s, without waiting
expect b ends with no quorum
expect b ends by 5s
)");
}

TEST_CASE("a lock that was lost is not kept") {
  CHECK_SCENARIO(R"(
nodes 1   ttl 3s   hosts 1   min-hold 20s
0s     a runs a job of 20s
2s     every node restarts empty
4s     every node holds no key
expect a ends with lost
)");
}

}  // namespace redlock::sim
