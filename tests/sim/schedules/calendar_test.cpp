// --schedule on twelve hosts with skewed clocks, in Central European Time during 2026. The expected
// due times are computed without src/schedule. Times are in seconds since 2026-01-01T00:00Z.
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/wall_time.h"
#include "schedule/cron.h"
#include "schedule/occurrence.h"
#include "schedule/time_zone.h"
#include "sim/simulator/run_until.h"

namespace redlock::sim {
namespace {

constexpr std::int64_t kHour = 3600;
constexpr std::int64_t kDay = 24 * kHour;
constexpr std::int64_t kNewYearUnix = 1'767'225'600;
constexpr std::int64_t kDstBegins = 87 * kDay + kHour;  // 29 March
constexpr std::int64_t kDstEnds = 297 * kDay + kHour;   // 25 October
constexpr std::int64_t kEarlyTolerance = 5;
constexpr std::size_t kFleetSize = 12;

/// The first instant at which the local clock shows `local` or later, when cron(8) starts the job.
std::int64_t first_instant(std::int64_t local) {
  if (local < kDstBegins + kHour || local >= kDstEnds + 2 * kHour) return local - kHour;
  return std::max(local - 2 * kHour, kDstBegins);
}

struct Calendar {
  const char* expression;
  std::vector<std::int64_t> due = {};
};

Calendar nightly_calendar() {
  Calendar calendar{"30 2 * * *"};
  for (std::int64_t day = 0; day <= 365; ++day) {
    calendar.due.push_back(first_instant(day * kDay + 5 * kHour / 2));
  }
  return calendar;
}

Calendar weekday_calendar() {
  Calendar calendar{"0 9,12,17 * * mon-fri"};
  for (std::int64_t day = 0; day <= 365; ++day) {
    // Day 0 is a Thursday.
    if (day % 7 == 2 || day % 7 == 3) continue;
    for (const int hour : {9, 12, 17})
      calendar.due.push_back(first_instant(day * kDay + hour * kHour));
  }
  return calendar;
}

class ScheduledFleet {
 public:
  explicit ScheduledFleet(Calendar calendar, std::size_t servers = 3)
      : due(std::move(calendar.due)),
        world(plan_for(servers)),
        cron_(schedule::parse_cron(calendar.expression).value()),
        jobs_(due.size()) {
    for (std::size_t i = 0; i < kFleetSize; ++i)
      skews_.push_back(world.rng.ms_between(-90'000, 90'000));
    world.on_run_over = [this](const Host& process) {
      const bool ran = !process.job_began.is_never() && process.job_began >= process.began();
      if (ran) ++jobs_.at(expected_.at(process.run_id()));
    };
  }

  /// Invokes redlock-run when the clock of `host` shows `time`.
  void start(std::size_t host, std::int64_t time) {
    world.schedule.at(TimePoint() + Duration::seconds(time) + skews_.at(host),
                      [this, time] { invoke(time); });
  }
  void start_all(std::int64_t time, std::int64_t max_delay = 0) {
    for (std::size_t host = 0; host < kFleetSize; ++host)
      start(host, time + world.rng.between(0, max_delay));
  }

  /// Checks that each of the first `count` occurrences has one job, and that there is no other job.
  void check_once_each(std::size_t count) {
    run_until(world, TimePoint() + Duration::seconds(due.at(count) + kDay));
    for (std::size_t i = 0; i < count; ++i) CHECK_MESSAGE(jobs_[i] == 1, "occurrence ", i);
    CHECK(world.counts.jobs == count);
    CHECK(world.counts.exhausted == 0);
  }

  const std::vector<std::int64_t> due;
  World world;
  Duration wait;
  Duration job_duration = Duration::seconds(20);

 private:
  static Plan plan_for(std::size_t servers) {
    Plan plan;
    plan.servers = servers;
    // A simulated Host runs one command at a time, so overlapping invocations need spare ones.
    plan.hosts = kFleetSize + 4;
    plan.timing = core::Timing::for_ttl(Duration::seconds(30));
    return plan;
  }

  /// Derives the command as cli::resolve_occurrence() does.
  void invoke(std::int64_t time) {
    const WallTime now = from_unix(kNewYearUnix + time);
    const schedule::Occurrence current = schedule::current_occurrence(cron_, zone_, now);
    Command command{.wait = std::min(wait, to_duration(current.next_due - now)),
                    .job = {},
                    .occurrence = current.id,
                    .max_starts = 1};
    command.job.duration = job_duration;
    const auto idle = std::ranges::find_if(
        world.hosts, [](const auto& process) { return process->run() == nullptr; });
    REQUIRE(idle != world.hosts.end());
    (*idle)->begin(command);

    const auto next = std::ranges::upper_bound(due, time + kEarlyTolerance);
    REQUIRE(next != due.end());
    CHECK(to_unix(current.next_due) == kNewYearUnix + *next);
    expected_[(*idle)->run_id()] = static_cast<std::size_t>(next - due.begin() - 1);
  }

