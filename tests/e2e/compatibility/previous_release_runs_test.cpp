// The previous release and this version share locks, wait queues, histories and occurrences, as
// during an upgrade.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "e2e/compatibility/previous_release.h"
#include "e2e/repeated_break.h"
#include "e2e/virtual_time.h"
#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/skip.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"

namespace redlock::test::mixed_runs {
namespace {

using Args = std::vector<std::string>;

/// The given version of redlock-run with `args`, for these servers.
Launch launch(Version version, const Quorum& quorum, const Args& args) {
  return Launch({program_of(version)}).args(quorum.arguments()).args(args);
}

/// Runs the probe under the lock "job".
Launch job(Version version, const Quorum& quorum, const Args& options, const Args& actions) {
  return launch(version, quorum, options).args({"job", probe()}).args(actions);
}

/// Starts such a run, and returns when it has the lock. It ends when `dir` has the file `go`.
Run hold(Version version, const Quorum& quorum, const Args& options, const TempDir& dir) {
  Run holder =
      job(version, quorum, options, {"touch", dir.file("in"), "await", dir.file("go")}).start();
  holder.run_until([&dir] { return exists(dir.file("in")); });
  return holder;
}

TEST_CASE("the versions exclude each other, and identify the holder despite a long note") {
  SKIP_UNLESS(has_previous_release());
  for (const std::size_t servers : {1U, 3U}) {
    for (const auto& [first, second] : kBothOrders) {
      CAPTURE(servers);
      CAPTURE(name_of(first));
      Quorum quorum(servers);
      const TempDir dir;
      Run holder = hold(first, quorum, {"--note", "https://ci:8080/" + std::string(300, 'x')}, dir);

      const ProcessResult refused = job(second, quorum, {"-n"}, {}).run();
      CHECK_EXIT(refused, exit_with(75));
      CHECK(contains(refused.err, "(pid " + std::to_string(holder.pid()) + ")"));

      touch(dir.file("go"));
      CHECK_EXIT(holder.wait(), exit_with(0));
      CHECK(quorum.only_records_left());
    }
  }
}

TEST_CASE("each version honors and can end a pause that the other has set during a run") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    const Quorum quorum(1);
    const TempDir dir;
    Run holder = hold(second, quorum, {}, dir);
    CHECK_EXIT(launch(first, quorum, {"--pause", "1h", "job"}).run(), exit_with(0));
    touch(dir.file("go"));
    CHECK_EXIT(holder.wait(), exit_with(0));

    CHECK_REFUSED(job(second, quorum, {}, {}).run());
    CHECK(launch(second, quorum, {"--resume", "job"}).run().out == "job: resumed\n");
    CHECK_EXIT(job(first, quorum, {}, {}).run(), exit_with(0));
  }
}

TEST_CASE("each version keeps the other's pause by name apart from a pause by glob") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    const Quorum quorum(1);
    const auto manage = [&quorum](Version version, const Args& args) {
      CHECK_EXIT(launch(version, quorum, args).run(), exit_with(0));
    };
    CHECK_EXIT(job(first, quorum, {}, {}).run(), exit_with(0));
    manage(first, {"--pause", "1h", "--note", "disk", "job"});
    manage(second, {"--pause", "2h", "--note", "deploy", "j*"});
    CHECK(contains(job(first, quorum, {"--slots", "2"}, {}).run().err, "note: deploy\n"));

    manage(first, {"--resume", "j*"});
    CHECK(contains(launch(second, quorum, {"--status", "job"}).run().out, " left); note: disk\n"));
    manage(second, {"--resume", "job"});
    CHECK_EXIT(job(first, quorum, {}, {}).run(), exit_with(0));
  }
}

TEST_CASE("waiters of both versions share one wait queue and run in arrival order") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    Quorum quorum(1);
    const TempDir dir;
    const std::string log = dir.file("log");
    Run holder = hold(first, quorum, {}, dir);
    std::vector<Run> waiters;
    for (int i = 0; i < 6; ++i) {
      const Version version = i % 2 == 0 ? first : second;
      const std::string number = std::to_string(i);
      waiters.push_back(job(version, quorum, {"-w", "2m"}, {"enter", log, number}).start());
      REQUIRE(wait_until(
          [&] { return quorum[0].command({"ZCARD", "{lock:job}:waiters"}).integer == i + 1; }));
    }
    touch(dir.file("go"));
    CHECK_EXIT(holder.wait(), exit_with(0));
    for (Run& waiter : waiters) CHECK_EXIT(waiter.wait(), exit_with(0));
    std::string order;
    for (const JobRecord& stamp : read_log(log)) order += stamp.run;
    CHECK(order == "012345");
    CHECK(fencing_violation(read_log(log)).empty());
  }
}

