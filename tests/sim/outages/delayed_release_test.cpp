// With --ttl auto, a job ends during an outage of its server, so its release is retried for
// minutes. A signal, or the run for the next scheduled time, can arrive at any moment of that.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdint>

#include "sim/simulator/run_until.h"
#include "support/runner/test_size.h"

namespace redlock::sim::delayed_release {
namespace {

constexpr TimePoint kStart = TimePoint() + Duration::seconds(1);
constexpr Duration kOutageLimit = Duration::seconds(300);

/// The first host runs a job that ends early in an outage, or `overrun` later.
struct Scene {
  Scene(std::uint64_t seed, const core::Timing& timing, Duration overrun = {})
      : world(plan_of(seed, timing)), rng(seed) {
    Host& holder = *world.hosts[0];
    // A job with the default lease still runs for 13 s after the outage has begun.
    outage_begin = kStart + rng.ms_between(1000, 25'000);
    job_end = outage_begin + rng.ms_between(100, 12'000) + overrun;
    const Command command = scheduled("02:30", job_end - kStart);
    world.schedule.at(kStart, [&holder, command] { holder.begin(command); });
  }

  static Plan plan_of(std::uint64_t seed, const core::Timing& timing) {
    Plan plan;
    plan.seed = seed;
    plan.hosts = 3;
    plan.timing = timing;
    plan.max_drift_ppm = 200;
    return plan;
  }

  static Command scheduled(const char* time, Duration duration) {
    return {.wait = Duration(),
            .job = {.duration = duration},
            .occurrence = time,
            .max_starts = 1,
            .outage_limit = kOutageLimit};
  }

  /// The server restarts, hangs or is cut off, depending on the seed.
  void interrupt_until(TimePoint end) {
    world.schedule.at(outage_begin, [this, end] {
      Server& server = *world.servers[0];
      if (world.plan.seed % 3 == 0) return server.hang(end);
      if (world.plan.seed % 3 == 1)
        return world.for_links_of(0, [end](Link& link) { link.block(Direction::both, end); });
      server.crash(Memory::kept);
      if (!end.is_never()) world.schedule.at(end, [&server] { server.start(); });
    });
  }

  World world;
  /// Independent of the events in `world`, so that a seed gives the same times for each timing.
  Rng rng;
  TimePoint outage_begin;
  TimePoint job_end;
};

struct SignalledRun {
  TimePoint signalled;
  TimePoint ended;
};

/// Sends one SIGTERM or SIGHUP between the last second of the job and the end of the longest lease.
SignalledRun signal_once(std::uint64_t seed, const core::Timing& timing) {
  Scene scene(seed, timing);
  scene.interrupt_until(TimePoint::never());
  Host& holder = *scene.world.hosts[0];
  const std::int64_t latest_ms = std::array{90, 30'000, 30'000, 250'000}[seed % 4];
  const TimePoint signalled = scene.job_end + scene.rng.ms_between(-90, latest_ms);
  // A HUP that the job survives is the subject of another case.
  const bool may_survive = signalled < scene.job_end + Duration::milliseconds(100);
  const int signal = seed % 5 < 3 || may_survive ? SIGTERM : SIGHUP;
  scene.world.schedule.at(signalled, [&holder, signal] { holder.signal(signal); });
  run_until(scene.world, kStart + Duration::seconds(400));

  // The run keeps the status of COMMAND, and reports that it could not record it.
  REQUIRE(holder.verdict);
  const core::Ending ending = holder.verdict->ending;
  CHECK((holder.verdict->is_success() || ending == core::Ending::command_killed));
  CHECK(!scene.world.mail.all().empty());
  return {signalled, holder.ended};
}

TEST_CASE("one signal ends a delayed release as soon as with the default lease") {
  const Duration tolerance = Duration::milliseconds(200);
  for (std::uint64_t seed = 1; seed <= test::full_or_quick(600U, 90U); ++seed) {
    CAPTURE(seed);
    const SignalledRun standard = signal_once(seed, core::Timing::for_ttl(core::kDefaultTtl));
    const SignalledRun automatic = signal_once(seed, core::Timing::for_auto_ttl(core::kMaxAutoTtl));

    const TimePoint expected = std::max(standard.ended, automatic.signalled);
    CHECK(automatic.ended >= expected - tolerance);
    CHECK(automatic.ended <= expected + tolerance);
  }
}

TEST_CASE("a HUP shortens a delayed release only if it has made the job fail") {
  struct Case {
    int seconds_before_end;
    int status;
    bool is_recorded;
  };
  for (const Case c : {Case{1, 0, true}, Case{20, 0, true}, Case{20, 1, true}, Case{1, 1, false}}) {
    CAPTURE(c.seconds_before_end);
    CAPTURE(c.status);
    World world(Scene::plan_of(1, core::Timing::for_auto_ttl(core::kMaxAutoTtl)));
    Host& holder = *world.hosts[0];
    const auto after = [](int seconds) { return kStart + Duration::seconds(seconds); };
    Command command = Scene::scheduled("02:30", Duration::seconds(30));
    command.job.status = c.status;
    command.job.exits_on_signal = false;

    world.schedule.at(kStart, [&] { holder.begin(command); });
    world.schedule.at(after(25), [&] { world.servers[0]->hang(after(100)); });
    world.schedule.at(after(30 - c.seconds_before_end), [&] { holder.signal(SIGHUP); });
    run_until(world, after(400));

    REQUIRE(holder.verdict);
    CHECK((holder.ended >= after(100)) == c.is_recorded);
  }
}

TEST_CASE("one signal does not shorten the release with an explicit TTL") {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    Scene scene(seed, core::Timing::for_ttl(core::kMaxAutoTtl));
    scene.interrupt_until(kStart + Duration::seconds(200));
    Host& holder = *scene.world.hosts[0];
    scene.world.schedule.at(scene.job_end + scene.rng.ms_between(100, 150'000),
                            [&holder] { holder.signal(SIGTERM); });
    run_until(scene.world, kStart + Duration::seconds(400));
    CHECK(holder.ended > kStart + Duration::seconds(200));
    CHECK(scene.world.mail.all().empty());
  }
}

TEST_CASE("the next scheduled run starts without mail after an outage that has delayed a release") {
  std::uint64_t skipped = 0;
  for (std::uint64_t seed = 1; seed <= test::full_or_quick(3000U, 450U); ++seed) {
    CAPTURE(seed);
    Scene scene(seed, core::Timing::for_auto_ttl(core::kMaxAutoTtl));
    World& world = scene.world;
    const TimePoint outage_end = scene.job_end + scene.rng.ms_between(1000, 240'000);
    scene.interrupt_until(outage_end);

    // Half of the runs start close to the end of the outage.
    const Duration earliest = seed % 2 == 0 ? Duration::seconds(10) : outage_end - scene.job_end;
    const TimePoint due = std::max(outage_end + scene.rng.ms_between(-earliest.ms(), 7000),
                                   scene.job_end + Duration::milliseconds(100));
    const Command next = Scene::scheduled("02:40", Duration::seconds(20));
    for (std::size_t i = 1; i <= 1 + seed / 2 % 2; ++i)
      world.schedule.at(due, [&host = *world.hosts[i], next] { host.begin(next); });
    run_until(world, outage_end + Duration::seconds(60));

    // A run that has hardly noticed the outage answers at once, as on any held lock, and says so.
    const bool may_miss_outage =
        due > outage_end - Duration::seconds(2) && due < outage_end + Duration::seconds(6);
    if (may_miss_outage && world.mail.all().size() == 1) {
      ++skipped;
      CHECK(world.mail.all().front().kind == Mail::Kind::dropped);
      continue;
    }
    CHECK(world.counts.jobs == 2);
    CHECK(world.mail.all().empty());
  }
  CHECK(skipped > 0);
}

TEST_CASE("after an outage, a run waits only seconds for a holder that is still running") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    Scene scene(seed, core::Timing::for_auto_ttl(core::kMaxAutoTtl), Duration::seconds(200));
    Host& next = *scene.world.hosts[1];
    const TimePoint outage_end = kStart + Duration::seconds(120);
    scene.interrupt_until(outage_end);
    scene.world.schedule.at(outage_end - Duration::seconds(30),
                            [&next] { next.begin(Scene::scheduled("02:40", Duration())); });
    run_until(scene.world, outage_end + Duration::seconds(15));

    REQUIRE(next.verdict);
    CHECK(next.verdict->ending == core::Ending::held);
    CHECK(scene.world.mail.all().size() == 1);
  }
}

}  // namespace
}  // namespace redlock::sim::delayed_release
