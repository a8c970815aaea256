// A scheduled run waits for the lease of a holder that has missed a renewal, and for no other.
#include "e2e/schedules/dead_holder.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <list>
#include <string>
#include <vector>

#include "support/processes/terminal.h"
#include "support/program/phrases.h"

namespace redlock::test::dead_holder {
namespace {

using Args = std::vector<std::string>;

constexpr std::int64_t kMinute = VirtualTime::kMinute;
const Args kFrequent{"--schedule", "*/5 * * * *"};
const Args kNightly{"--schedule", "30 2 * * *"};

Args operator+(Args args, const Args& more) {
  args.append_range(more);
  return args;
}

/// Crashes a run with `options`, and advances to 02:35, when `lease` seconds of its lease are left.
void leave_dead_holder(CrashingJob& site, const Args& options, std::int64_t lease) {
  Run holder = site.hold(options);
  CrashingJob::crash(holder);
  site.time.advance_to(5 * kMinute);
  site.set_lease(lease);
}

TEST_CASE("after a crash, one host runs the next scheduled time when the lease ends") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    CrashingJob site(servers);
    const Args line = kFrequent + Args{"--ttl", servers == 1 ? "auto" : "150s"};
    leave_dead_holder(site, line, 60);

    std::list<Run> runs;
    for (int host = 0; host < 3; ++host) runs.push_back(site.start_waiting(line));
    CHECK_SAFETY(site.job.starts() == "2030-01-07T02:30Z;");

    site.set_lease(4);
    std::string output;
    for (Run& run : runs) output += run.wait().err;
    CHECK(site.job.starts() == "2030-01-07T02:30Z;2030-01-07T02:35Z;");
    CHECK(contains(output, phrase::kRecordedNoResult));
    CHECK_FALSE(contains(output, phrase::kWasSkipped));
    CHECK_FALSE(site.time.history("job").contains("skipped"));
  }
}

TEST_CASE("a retry waits for a dead holder, without -w and beyond it") {
  for (const Args& options : {Args{}, Args{"-w", "0.5"}, Args{"-w", "0.5", "--max-delay", "1h"}}) {
    CAPTURE(options);
    CrashingJob site(1);
    const Args line = kNightly + Args{"--attempts", "2"} + options;
    leave_dead_holder(site, line, 100);
    Run retry = site.start_waiting(line);

    allow_repeats(1);
    site.set_lease(0);
    CHECK_EXIT(retry.wait(), exit_with(0));
    CHECK(site.job.starts() == "2030-01-07T02:30;2030-01-07T02:30;");
  }
}

TEST_CASE("a run does not wait for a dead holder if it must not, or could not start afterwards") {
  CrashingJob site(1);
  leave_dead_holder(site, kNightly, 200);
  const Args retried = kNightly + Args{"--attempts", "3"};
  const Args lines[] = {retried + Args{"-n"},
                        retried + Args{"-w", "0"},
                        retried + Args{"--max-delay", "1h"},
                        retried + Args{"-w", "0.1", "--max-delay", "7m", "--ttl", "5m"},
                        kNightly,
                        {"--schedule", "*/2 * * * *", "--ttl", "5m"},
                        {"--once-for", "v1", "--ttl", "5m"},
                        {"--ttl", "5m"}};
  for (const Args& line : lines) {
    CAPTURE(line);
    const ProcessResult result = site.launch(line).run();
    CHECK_REFUSED(result);
    CHECK_FALSE(contains(result.err, kWaitsForDeadHolder));
  }
}

enum class Trouble { failure, crash, outage };
using Minutes = std::vector<std::int64_t>;

/// The minutes after 02:30 at which polls start a job that always fails. The first attempt can
/// crash at 02:31, or the server can be down from 02:34 to 02:41.
Minutes attempts_of_polls(Trouble trouble) {
  const Args line = kNightly + Args{"-q", "--attempts", "3", "--max-delay", "1h"};
  CrashingJob site(1);
  Minutes attempts;
  for (std::int64_t minute = 0; minute <= 25; minute += 5) {
    if (trouble == Trouble::outage && minute == 5) site.quorum[0].stop();
    if (trouble == Trouble::outage && minute == 15) site.quorum[0].restart();
    site.time.advance_to(minute * kMinute);
    if (trouble == Trouble::crash) site.set_lease(minute == 5 ? 60 : 0);

    const std::string before = site.job.starts();
    if (trouble == Trouble::crash && minute == 0) {
      Run holder = site.hold(line);
      CrashingJob::crash(holder);
    } else {
      // This fails the test if the poll waits for the server or the lease.
      site.launch(line, "false").run();
    }
    if (site.job.starts() != before) attempts.push_back(minute);
  }
  return attempts;
}

TEST_CASE("a poll leaves the retry to the next poll instead of waiting for a lease or a server") {
  allow_repeats(2);
  CHECK(attempts_of_polls(Trouble::failure) == Minutes{0, 5, 10});
  CHECK(attempts_of_polls(Trouble::crash) == Minutes{0, 10, 15});
  CHECK(attempts_of_polls(Trouble::outage) == Minutes{0, 15, 20});
}

TEST_CASE("a live holder with the same line is skipped with a single request") {
  CrashingJob site(1);
  const Args line = kNightly + Args{"-q", "--attempts", "2"};
  Run holder = site.hold(line);
  site.time.advance_to(5 * kMinute);
  // The holder must not add requests, and the lease is as short as just before a renewal.
  holder.signal(SIGSTOP);
  site.set_lease(295);

  const long long before = site.quorum[0].script_calls();
  const ProcessResult result = site.launch(line).run();
  CHECK_EXIT(result, exit_with(75));
  CHECK(result.err == "");
  CHECK(site.quorum[0].script_calls() == before + 1);
  holder.signal(SIGCONT);
}

TEST_CASE("a live holder with a shorter TTL is skipped at once if young, or at its next renewal") {
  CrashingJob site(1);
  Run holder = site.hold({"--ttl", "9s"});
  const ProcessResult young = site.launch(kNightly + Args{"--ttl", "1h"}).run();
  CHECK_EXIT(young, exit_with(75));
  CHECK_FALSE(contains(young.err, kWaitsForDeadHolder));

  site.time.advance_to(5 * kMinute);
  const ProcessResult old = site.launch(kFrequent).run();
  CHECK_EXIT(old, exit_with(75));
  CHECK(contains(old.err, kWaitsForDeadHolder));
  CHECK(contains(old.err, phrase::kTakenByOtherWork));

  site.job.finish();
  CHECK_EXIT(holder.wait(), exit_with(0));
}

TEST_CASE("with -q, the wait for a dead holder is shown only on a terminal") {
  CrashingJob site(1);
  leave_dead_holder(site, kFrequent, 100);
  const long long before = site.quorum[0].script_calls();
  Run cron = site.launch(kFrequent + Args{"-q"}).start();
  cron.run_until([&] { return site.quorum[0].script_calls() >= before + 3; });
  CHECK(cron.err() == "");

  const Terminal terminal;
  Run person = site.launch(kFrequent + Args{"-q"}).on_terminal(terminal.path()).start();
  std::string shown;
  CHECK(wait_until([&] { return contains(shown += terminal.shown(), kWaitsForDeadHolder); }));
}

}  // namespace
}  // namespace redlock::test::dead_holder