TEST_CASE("both versions fill one pool of slots, and never exceed it") {
  SKIP_UNLESS(has_previous_release());
  constexpr std::size_t kSlots = 3;
  constexpr std::size_t kRuns = 16;
  allow_concurrent_jobs(kSlots);
  const Quorum quorum(3);
  const TempDir dir;
  const std::string log = dir.file("log");

  std::vector<Run> runs;
  for (std::size_t i = 0; i < kRuns; ++i) {
    const Version version = kBothVersions[i % 2];
    const std::string name = std::to_string(i);
    runs.push_back(job(version, quorum, {"--slots", std::to_string(kSlots), "-w", "2m"},
                       {"enter", log, name, "await", dir.file("go"), "beat", log, name, "20",
                        "leave", log, name})
                       .start());
  }
  CHECK(wait_until([&] { return count(read_log(log), "enter") == kSlots; }));

  touch(dir.file("go"));
  for (Run& run : runs) CHECK_EXIT(run.wait(milliseconds(120'000)), exit_with(0));
  CHECK(count(read_log(log), "leave") == kRuns);
  CHECK(max_concurrent_runs(read_log(log)) == kSlots);
}

TEST_CASE("each version respects the other's cooldown") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    const Quorum quorum(1);
    CHECK_EXIT(job(first, quorum, {"--once-per", "1h"}, {}).run(), exit_with(0));
    CHECK_REFUSED(job(second, quorum, {"--once-per", "1h"}, {}).run());
  }
}

TEST_CASE("the previous release respects a --min-hold whose holder was killed, and runs after it") {
  SKIP_UNLESS(has_previous_release());
  const Quorum quorum(3);
  const TempDir dir;
  const Stopwatch watch;
  Run holder = hold(Version::current, quorum, {"--ttl", "2s", "--min-hold", "5s"}, dir);
  holder.signal(SIGKILL);

  CHECK_EXIT(job(Version::previous, quorum, {"--ttl", "2s", "-w", "inf"}, {}).run(), exit_with(0));
  CHECK(watch.elapsed() >= milliseconds(5'000));
}

TEST_CASE("the versions share one history, which stays readable after the database is sharded") {
  SKIP_UNLESS(has_previous_release());
  Quorum quorum(1);
  Args results;
  const auto fail_with_both = [&] {
    for (const Version writer : kBothVersions) {
      const int status = 3 + static_cast<int>(results.size());
      CHECK_EXIT(job(writer, quorum, {}, {"exit", std::to_string(status)}).run(),
                 exit_with(status));
      results.push_back("status " + std::to_string(status));
    }
    for (const Version reader : kBothVersions) {
      const std::string history = launch(reader, quorum, {"--history", "job"}).run().out;
      for (const std::string& result : results) CHECK_MESSAGE(contains(history, result), history);
    }
  };
  fail_with_both();

  const Gateway sharded(quorum[0].port(), Gateway::use_last_hash_tag);
  quorum.set_url(0, sharded.url());
  fail_with_both();
}

TEST_CASE("a --break is reported whichever version holds the lock or breaks it") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    const Quorum quorum(1);
    const TempDir dir;
    Run holder = hold(first, quorum, {"--ttl", "6s"}, dir);
    CHECK_EXIT(launch(second, quorum, {"--break", "--yes", "job"}).run(), exit_with(0));

    const ProcessResult result = holder.wait();
    CHECK_EXIT(result, exit_with(122));
    CHECK(contains(result.err, "the lock was " + phrase::kRemovedWithBreak + " by "));
    CHECK(contains(launch(second, quorum, {"--history", "job"}).run().out,
                   "stopped: lock " + phrase::kRemovedWithBreak + " by "));
  }
}

TEST_CASE("the previous release respects a broken lock, and its waiter starts when that is freed") {
  SKIP_UNLESS(has_previous_release());
  const Quorum quorum(1);
  const TempDir dir;
  Run holder = hold(Version::previous, quorum, {"--ttl", "1h"}, dir);
  Run breaking = start_break(launch(Version::current, quorum, {"--break", "--yes", "job"}));
  CHECK_REFUSED(job(Version::previous, quorum, {}, {}).run());

  Run waiter = job(Version::previous, quorum, {"-w", "2m"}, {}).start();
  touch(dir.file("go"));
  CHECK_EXIT(breaking.wait(), exit_with(0));
  CHECK_EXIT(waiter.wait(), exit_with(0));
}

TEST_CASE("the metrics have the same help texts as in the previous release") {
  SKIP_UNLESS(has_previous_release());
  const Quorum quorum(1);
  const auto help_texts = [&quorum](Version version) {
    const TempDir dir;
    const Args file{"--metrics-file", dir.file("m")};
    CHECK_EXIT(launch(version, quorum, file)
                   .args({"--schedule", "@yearly", name_of(version), "true"})
                   .run(),
               exit_with(0));
    CHECK_EXIT(launch(version, quorum, file).args({"--history"}).run(), exit_with(0));
    return Launch({"grep", "^# HELP", dir.file("m")}).run().out;
  };

  const std::string previous = help_texts(Version::previous);
  REQUIRE(contains(previous, "redlock_run_runs_total"));
  REQUIRE(contains(previous, "redlock_history_due_timestamp_seconds"));
  const std::string current = help_texts(Version::current);
  for (const std::string& line : lines_of(previous))
    CHECK_MESSAGE(contains(current, line + "\n"), line);
}

TEST_CASE("the versions share the attempts and the success of an occurrence, and can forget it") {
  SKIP_UNLESS(has_previous_release());
  for (const std::size_t servers : {1U, 3U}) {
    for (const auto& [first, second] : kBothOrders) {
      CAPTURE(servers);
      CAPTURE(name_of(first));
      const Quorum quorum(servers);
      const Args schedule{"--schedule", "0 0 29 2 *"};
      const auto attempt = [&](Version version, const char* limit, const char* command) {
        return launch(version, quorum, schedule).args({"--attempts", limit, "job", command}).run();
      };
      CHECK_EXIT(attempt(first, "1", "false"), exit_with(1));
      CHECK_SAFETY(contains(attempt(second, "1", "true").err, "attempt 1 started on "));
      CHECK_EXIT(attempt(second, "2", "false"), exit_with(1));
      CHECK_SAFETY(contains(attempt(first, "2", "true").err, "attempt 2 started on "));

      CHECK_EXIT(attempt(first, "3", "true"), exit_with(0));
      const ProcessResult skipped = attempt(second, "4", "false");
      CHECK_EXIT(skipped, exit_with(0));
      CHECK_SAFETY(contains(skipped.err, phrase::kAlreadyDone));
      CHECK_FALSE(contains(skipped.err, "schedule"));
      CHECK_FALSE(contains(skipped.err, "unknown host"));

      // One server of a quorum may execute the release only after the run has exited.
      const Launch forget = launch(second, quorum, schedule).args({"--forget", "--yes", "job"});
      REQUIRE(wait_until([&forget] { return forget.run().termination == exit_with(0); }));
      CHECK_EXIT(attempt(first, "1", "false"), exit_with(1));
    }
  }
}

TEST_CASE("the previous release reads a stopped attempt as its own kind of failure, and retries") {
  SKIP_UNLESS(has_previous_release());
  const Quorum quorum(1);
  const TempDir dir;
  const std::string in = dir.file("in");
  const std::string script = "trap 'exit 0' TERM; touch " + in + "; while :; do sleep 0.05; done";
  Run stopped = launch(Version::current, quorum, {"--once-for", "1", "job", "-c", script}).start();
  stopped.run_until([&in] { return exists(in); });
  stopped.signal(SIGTERM);
  CHECK_EXIT(stopped.wait(), killed_by(SIGTERM));

  const auto history = [&quorum](Version version) {
    return lines_of(launch(version, quorum, {"--history", "job"}).run().out).at(1);
  };
  CHECK(contains(history(Version::previous), "SIGTERM"));
  CHECK_FALSE(contains(history(Version::previous), "ok, after"));
  CHECK(history(Version::previous) == history(Version::current));
  CHECK_EXIT(launch(Version::previous, quorum, {"--once-for", "1", "job", "false"}).run(),
             exit_with(1));
}

TEST_CASE("the versions share and monitor a job that has a crontab line and a timer") {
  SKIP_UNLESS(has_previous_release());
  for (const auto& [first, second] : kBothOrders) {
    CAPTURE(name_of(first));
    RedisServer server;
    VirtualTime time(server);
    const Args timer{"-q", "--schedule", "Mon..Fri 02:30", "job", "echo", "ran"};
    const Args cron{"-q", "--schedule", "30 2 * * 1-5", "job", "echo", "ran"};
    const Args check{"--history", "--overdue", "15m"};
    CHECK(time.launch(timer, program_of(first)).run().out == "ran\n");

    for (const Args& line : {timer, cron}) {
      time.host += "x";
      const ProcessResult skipped = time.launch(line, program_of(second)).run();
      CHECK_SAFETY(skipped.out + skipped.err == "");
    }
    CHECK_EXIT(time.launch(check, program_of(second)).run(), exit_with(0));
    time.advance_to(VirtualTime::kDay + VirtualTime::kHour);
    CHECK_EXIT(time.launch(check, program_of(second)).run(), exit_with(1));
  }
}

}  // namespace
}  // namespace redlock::test::mixed_runs
