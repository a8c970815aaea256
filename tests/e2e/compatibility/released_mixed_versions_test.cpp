// Compatibility with the released versions (scripts/deps/released). During a rolling upgrade,
// different versions share locks, wait queues and kept locks.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "e2e/compatibility/released_programs.h"
#include "e2e/once_job.h"
#include "e2e/virtual_time.h"
#include "support/gateway.h"
#include "support/job_log.h"
#include "support/lock_run.h"
#include "support/phrases.h"
#include "support/quorum.h"
#include "support/skip.h"

namespace redlock::test {
namespace {

using ReleasedArgs = std::vector<std::string>;

/// Runs the probe under the lock "job" with the given version of redlock-run.
Launch job(Version version, const Quorum& quorum, const ReleasedArgs& options,
           const ReleasedArgs& actions) {
  ReleasedArgs argv{program_of(version)};
  for (const ReleasedArgs& more :
       {quorum.arguments(), options, ReleasedArgs{"job", probe()}, actions}) {
    argv.insert(argv.end(), more.begin(), more.end());
  }
  return Launch(argv);
}

TEST_CASE("different versions exclude each other and identify the holder") {
  SKIP_UNLESS(has_released());
  for (const std::size_t servers : {1U, 3U}) {
    for (const auto& pair : pairs_since("0.1.0"_v)) {
      const Version version = pair.first;
      CAPTURE(servers);
      CAPTURE(name_of(version));
      Quorum quorum(servers);
      const TempDir dir;
      Run holder =
          job(version, quorum, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
      REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
      const ProcessResult refused = job(pair.second, quorum, {"-n"}, {}).run();
      CHECK_EXIT(refused, exit_with(75));
      CHECK(contains(refused.err, "(pid " + std::to_string(holder.pid()) + ")"));
      touch(dir.file("go"));
      CHECK_EXIT(holder.wait(), exit_with(0));
      CHECK(quorum.only_records_left());
    }
  }
}

TEST_CASE("released versions identify a holder with a note, and honour the pause of a free lock") {
  SKIP_UNLESS(has_released());
  for (const Version version : {"0.1.0"_v, "0.1.0b"_v}) {
    const Quorum quorum(1);
    const OnceJob current(quorum.arguments());
    Run holder = current.hold({"--note", "https://ci:8080/" + std::string(300, 'x')});
    CHECK(contains(job(version, quorum, {}, {}).run().err,
                   "(pid " + std::to_string(holder.pid()) + ")"));
    CHECK_EXIT(current.manage({"--pause", "1h"}), exit_with(0));
    current.finish();
    CHECK_EXIT(holder.wait(), exit_with(0));
    // As documented, a pause that began during a run has to be repeated.
    CHECK_EXIT(job(version, quorum, {}, {}).run(), exit_with(0));
    CHECK_EXIT(current.manage({"--pause", "1h"}), exit_with(0));
    CHECK_EXIT(job(version, quorum, {}, {}).run(), exit_with(75));
    CHECK_EXIT(current.manage({"--resume"}), exit_with(0));
    CHECK_EXIT(job(version, quorum, {}, {}).run(), exit_with(0));
  }
}

TEST_CASE("released versions honour the pause of a glob, and 1.0.0 can show and end it") {
  SKIP_UNLESS(has_released());
  const Quorum quorum(1);
  const auto manage = [&quorum](Version version, const ReleasedArgs& args) {
    return Launch({program_of(version)}).args(quorum.arguments()).args(args).run();
  };
  CHECK_EXIT(job("1.0.0"_v, quorum, {}, {}).run(), exit_with(0));
  CHECK_EXIT(manage("1.0.0"_v, {"--pause", "1h", "--note", "disk", "job"}), exit_with(0));
  const ReleasedArgs freeze{"--pause", "2h", "--note", "deploy", "j*"};
  CHECK_EXIT(manage(kThisVersion, freeze), exit_with(0));
  for (const Version version : {"0.1.0"_v, "0.1.0b"_v, "1.0.0"_v})
    CHECK_EXIT(job(version, quorum, {}, {}).run(), exit_with(75));
  CHECK(contains(job("1.0.0"_v, quorum, {"--slots", "2"}, {}).run().err, "note: deploy\n"));
  CHECK(contains(manage("1.0.0"_v, {"--status", "job"}).out, " left); note: deploy\n"));
  CHECK_EXIT(manage(kThisVersion, {"--resume", "j*"}), exit_with(0));
  CHECK(contains(manage("1.0.0"_v, {"--status", "job"}).out, " left); note: disk\n"));
  CHECK_EXIT(manage(kThisVersion, freeze), exit_with(0));
  CHECK(manage("1.0.0"_v, {"--resume", "job"}).out == "job: resumed\n");
  CHECK_EXIT(job("0.1.0"_v, quorum, {}, {}).run(), exit_with(0));

  // Version 1.0.0 takes a glob as a name.
  for (const char* const glob : {"*", "x*"})
    CHECK_EXIT(manage("1.0.0"_v, {"--pause", "1h", glob}), exit_with(0));
  CHECK_EXIT(manage(kThisVersion, {"--pause", "1h", "x*"}), exit_with(1));
  CHECK(manage(kThisVersion, {"--resume", "x*"}).out == "x*: resumed\n");
  CHECK(manage(kThisVersion, {"--pause", "1h", "*"}).out.starts_with("job: " + phrase::kPausedBy));
  CHECK(manage(kThisVersion, {"--resume", "*"}).out == "*: resumed\njob: resumed\n");
  CHECK(manage("1.0.0"_v, {"--list"}).out == "");
}

TEST_CASE("a job of a released version can be forgotten, and reappears when it runs again") {
  SKIP_UNLESS(has_released());
  for (const Version version : {"0.1.0"_v, "0.1.0b"_v}) {
    const Quorum quorum(1);
    const auto check_listed = [&](bool listed) {
      for (const Version reader : {"0.1.0b"_v, "1.0.0"_v, kThisVersion}) {
        const ProcessResult result =
            Launch({program_of(reader), "--history"}).args(quorum.arguments()).run();
        CHECK(contains(result.out, "job") == listed);
      }
    };
    for (int round = 0; round < 2; ++round) {
      CHECK_EXIT(job(version, quorum, {}, {}).run(), exit_with(0));
      check_listed(true);
      CHECK_EXIT(redlock(quorum, {"--forget", "--yes", "job"}).run(), exit_with(0));
      check_listed(false);
    }
  }
}

TEST_CASE("waiters of different versions share one wait queue and run in arrival order") {
  SKIP_UNLESS(has_released());
  for (const auto& pair : pairs_since("0.1.0"_v)) {
    const Version first = pair.first;
    CAPTURE(name_of(first));
    Quorum quorum(1);
    const TempDir dir;
    const std::string log = dir.file("log");
    Run holder = job(first, quorum, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
    REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
    std::vector<Run> waiters;
    for (int i = 0; i < 6; ++i) {
      const Version version = i % 2 == 0 ? first : pair.second;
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

TEST_CASE("the last release and this version fill one pool of slots, and never exceed it") {
  SKIP_UNLESS(has_released());
  constexpr std::size_t kSlots = 3;
  constexpr std::size_t kRuns = 16;
  allow_concurrent_jobs(kSlots);
  const Quorum quorum(3);
  const TempDir dir;
  const std::string log = dir.file("log");

  std::vector<Run> runs;
  for (std::size_t i = 0; i < kRuns; ++i) {
    const Version version = i % 2 == 0 ? releases_since("0.1.0"_v).back() : kThisVersion;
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

TEST_CASE("mixed versions run a --once-per job once in each of 60 periods, as --history shows") {
  SKIP_UNLESS(has_released());
  Quorum quorum(1);
  const TempDir dir;
  const std::string log = dir.file("log");
  for (int minute = 0; minute < 60; ++minute) {
    CAPTURE(minute);
    std::vector<Run> hosts;
    for (int host = 0; host < 4; ++host) {
      // Either version is the first to start in half of the minutes.
      const Version version = (host + minute) % 2 == 0 ? "0.1.0"_v : kThisVersion;
      const std::string name = version == "0.1.0"_v ? "released" : "current";
      hosts.push_back(job(version, quorum, {"--once-per", "1m"}, {"enter", log, name}).start());

      // On a busy machine, one version can win every race. So in every fifth minute, the first host
      // has the lock before the others start.
      if (host == 0 && minute % 5 == 0)
        REQUIRE(wait_until([&quorum] { return quorum[0].exists(kJobKey); }));
    }
    std::size_t ran = 0;
    for (Run& host : hosts) {
      const ProcessResult result = host.wait();
      if (result.termination == exit_with(0)) {
        ++ran;
      } else {
        CHECK_EXIT(result, exit_with(75));
      }
    }
    CHECK_SAFETY(ran == 1);
    // --history must show the latest run, whichever version performed it.
    const std::string last = read_log(log).back().run;
    const ProcessResult history =
        redlock(quorum, {"--history", "job", "--within", "1s", "--json"}).run();
    const bool known = contains(history.out, last == "current" ? "\"success\"" : "\"unrecorded\"");
    CHECK_MESSAGE(known, history.out);
    quorum[0].del(kJobKey);  // simulates the end of the period
    // The start of an unrecorded run is known only to the second, and --history shows 20 runs.
    sleep_for(milliseconds(60));
  }
  const JobLog runs = read_log(log);
  CHECK(runs.size() == 60);
  CHECK(fencing_violation(runs).empty());
  CHECK(count(runs, "enter", "released") >= 6);
  CHECK(count(runs, "enter", "current") >= 6);
}

TEST_CASE("a format 1 run is listed as not recorded, and --within raises no false alarm") {
  SKIP_UNLESS(has_released());
  Quorum quorum(1);
  CHECK_EXIT(job(kThisVersion, quorum, {}, {"exit", "3"}).run(), exit_with(3));
  CHECK_EXIT(job("0.1.0"_v, quorum, {}, {}).run(), exit_with(0));
  const ProcessResult shown = redlock(quorum, {"--history", "job"}).run();
  CHECK_MESSAGE(contains(shown.out, "  not recorded\n"), shown.out);
  CHECK(contains(shown.out, "  " + phrase::kExitStatus + "3\n"));
  CHECK_EXIT(redlock(quorum, {"--history", "job", "--within", "1h"}).run(), exit_with(69));
  CHECK_EXIT(job(kThisVersion, quorum, {}, {}).run(), exit_with(0));
  CHECK_EXIT(redlock(quorum, {"--history", "job", "--within", "1h"}).run(), exit_with(0));

  Quorum other(3);
  CHECK_EXIT(job(kThisVersion, other, {"--slots", "2"}, {"exit", "3"}).run(), exit_with(3));
  CHECK_EXIT(job("0.1.0"_v, other, {"--slots", "2"}, {}).run(), exit_with(0));
  CHECK_EXIT(redlock(other, {"--slots", "2", "--history", "job", "--within", "1h"}).run(),
             exit_with(69));
}

TEST_CASE("versions share one history, which stays readable after the database is sharded") {
  SKIP_UNLESS(has_released());
  Quorum quorum(1);
  const auto history = [&](Version version) {
    return Launch({program_of(version), "--history", "job"}).args(quorum.arguments()).run().out;
  };
  CHECK_EXIT(job("0.1.0b"_v, quorum, {}, {"exit", "3"}).run(), exit_with(3));
  CHECK_EXIT(job(kThisVersion, quorum, {}, {"exit", "4"}).run(), exit_with(4));
  for (const Version version : {"0.1.0b"_v, kThisVersion}) {
    for (const char* end : {"status 3", "status 4"}) CHECK(contains(history(version), end));
  }
  const Gateway sharded(quorum[0].port(), Gateway::use_last_hash_tag);
  quorum.set_url(0, sharded.url());
  CHECK_EXIT(job(kThisVersion, quorum, {}, {"exit", "5"}).run(), exit_with(5));
  for (const char* end : {"status 3", "status 4", "status 5"}) {
    CHECK(contains(history(kThisVersion), end));
  }
  for (const Version version : {"0.1.0"_v, "0.1.0b"_v}) {
    CHECK(Launch({program_of(version), "-r", sharded.url(), "--list", "--json"}).run().out ==
          "[]\n");
  }
}

TEST_CASE("released versions respect a --min-hold whose holder was killed, and run after it") {
  SKIP_UNLESS(has_released());
  for (const Version version : {"0.1.0"_v, "0.1.0b"_v}) {
    Quorum quorum(3);
    const TempDir dir;
    const Stopwatch watch;
    Run holder = job(kThisVersion, quorum, {"--ttl", "2s", "--min-hold", "5s"},
                     {"touch", dir.file("in"), "await", dir.file("go")})
                     .start();
    holder.run_until([&] { return exists(dir.file("in")); });
    holder.signal(SIGKILL);
    CHECK_EXIT(job(version, quorum, {"--ttl", "2s", "-w", "inf"}, {}).run(), exit_with(0));
    CHECK(watch.elapsed() >= milliseconds(5'000));
  }
}

TEST_CASE("metrics have the same help texts as in the released version") {
  SKIP_UNLESS(has_released());
  const Quorum quorum(1);
  const auto help_texts = [&](Version version) {
    const TempDir dir;
    CHECK_EXIT(job(version, quorum, {"--metrics-file", dir.file("m")}, {}).run(), exit_with(0));
    return Launch({"grep", "^# HELP", dir.file("m")}).run().out;
  };
  const std::string released = help_texts("0.1.0b"_v);
  REQUIRE(contains(released, "redlock_run_runs_total"));
  CHECK(contains(help_texts(kThisVersion), released));
}

TEST_CASE("released versions share a queue with occurrences, and do not list their records") {
  SKIP_UNLESS(has_released());
  for (const Version old : {"0.1.0"_v, "0.1.0b"_v}) {
    Quorum quorum(1);
    const OnceJob once(quorum.arguments());
    Run holder = once.hold({"--once-for", "x"});
    Run waiter = job(old, quorum, {"-w", "inf"}, {"exit", "3"}).start();
    waiter.run_until([&] { return quorum[0].exists("{lock:job}:waiters"); });
    once.finish();
    CHECK_EXIT(waiter.wait(), exit_with(3));
    CHECK(contains(once.run("x").err, phrase::kAlreadyDone));
    // The documented command line for a mixed fleet.
    CHECK_EXIT(once.launch({"--once-for", "y", "--once-per", "1h"}).run(), exit_with(0));
    CHECK_REFUSED(job(old, quorum, {"--once-per", "1h"}, {}).run());
    const std::string listing =
        Launch({program_of(old), "-r", quorum[0].url(), old == "0.1.0"_v ? "--list" : "--history"})
            .run()
            .out;
    CHECK(contains(listing, "job"));
    CHECK_FALSE(contains(listing, "once{"));
  }
}

/// The given version of redlock-run, for these servers.
ProcessResult run_version(Version version, const Quorum& quorum, const ReleasedArgs& args) {
  return Launch({program_of(version)}).args(quorum.arguments()).args(args).run();
}

TEST_CASE("versions since 1.0.0 share successes and attempts in both directions") {
  SKIP_UNLESS(has_released());
  for (const std::size_t servers : {1U, 3U}) {
    for (const auto& [first, second] : pairs_since("1.0.0"_v)) {
      CAPTURE(servers);
      CAPTURE(name_of(first));
      const Quorum quorum(servers);
      const auto attempt = [&quorum](Version version, const char* limit, const char* command) {
        return run_version(version, quorum,
                           {"--schedule", "0 0 29 2 *", "--attempts", limit, "job", command});
      };
      CHECK_EXIT(attempt(first, "1", "false"), exit_with(1));
      CHECK_SAFETY(contains(attempt(second, "1", "true").err, "attempt 1 started on "));
      CHECK_EXIT(attempt(second, "2", "false"), exit_with(1));
      CHECK_SAFETY(contains(attempt(first, "2", "true").err, "attempt 2 started on "));
      CHECK_EXIT(attempt(first, "3", "true"), exit_with(0));
      const ProcessResult skipped = attempt(second, "4", "false");
      CHECK_EXIT(skipped, exit_with(0));
      CHECK_SAFETY(contains(skipped.err, wording_of(second, phrase::kAlreadyDone, "already done")));
      CHECK_FALSE(contains(skipped.err, "schedule"));
      CHECK_FALSE(contains(skipped.err, "unknown host"));
    }
  }
}

TEST_CASE("version 1.0.0 runs a forgotten occurrence again, whichever version has started it") {
  SKIP_UNLESS(has_released());
  for (const std::size_t servers : {1U, 3U}) {
    for (const Version first : versions_since("1.0.0"_v)) {
      CAPTURE(servers);
      CAPTURE(name_of(first));
      const Quorum quorum(servers);
      const auto attempt = [&quorum](Version version, const char* command) {
        return run_version(version, quorum, {"--schedule", "0 0 29 2 *", "job", command});
      };
      const auto forget = [&quorum](Version version) {
        return run_version(version, quorum,
                           {"--forget", "job", "--schedule", "0 0 29 2 *", "--yes"})
            .termination;
      };
      CHECK_EXIT(attempt(first, "true"), exit_with(0));
      // It must not mistake this for a request to forget the whole job.
      CHECK(forget("1.0.0"_v) == exit_with(64));
      REQUIRE(wait_until([&] { return forget(kThisVersion) == exit_with(0); }));
      CHECK_EXIT(run_version("1.0.0"_v, quorum, {"--history", "job", "--within", "1h"}),
                 exit_with(0));
      CHECK_EXIT(attempt("1.0.0"_v, "false"), exit_with(1));
      // The archive does not have the start of version 1.0.0.
      CHECK_SAFETY(contains(attempt(kThisVersion, "true").err, "attempt 1 started on "));
      REQUIRE(wait_until([&] { return forget(kThisVersion) == exit_with(0); }));
      CHECK_EXIT(attempt(kThisVersion, "true"), exit_with(0));
      CHECK_SAFETY(contains(attempt("1.0.0"_v, "false").err, "already done"));
    }
  }
}

TEST_CASE("the IDs of version 1.0.0 stay done after an upgrade, and it cannot evict newer ones") {
  SKIP_UNLESS(has_released());
  const Quorum quorum(1);
  const auto loop = [&quorum](Version version, const std::string& name, int count, bool is_done) {
    for (int i = 0; i < count; ++i) {
      const ProcessResult result =
          run_version(version, quorum, {"--once-for", name + std::to_string(i), "job", "true"});
      CHECK_SAFETY(contains(result.err,
                            wording_of(version, phrase::kAlreadyDone, "already done")) == is_done);
    }
  };
  loop("1.0.0"_v, "old", 64, false);
  loop(kThisVersion, "new", 140, false);
  loop(kThisVersion, "old", 64, true);
  loop("1.0.0"_v, "later", 64, false);
  loop(kThisVersion, "new", 140, true);
}

TEST_CASE("released versions read a job with archives, notices and a forwarded signal") {
  SKIP_UNLESS(has_released());
  const Quorum quorum(1);
  const OnceJob once(quorum.arguments());
  const TempDir dir;
  Run holder = once.launch({"--once-for", "x"}, "trap 'exit 0' TERM; sh -c 'touch " +
                                                    dir.file("in") + "; exec sleep 600' & wait")
                   .start();
  holder.run_until([&] { return exists(dir.file("in")); });
  CHECK(contains(once.run("dropped").err, phrase::kWasSkipped));
  holder.signal(SIGTERM);
  CHECK_EXIT(holder.wait(), exit_with(0));
  for (const Version old : releases_since("0.1.0b"_v)) {
    for (const char* const prefix : {"lock:", ""}) {
      const ProcessResult listing = run_version(old, quorum, {"--history", "--prefix", prefix});
      CHECK_EXIT(listing, exit_with(0));
      CHECK(listing.err == "");
      CHECK(std::ranges::count(listing.out, '\n') == 2);
    }
    CHECK(contains(run_version(old, quorum, {"--history", "job", "--json"}).out,
                   R"("outcome":"success","exit_status":0)"));
  }
  CHECK(contains(run_version("1.0.0"_v, quorum, {"--status", "job"}).out, "'x': done"));
  CHECK_EXIT(run_version("1.0.0"_v, quorum, {"--once-for", "dropped", "job", "false"}),
             exit_with(1));
  CHECK(contains(once.manage({"--history"}).out, "skipped: lock held by"));
}

TEST_CASE("a --break is reported whichever version holds the lock or breaks it") {
  SKIP_UNLESS(has_released());
  for (const auto& pair :
       {std::pair("1.0.0"_v, kThisVersion), std::pair(kThisVersion, "1.0.0"_v)}) {
    CAPTURE(name_of(pair.first));
    const Quorum quorum(1);
    const TempDir dir;
    const auto inspect = [&quorum](Version version, const ReleasedArgs& args) {
      return Launch({program_of(version)}).args(quorum.arguments()).args(args).run();
    };
    Run holder =
        job(pair.first, quorum, {"--ttl", "6s"}, {"touch", dir.file("in"), "await", dir.file("go")})
            .start();
    REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
    CHECK_EXIT(inspect(pair.second, {"--break", "--yes", "job"}), exit_with(0));
    const ProcessResult result = holder.wait();
    CHECK_EXIT(result, exit_with(122));
    CHECK(result.err.ends_with("the lock was " + phrase::kRemovedWithBreak + "\n") ==
          (pair.first == kThisVersion));
    CHECK(contains(inspect(kThisVersion, {"--history", "job"}).out,
                   "stopped: lock " + phrase::kRemovedWithBreak + "\n"));
  }
}

TEST_CASE("1.0.0 reads the host and the result of a run whose entry names a --break") {
  SKIP_UNLESS(has_released());
  const RedisServer server;
  CHECK_EXIT(redlock(server, {"job", "sh", "-c", "\"$0\" -r \"$1\" --break --yes job; exit 3",
                              binary(), server.url()})
                 .run(),
             exit_with(3));
  const ProcessResult result =
      Launch({program_of("1.0.0"_v), "-r", server.url(), "--history", "job"}).run();
  CHECK_MESSAGE(contains(result.out, "exit status 3, after the lock was lost"), result.out);
  CHECK(!contains(result.out, "break"));
}

TEST_CASE("a job is monitored although 1.0.0 starts and pauses it") {
  SKIP_UNLESS(has_released());
  RedisServer server;
  VirtualTime time(server);
  const auto old = [&time](const ReleasedArgs& args) {
    return time.launch(args, program_of("1.0.0"_v)).run();
  };
  const ReleasedArgs line{"-q", "--schedule", "30 2 * * *", "job", "true"};
  CHECK_EXIT(old(line), exit_with(0));
  server.reset_counters();
  time.host = "web2";
  CHECK_EXIT(time.run(line), exit_with(0));
  CHECK(server.script_calls() == 1);
  CHECK(time.history("job")["due"] == "2030-01-08T02:30:00Z");

  time.advance_to(VirtualTime::kDay);
  CHECK_EXIT(old(line), exit_with(0));
  CHECK_EXIT(old({"--pause", "2d", "job"}), exit_with(0));
  time.advance_to(2 * VirtualTime::kDay);
  CHECK_EXIT(time.run(line), exit_with(75));
  CHECK_EXIT(old({"--resume", "job"}), exit_with(0));
  CHECK(time.history("job")["due"] == "2030-01-10T02:30:00Z");

  // The end that is stored with this pause must not disable the monitoring.
  CHECK_EXIT(time.run({"--pause", "inf", "job"}), exit_with(0));
  CHECK_EXIT(old({"--resume", "job"}), exit_with(0));
  time.advance_to(3 * VirtualTime::kDay + VirtualTime::kHour);
  CHECK(time.monitor() == exit_with(1));
  CHECK(contains(old({"--status", "job"}).out, "occurrence '2030-01-08T02:30': done"));
  CHECK(old({"--history"}).err == "");
}

TEST_CASE(
    "the archives, schedules, notices and marks of 1.1.0 give the same answers in both versions") {
  SKIP_UNLESS(has_released());
  RedisServer server;
  VirtualTime time(server);
  const auto old = [&time](const ReleasedArgs& args) {
    return time.launch(args, program_of("1.1.0"_v)).run();
  };
  CHECK_EXIT(old({"--schedule", "30 2 * * *", "job", "true"}), exit_with(0));
  for (int id = 0; id < 70; ++id)
    CHECK_EXIT(old({"--once-for", std::to_string(id), "deploy", "true"}), exit_with(0));
  CHECK_SAFETY(time.run({"--once-for", "0", "deploy", "echo", "again"}).out == "");
  time.advance_to(VirtualTime::kDay + VirtualTime::kHour);
  const ReleasedArgs late{"-q", "--schedule", "30 2 * * *", "--max-delay", "1m", "job", "true"};
  CHECK(contains(old(late).err, "did not start within"));
  CHECK(time.run(late).err == "");
  CHECK_EXIT(old({"--pause", "1d", "job"}), exit_with(0));
  time.advance_to(4 * VirtualTime::kDay + VirtualTime::kHour);
  const auto theirs = nlohmann::json::parse(old({"--json", "--history", "job"}).out);
  const nlohmann::json ours = time.history("job");
  CHECK(ours["due"] == "2030-01-10T02:30:00Z");
  for (const char* member : {"job_state", "schedule", "due", "next", "missed", "skipped"})
    CHECK(ours.at(member) == theirs.at(member));
}

TEST_CASE("released versions share a job with a timer, and ignore its repeated starts") {
  SKIP_UNLESS(has_released());
  for (const Version version : {"1.0.0"_v, "1.1.0"_v}) {
    RedisServer server;
    VirtualTime time(server);
    const auto old = [&](const ReleasedArgs& args) {
      return time.launch(args, program_of(version)).run();
    };
    const ReleasedArgs cron{"-q", "--schedule", "30 2 * * 1-5", "job", "echo", "ran"};
    const ReleasedArgs timer{"-q", "--schedule", "Mon..Fri 02:30", "job", "echo", "ran"};
    CHECK(old(cron).out == "ran\n");
    const ProcessResult first_repeat = time.run(timer);
    CHECK_SAFETY(first_repeat.out + first_repeat.err == "");
    time.advance_to(VirtualTime::kDay);
    CHECK(time.run(timer).out == "ran\n");
    const ProcessResult skipped = old(cron);
    CHECK_SAFETY(skipped.out + skipped.err == "");
    CHECK(contains(time.run(timer).err, phrase::kRepeatedStartSkipped));
    const ProcessResult history = old({"--history", "job"});
    CHECK_EXIT(history, exit_with(0));
    CHECK_FALSE(contains(history.out, "alternate"));
    if (version == "1.0.0"_v) continue;
    CHECK_EXIT(old({"--history", "--overdue", "15m"}), exit_with(0));
    time.advance_to(2 * VirtualTime::kDay + VirtualTime::kHour);
    CHECK_EXIT(old({"--history", "--overdue", "15m"}), exit_with(1));
  }
}

TEST_CASE("versions since 1.2.0 share and monitor the occurrences of a calendar expression") {
  SKIP_UNLESS(has_released());
  for (const auto& [first, second] : pairs_since("1.2.0"_v)) {
    CAPTURE(name_of(first));
    RedisServer server;
    VirtualTime time(server);
    const ReleasedArgs timer{"-q", "--schedule", "Mon..Fri 02:30", "job", "echo", "ran"};
    const ReleasedArgs check{"--history", "--overdue", "15m"};
    CHECK(time.launch(timer, program_of(first)).run().out == "ran\n");
    time.host = "web2";
    const ProcessResult skipped = time.launch(timer, program_of(second)).run();
    CHECK_SAFETY(skipped.out + skipped.err == "");
    CHECK_EXIT(time.launch(check, program_of(second)).run(), exit_with(0));
    time.advance_to(VirtualTime::kDay + VirtualTime::kHour);
    CHECK_EXIT(time.launch(check, program_of(second)).run(), exit_with(1));
  }
}

TEST_CASE("1.1.0 knows the next time of a calendar expression that it cannot read") {
  SKIP_UNLESS(has_released());
  RedisServer server;
  VirtualTime time(server);
  CHECK_EXIT(time.run({"--schedule", "Sat *-*-8..14 02:00", "job", "true"}), exit_with(0));
  const ReleasedArgs check{"--history", "--overdue", "15m"};
  CHECK_EXIT(time.launch(check, program_of("1.1.0"_v)).run(), exit_with(0));
  time.advance_to(5 * VirtualTime::kDay);
  CHECK_EXIT(time.launch(check, program_of("1.1.0"_v)).run(), exit_with(1));
}

TEST_CASE("the released versions read and extend a history that keeps an old failure") {
  SKIP_UNLESS(has_released());
  for (const Version version : {"0.1.0b"_v, "1.0.0"_v}) {
    const Quorum quorum(1);
    CHECK_EXIT(job(kThisVersion, quorum, {}, {"exit", "3"}).run(), exit_with(3));
    for (int i = 0; i < 21; ++i) CHECK_EXIT(job(kThisVersion, quorum, {}, {}).run(), exit_with(0));
    for (const Version reader : {version, kThisVersion}) {
      const ProcessResult history =
          Launch({program_of(reader)}).args(quorum.arguments()).args({"--history", "job"}).run();
      CHECK_EXIT(history, exit_with(0));
      CHECK(std::ranges::count(history.out, '\n') == 21);
      CHECK_EXIT(job(version, quorum, {}, {}).run(), exit_with(0));
    }
  }
}

}  // namespace
}  // namespace redlock::test
