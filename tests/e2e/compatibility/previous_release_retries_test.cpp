// After a failure, a crash or an outage, a fleet with the previous release and this version makes
// all attempts, and neither overlaps nor repeats a success.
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

constexpr std::int64_t kMinute = VirtualTime::kMinute;
enum class Trouble { failure, crash, outage };

/// The options of the recipe for retries.
Args recipe_options() {
  const std::string schedule = "--schedule '30 2 * * *' ";
  std::string line = recipe("Retries on other hosts", schedule);
  line = line.substr(0, line.find(" backup -c")).substr(line.find(schedule) + schedule.size());

  Args options{"-q", "--schedule", "30 2 * * *"};
  for (const std::string_view word : split_words(line, " ")) options.emplace_back(word);
  return options;
}

TEST_CASE("the recipe for retries makes all its attempts, whichever version waits") {
  SKIP_UNLESS(has_previous_release());
  allow_repeats(2);
  const Args line = recipe_options();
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
      CHECK(std::ranges::count(site.job.starts(), ';') == 3);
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

    // The holder looks dead if it renews less often than this version expects.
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

TEST_CASE(
    "with --attempts inf, both versions retry an ID as the previous release does by default") {
  SKIP_UNLESS(has_previous_release());
  allow_repeats(4);
  const Args plain{"--once-for", "v1"};
  const Args retrying{"--once-for", "v1", "--attempts", "inf"};
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    CrashingJob site(servers);
    const auto run = [&site](Version version, const Args& line, const std::string& script) {
      return site.launch(line, script, program_of(version)).run();
    };

    CHECK_EXIT(run(Version::previous, plain, "exit 3"), exit_with(3));
    CHECK_REFUSED(run(Version::current, plain, "true"));
    for (const Version version : {Version::current, Version::previous})
      CHECK_EXIT(run(version, retrying, "exit 3"), exit_with(3));
    CHECK_EXIT(run(Version::previous, plain, "exit 3"), exit_with(3));
    CHECK_EXIT(run(Version::current, retrying, "true"), exit_with(0));

    for (const Version version : kBothVersions)
      CHECK_EXIT(run(version, plain, "false"), exit_with(0));
    CHECK(site.job.starts() == "v1;v1;v1;v1;v1;");
  }
}

}  // namespace
}  // namespace redlock::test::mixed_retries
