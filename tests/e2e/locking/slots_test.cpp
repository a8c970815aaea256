// --slots: up to N concurrent holders, on one server, on a quorum and in a cluster.
#include <doctest/doctest.h>

#include <functional>
#include <string>
#include <vector>

#include "support/jobs/job_log.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

using Options = std::vector<std::string>;
/// redlock-run with options, the lock "job" and the probe's actions.
using StartJob = std::function<Launch(const Options& options, const Options& actions)>;

/// Starts more runs than slots. Checks that all complete and that concurrency peaks at `slots`.
void check_slot_concurrency(const StartJob& start, std::size_t slots) {
  constexpr std::size_t kRuns = 12;
  allow_concurrent_jobs(slots);
  const TempDir dir;
  const std::string log = dir.file("log");
  const std::string go = dir.file("go");
  std::vector<Run> runs;
  for (std::size_t i = 0; i < kRuns; ++i) {
    const std::string name = std::to_string(i);
    runs.push_back(
        start({"--slots", std::to_string(slots), "-w", "60s"},
              {"enter", log, name, "await", go, "beat", log, name, "20", "leave", log, name})
            .start());
  }
  CHECK(wait_until([&] { return count(read_log(log), "enter") == slots; }));
  touch(go);
  for (Run& run : runs) CHECK_EXIT(run.wait(milliseconds(60'000)), exit_with(0));
  CHECK(count(read_log(log), "leave") == kRuns);
  CHECK(max_concurrent_runs(read_log(log)) == slots);
}

/// Checks that a run is rejected while all slots are held, and succeeds after they are released.
void check_all_slots_held(const StartJob& start) {
  const TempDir dir;
  std::vector<Run> runs;
  for (const char* name : {"a", "b"}) {
    runs.push_back(
        start({"--slots", "2"}, {"touch", dir.file(name), "await", dir.file("go")}).start());
    REQUIRE(wait_until([&] { return exists(dir.file(name)); }));
  }
  const ProcessResult refused = start({"--slots", "2"}, {"exit", "0"}).run();
  CHECK_EXIT(refused, exit_with(75));
  CHECK(contains(refused.err, "all 2 slots are in use; next to expire: " + phrase::kHeldBy));
  touch(dir.file("go"));
  for (Run& run : runs) CHECK_EXIT(run.wait(), exit_with(0));
  CHECK_EXIT(start({"--slots", "2"}, {"exit", "7"}).run(), exit_with(7));
}

TEST_CASE("--slots N allows exactly N concurrent holders on one server") {
  RedisServer server;
  const StartJob start = [&server](const Options& options, const Options& actions) {
    return probe_job(server, options, actions);
  };
  check_all_slots_held(start);
  check_slot_concurrency(start, 3);
  CHECK(only_records_left(server));
}

TEST_CASE("--slots N allows exactly N concurrent holders on five servers, even with two down") {
  Quorum quorum(5);
  const StartJob start = [&quorum](const Options& options, const Options& actions) {
    return probe_job(quorum, options, actions);
  };
  check_slot_concurrency(start, 2);
  quorum[0].stop();
  quorum[3].stop();
  check_slot_concurrency(start, 2);
}

TEST_CASE("--slots N allows exactly N concurrent holders across the nodes of a Redis Cluster") {
  const Cluster cluster(3);
  const StartJob start = [&cluster](const Options& options, const Options& actions) {
    Options args{"-r", cluster.url()};
    args.append_range(options);
    args.insert(args.end(), {"job", probe()});
    args.append_range(actions);
    return redlock(args);
  };
  check_all_slots_held(start);
  check_slot_concurrency(start, 3);
}

TEST_CASE("a slot can be locked by its own name, and COMMAND receives REDLOCK_SLOT") {
  RedisServer server;
  const TempDir dir;
  Run second =
      redlock(server, {"job#2", probe(), "touch", dir.file("in"), "await", dir.file("go")}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  for (int i = 0; i < 8; ++i) {
    const ProcessResult result =
        redlock(server, {"--slots", "2", "job", "sh", "-c", "echo $REDLOCK_SLOT $REDLOCK_KEY"})
            .run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out == "1 lock:job#1\n");
  }
  touch(dir.file("go"));
  CHECK_EXIT(second.wait(), exit_with(0));
}

TEST_CASE("if no slot expires, the message names a key that exists") {
  RedisServer server;
  server.set("lock:job#1", "foreign");
  server.set("lock:job#2", "foreign");
  for (const char* const wait : {"0", "200ms"}) {
    const ProcessResult result = redlock(server, {"--slots", "2", "-w", wait, "job", "true"}).run();
    CHECK_REFUSED(result);
    CHECK((contains(result.err, "the key 'lock:job#1' has no TTL") ||
           contains(result.err, "the key 'lock:job#2' has no TTL")));
  }
}

TEST_CASE("a name with a number that no slot can have is a job of its own") {
  RedisServer server;
  for (const char* slot : {"lock:job#2", "lock:job#3"}) server.set_px(slot, "somebody", 60'000);
  CHECK_EXIT(redlock(server, {"--slots", "3", "job", "true"}).run(), exit_with(0));
  const auto has_success = [&server](const char* name) {
    return contains(redlock(server, {"--history", "--json", name}).run().out, "\"success\"");
  };
  CHECK(has_success("job#1"));
  CHECK(!has_success("job#01"));
  CHECK_EXIT(redlock(server, {"--pause", "1h", "job#01"}).run(), exit_with(0));
  CHECK_EXIT(redlock(server, {"job#01", "true"}).run(), exit_with(75));
  CHECK_EXIT(redlock(server, {"--slots", "3", "job", "true"}).run(), exit_with(0));
}

TEST_CASE("finding all slots held takes one request, regardless of the number of slots") {
  RedisServer server;
  for (int slot = 1; slot <= 20; ++slot) {
    server.set_px("lock:job#" + std::to_string(slot), "somebody", 60'000);
  }
  server.reset_counters();
  CHECK_REFUSED(redlock(server, {"--slots", "20", "job", "true"}).run());
  CHECK(server.script_calls() == 1);
}

/// Holds three of the four slots of each of several jobs, on a server that must accept writes.
std::vector<std::string> hold_three_slots(RedisServer& server) {
  std::vector<std::string> names;
  for (int job = 0; job < 12; ++job) {
    names.push_back("job" + std::to_string(job));
    for (const char* const slot : {"#1", "#2", "#3"})
      server.set_px("lock:" + names.back() + slot, "somebody", 600'000);
  }
  return names;
}

/// Each run begins with a random slot, so there are several. They do not share a lock.
void check_all_unavailable(const Launch& launch, const std::vector<std::string>& names,
                           const std::string& cause) {
  std::vector<Run> runs;
  for (const std::string& name : names)
    runs.push_back(Launch(launch).args({"-q", "--slots", "4", "-w", "1s", name, "true"}).start());
  for (Run& run : runs) {
    CHECK_EXIT(run.wait(), exit_with(69));
    CHECK_MESSAGE(contains(run.err(), cause), run.err());
  }
}

TEST_CASE("if the server cannot grant the free slot, every run reports the cause") {
  RedisServer server;
  const std::vector<std::string> names = hold_three_slots(server);
  SUBCASE("maxmemory") {
    server.command({"CONFIG", "SET", "maxmemory", "1"});
    check_all_unavailable(redlock(server, {}), names, "OOM command not allowed");
  }
  SUBCASE("min-replicas-to-write") {
    server.command({"CONFIG", "SET", "min-replicas-to-write", "1"});
    check_all_unavailable(redlock(server, {}), names, "NOREPLICAS");
  }
  SUBCASE("--min-uptime") {
    check_all_unavailable(redlock(server, {"--min-uptime", "1d"}), names,
                          "--min-uptime excludes it");
  }
  SUBCASE("--wait-replicas") {
    check_all_unavailable(redlock(server, {"--wait-replicas", "1"}), names, "only 0 of 1 replicas");
  }
}

TEST_CASE("if a leftover key blocks the free slot, every run names the server that is down") {
  Quorum quorum(3);
  hold_three_slots(quorum[0]);
  const std::vector<std::string> names = hold_three_slots(quorum[1]);
  for (const std::string& name : names)
    quorum[1].set_px("lock:" + name + "#4", "leftover", 600'000);
  quorum[2].stop();
  check_all_unavailable(redlock(quorum.arguments()), names,
                        quorum[2].name() + ": connection refused");
}

TEST_CASE("slots that are retained on different majorities count as held") {
  Quorum quorum(3);
  for (const std::size_t slot : {1U, 2U}) {
    const ProcessResult retained =
        redlock({"-r", quorum[slot - 1].url(), "-r", quorum[slot].url(), "--min-uptime", "0",
                 "--min-hold", "10m", "job#" + std::to_string(slot), "true"})
            .run();
    CHECK_EXIT(retained, exit_with(0));
  }

  for (const char* const wait : {"0", "1s"}) {
    CAPTURE(wait);
    const ProcessResult result = redlock(quorum, {"-q", "--slots", "2", "--min-hold", "10m", "-w",
                                                  wait, "--on-error", "run", "job", "true"})
                                     .run();
    CHECK_REFUSED(result);
    CHECK(result.out + result.err == "");
  }
}

TEST_CASE("a free slot is acquired and released on a quorum although the ACL denies PTTL") {
  Quorum quorum(3);
  for (std::size_t i = 0; i < quorum.size(); ++i) {
    quorum[i].command({"ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-pttl"});
    quorum.set_url(i, quorum[i].url("app:secret"));
  }

  CHECK_EXIT(probe_job(quorum, {"--slots", "2"}, {"exit", "7"}).run(), exit_with(7));
  CHECK(wait_until([&quorum] { return quorum.only_records_left(); }));
}

}  // namespace
}  // namespace redlock::test
