// After a failure, a crash or an outage, the recipes make the same attempts as with the previous
// release, and a fleet with both versions neither overlaps nor repeats a success.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <string>
#include <vector>

#include "e2e/compatibility/previous_release.h"
#include "e2e/schedules/dead_holder.h"
#include "support/manual/document.h"
#include "support/program/phrases.h"

namespace redlock::test::mixed_retries {
namespace {

using Args = std::vector<std::string>;
using Minutes = std::vector<std::int64_t>;

constexpr std::int64_t kMinute = VirtualTime::kMinute;
enum class Trouble { failure, crash, outage };

/// The options of the recipe under `heading`, whose job has this `name`.
Args options_of(const std::string& heading, const std::string& name) {
  const std::string schedule = "--schedule '30 2 * * *' ";
  std::string line = recipe(heading, schedule);
  line =
      line.substr(0, line.find(" " + name + " -c")).substr(line.find(schedule) + schedule.size());

  Args options{"-q", "--schedule", "30 2 * * *"};
  for (const std::string_view word : split_words(line, " ")) options.emplace_back(word);
  return options;
}

std::int64_t count_starts(const CrashingJob& site) {
  return std::ranges::count(site.job.starts(), ';');
}

/// The minutes after 02:30 at which polls start a job that always fails. The first attempt can
/// crash at 02:31, or the server can be down from 02:34 to 02:41.
Minutes attempts_of_polls(Version version, Trouble trouble) {
  const Args line = options_of("Catching up and retrying by polling", "vacuum");
  CrashingJob site(1);
  Minutes attempts;
  for (std::int64_t minute = 0; minute <= 25; minute += 5) {
    const bool is_down = trouble == Trouble::outage && (minute == 5 || minute == 10);
    if (is_down && minute == 5) site.quorum[0].stop();
    if (trouble == Trouble::outage && minute == 15) site.quorum[0].restart();
    site.time.advance_to(minute * kMinute);
    if (trouble == Trouble::crash) site.set_lease(minute == 5 ? 60 : 0);

    const std::int64_t before = count_starts(site);
    if (trouble == Trouble::crash && minute == 0) {
      Run holder = site.hold(line, program_of(version));
      CrashingJob::crash(holder);
    } else {
      // This fails the test if the poll waits for the server or the lease.
      site.launch(line, "false", program_of(version)).run();
    }
    if (count_starts(site) > before) attempts.push_back(minute);
  }
  return attempts;
}

TEST_CASE("the recipe for polls makes its attempts at the same times in both versions") {
  SKIP_UNLESS(has_previous_release());
  allow_repeats(2);
  for (const Version version : kBothVersions) {
    CAPTURE(name_of(version));
    CHECK(attempts_of_polls(version, Trouble::failure) == Minutes{0, 5, 10});
    CHECK(attempts_of_polls(version, Trouble::crash) == Minutes{0, 10, 15});
    CHECK(attempts_of_polls(version, Trouble::outage) == Minutes{0, 15, 20});
  }
}

TEST_CASE("the recipe for retries makes all its attempts, whichever version waits") {
  SKIP_UNLESS(has_previous_release());
  allow_repeats(2);
  const Args line = options_of("Retries on other hosts", "backup");
  for (const auto& [first, second] : kBothOrders) {
    for (const Trouble trouble : {Trouble::failure, Trouble::crash, Trouble::outage}) {
      CAPTURE(name_of(first));
      CAPTURE(trouble);
      CrashingJob site(1);
      Run holder = site.hold(line, program_of(first));
      std::list<Run> waiters;
      for (int host = 0; host < 3; ++host)
        waiters.push_back(site.launch(line, "false", program_of(second)).start());
      REQUIRE(wait_until(
          [&] { return site.quorum[0].command({"ZCARD", "{lock:job}:waiters"}).integer == 3; }));

      if (trouble == Trouble::outage) site.quorum[0].stop();
      if (trouble == Trouble::crash) {
        CrashingJob::crash(holder);
        site.set_lease(0);
      } else {
        ::kill(holder.command(), SIGKILL);
      }
      if (trouble == Trouble::outage) site.quorum[0].restart();

      for (Run& waiter : waiters) waiter.wait(milliseconds(60'000));
      CHECK(count_starts(site) == 3);
    }
  }
}

TEST_CASE("in a mixed fleet, the wait for a holder causes no overlap and repeats no success") {
  SKIP_UNLESS(has_previous_release());
  const Args line{"--schedule", "*/5 * * * *", "--attempts", "2"};
  for (const std::size_t servers : {1U, 3U}) {
    for (const auto& [first, second] : kBothOrders) {
      CAPTURE(servers);
      CAPTURE(name_of(first));
      CrashingJob site(servers);
      Run holder = site.hold(line, program_of(first));
      site.time.advance_to(kMinute);
      CHECK_EXIT(site.launch(line, "true", program_of(second)).run(milliseconds(40'000)),
                 exit_with(75));

      CrashingJob::crash(holder);
      site.time.advance_to(5 * kMinute);
      site.set_lease(15);
      Run waiter = site.start_waiting(line);
      Args no_wait = line;
      no_wait.emplace_back("-n");
      CHECK_EXIT(site.launch(no_wait, "true", program_of(Version::previous)).run(), exit_with(75));

      site.set_lease(0);
      CHECK_EXIT(waiter.wait(), exit_with(0));
      for (const Version version : kBothVersions)
        CHECK(contains(site.launch(line, "true", program_of(version)).run().err,
                       phrase::kAlreadyDone));
      CHECK(site.job.starts() == "2030-01-07T02:30Z;2030-01-07T02:35Z;");
    }
  }
}

TEST_CASE("a live holder of the previous release with a long TTL is never overlapped") {
  SKIP_UNLESS(has_previous_release());
  const Args line{"--schedule", "30 * * * *", "--ttl", "5m"};
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    CrashingJob site(servers);
    Run holder = site.hold(line, program_of(Version::previous));

    // That release renews this lease every 100s, so it can look dead.
    site.time.advance_to(60 * kMinute);
    site.set_lease(210);
    Run next = site.start_waiting(line);
    CHECK_SAFETY(site.job.starts() == "2030-01-07T02:30Z;");

    site.job.finish();
    CHECK_EXIT(holder.wait(), exit_with(0));
    CHECK_EXIT(next.wait(), exit_with(0));
    CHECK(site.job.starts() == "2030-01-07T02:30Z;2030-01-07T03:30Z;");
    CHECK_SAFETY(!site.job.has_overlapped());
  }
}

}  // namespace
}  // namespace redlock::test::mixed_retries