  const schedule::Expression cron_;
  const schedule::UtcOffset zone_ =
      schedule::time_zone(nullptr, "CET-1CEST,M3.5.0,M10.5.0/3").value();
  std::vector<Duration> skews_;
  std::map<std::uint64_t, std::size_t> expected_;  ///< by run: the index of its occurrence
  std::vector<int> jobs_;                          ///< by occurrence
};

void check_year(ScheduledFleet& fleet) {
  Rng& rng = fleet.world.rng;
  const std::size_t count = fleet.due.size() - 1;
  for (std::size_t i = 0; i < count; ++i) {
    const std::int64_t due = fleet.due[i];
    const std::int64_t max_delay = fleet.due[i + 1] - due - kEarlyTolerance - 1;
    switch (rng.between(0, 4)) {
      case 0:  // a random delay of up to the whole interval
        fleet.start_all(due, max_delay);
        break;
      case 1:  // catch-up after an outage of all hosts
        fleet.start_all(due + rng.between(0, max_delay * 9 / 10), 60);
        break;
      case 2:  // a remote trigger whose clock is ahead
        fleet.start_all(due - kEarlyTolerance);
        break;
      default:
        fleet.start_all(due);
        break;
    }
    // A manual run, or catch-up on one host.
    fleet.start(rng.draw() % kFleetSize, due + rng.between(0, max_delay));
  }
  for (std::int64_t offset = -2 * kHour; offset <= 2 * kHour; offset += kHour / 6) {
    fleet.start(0, kDstBegins + offset);
    fleet.start(0, kDstEnds + offset);
  }
  fleet.check_once_each(count);
}

TEST_CASE("a year of nightly runs at 02:30 has no missed and no repeated occurrence") {
  for (const std::size_t servers : {1U, 3U}) {
    ScheduledFleet fleet(nightly_calendar(), servers);
    check_year(fleet);
  }
}

TEST_CASE("a year of an uneven schedule with waiters has no missed and no repeated occurrence") {
  ScheduledFleet fleet(weekday_calendar());
  fleet.wait = Duration::seconds(2 * kHour);
  check_year(fleet);
}

TEST_CASE("a manual run or a catch-up runs only a missed occurrence, and never cancels the next") {
  // 6 hours late, at noon, and 22.6 hours late.
  for (const std::int64_t delay : {6 * kHour, 19 * kHour / 2, 226 * kHour / 10}) {
    for (const bool missed : {false, true}) {
      INFO("delay=", delay, " missed=", missed);
      ScheduledFleet fleet(nightly_calendar());
      if (!missed) fleet.start_all(fleet.due[0]);
      fleet.start(0, fleet.due[0] + delay);
      fleet.start_all(fleet.due[1]);
      fleet.check_once_each(2);
    }
  }
}

TEST_CASE("a random delay of up to a whole period neither misses nor repeats an occurrence") {
  for (const std::size_t hosts : {1U, 3U}) {
    ScheduledFleet fleet(nightly_calendar());
    for (std::size_t i = 0; i < 40 * hosts; ++i) {
      fleet.start(i % hosts,
                  fleet.due[i / hosts] + fleet.world.rng.between(0, kDay - kEarlyTolerance - 1));
    }
    fleet.check_once_each(40);
  }
}

TEST_CASE("a host that is four hours late adds no run to a schedule of 9, 12 and 17") {
  ScheduledFleet fleet(weekday_calendar());
  for (std::size_t i = 0; i < 6; ++i) {
    fleet.start(0, fleet.due[i]);
    fleet.start(1, fleet.due[i] + 4 * kHour);
  }
  fleet.check_once_each(6);
}

TEST_CASE("a long wait does not repeat a job that takes 95 % of the period") {
  ScheduledFleet fleet({"0 * * * *", {kHour, 2 * kHour, 3 * kHour}});
  fleet.wait = Duration::seconds(5 * kHour);
  fleet.job_duration = Duration::seconds(kHour * 95 / 100);
  for (std::size_t i = 0; i < 6; ++i) fleet.start(i % 3, fleet.due[i / 3]);
  fleet.check_once_each(2);
  CHECK(fleet.world.counts.already_done == 4);
}

}  // namespace
}  // namespace redlock::sim
