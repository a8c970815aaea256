// --history: how runs are recorded on the servers and reported as text, JSON and exit status.
#include <doctest/doctest.h>
#include <signal.h>

#include <cstdlib>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

using Json = nlohmann::json;
using StringList = std::vector<std::string>;

template <class Servers>
Json history(const Servers& servers, const std::string& name, StringList options = {}) {
  options.insert(options.end(), {"--json", "--history", name});
  const ProcessResult result = redlock(servers, options).run();
  CAPTURE(result.out);
  CAPTURE(result.err);
  const Json json = Json::parse(result.out, nullptr, false);
  REQUIRE(!json.is_discarded());
  return json;
}

/// `outcome` of each run, the latest first.
template <class Servers>
StringList outcomes(const Servers& servers, const std::string& name,
                    const StringList& options = {}) {
  StringList all;
  const Json job = history(servers, name, options);
  for (const Json& run : job["runs"]) all.push_back(run["outcome"]);
  return all;
}

/// Simulates a host crash.
void simulate_host_crash(const Run& run) {
  const pid_t guard = run.guard();
  const pid_t command = run.command();
  run.signal(SIGKILL);
  ::kill(guard, SIGKILL);
  ::kill(command, SIGKILL);
}

TEST_CASE("the history records every kind of outcome") {
  RedisServer server;
  redlock(server, {"job", "true"}).run();
  redlock(server, {"job", "sh", "-c", "exit 3"}).run();
  redlock(server, {"job", "sh", "-c", "kill -9 $$"}).run();
  // Only exec, after the lock is acquired, detects a script that is its own interpreter.
  const TempDir dir;
  redlock(server, {"job", dir.write("script", "#!" + dir.file("script") + "\n", 0755)}).run();
  redlock(server, {"--max-run", "50ms", "job", "sleep", "100"}).run();
  Run lost = redlock(server, {"--ttl", "1s", "job", "sleep", "100"}).start();
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  server.del(kJobKey);
  CHECK_EXIT(lost.wait(), exit_with(122));

  const Json job = history(server, "job");
  CHECK(job["key"] == kJobKey);
  const Json& runs = job["runs"];
  REQUIRE(runs.size() == 6);
  CHECK(runs[0]["outcome"] == "lost");
  CHECK(runs[0]["lost_lock"] == true);
  CHECK(runs[1]["outcome"] == "max_run");
  CHECK(runs[1]["took_ms"] >= 50);
  CHECK(runs[2]["outcome"] == "not_started");
  CHECK(runs[3]["signal"] == 9);
  CHECK(runs[4]["exit_status"] == 3);
  CHECK(runs[5]["outcome"] == "success");
  CHECK(job["last_success"].is_string());

  const ProcessResult shown = redlock(server, {"--history", "job"}).run();
  CHECK_EXIT(shown, exit_with(0));
  CHECK(shown.out.starts_with("STARTED "));
  for (const std::string& result : std::vector<std::string>{
           "ok\n", phrase::kExitStatus + "3\n", "killed by SIGKILL\n",
           "not started: ", "stopped by --max-run\n", "stopped: lease lost, or guard killed\n"}) {
    CHECK_MESSAGE(contains(shown.out, result), shown.out);
  }
  const ProcessResult status = redlock(server, {"--status", "job"}).run();
  CHECK_MESSAGE(contains(status.out, "job: " + phrase::kLastRun + "20"), status.out);
  CHECK(contains(status.out, ": stopped: lease lost, or guard killed\n"));
}

TEST_CASE("with --on-lost warn, the history records both the outcome and the lost lock") {
  RedisServer server;
  const TempDir dir;
  Run run =
      probe_job(server, {"--ttl", "1s", "--on-lost", "warn"}, {"await", dir.file("go")}).start();
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  server.del(kJobKey);
  run.run_until([&run] { return contains(run.err(), phrase::kLeaseLost); });
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  const Json last = history(server, "job")["runs"][0];
  CHECK(last["outcome"] == "success");
  CHECK(last["lost_lock"] == true);
}

TEST_CASE("after a host crash a run is listed as running until its lease expires, then unknown") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const TempDir dir;
    const Run run =
        probe_job(quorum, {"--ttl", "2s"}, {"touch", dir.file("in"), "await", "/never"}).start();
    REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
    CHECK(outcomes(quorum, "job") == StringList{"running"});
    simulate_host_crash(run);
    REQUIRE(wait_until([&] { return quorum.count(kJobKey) == 0; }));
    CHECK(outcomes(quorum, "job") == StringList{"unknown"});
    const ProcessResult shown = redlock(quorum, {"--history", "job"}).run();
    CHECK_MESSAGE(contains(shown.out, "  -     " + phrase::kNoEndRecorded +
                                          ": possible host or network failure\n"),
                  shown.out);
  }
}

TEST_CASE("the history omits attempts that did not acquire the lock") {
  Quorum quorum(3);
  // Another holder has two of the three servers; the attempt acquires the third and releases it.
  quorum[1].set_px(kJobKey, "somebody", 60'000);
  quorum[2].set_px(kJobKey, "somebody", 60'000);
  CHECK_REFUSED(redlock(quorum, {"job", "true"}).run());
  CHECK(outcomes(quorum, "job").empty());
  // The entry of an attempt that crashed after acquiring only that server.
  quorum[0].command(
      {"SET", kJobHistory, "1 1 0 1\n0a1b2c3d.1 1 - running h:1:1\n", "PX", "7776000000"});
  CHECK(outcomes(quorum, "job").empty());
  quorum[1].del(kJobKey);
  quorum[2].del(kJobKey);
  CHECK_EXIT(redlock(quorum, {"--once-per", "1h", "job", "true"}).run(), exit_with(0));
  CHECK_REFUSED(redlock(quorum, {"--once-per", "1h", "job", "true"}).run());
  CHECK(outcomes(quorum, "job") == StringList{"success"});
}

TEST_CASE("runs recorded on a majority are still listed when one server is down") {
  Quorum quorum(3);
  CHECK_EXIT(redlock(quorum, {"job", "true"}).run(), exit_with(0));
  REQUIRE(
      wait_until([&] { return quorum[0].exists(kJobHistory) && quorum[1].exists(kJobHistory); }));
  quorum[0].stop();
  CHECK_EXIT(redlock(quorum, {"job", "sh", "-c", "exit 3"}).run(), exit_with(3));
  quorum[0].restart();
  quorum[1].stop();
  CHECK(outcomes(quorum, "job") == StringList{"failure", "success"});
  quorum[2].stop();
  const ProcessResult result = redlock(quorum, {"--history", "job"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, quorum[1].name() + ": connection refused"));
}

TEST_CASE("--history merges all slots without needing --slots, and omits nested runs") {
  RedisServer server;
  const TempDir dir;
  std::vector<Run> runs;
  for (const char* name : {"a", "b"}) {
    runs.push_back(redlock(server, {"--slots", "2", "job", probe(), "touch", dir.file(name),
                                    "await", dir.file("go")})
                       .start());
    REQUIRE(wait_until([&] { return exists(dir.file(name)); }));
  }
  CHECK(outcomes(server, "job") == StringList{"running", "running"});
  const Json all = history(server, "*");
  REQUIRE(all.size() == 1);
  CHECK(all[0]["name"] == "job");
  std::set<int> slots;
  for (const Json& run : all[0]["runs"]) slots.insert(run["slot"].get<int>());
  CHECK(slots == std::set<int>{1, 2});
  CHECK(outcomes(server, "job#1") == StringList{"running"});
  touch(dir.file("go"));
  for (Run& run : runs) CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(outcomes(server, "job") == StringList{"success", "success"});

  const std::string inner = binary() + " -r " + server.url() + " outer true";
  CHECK_EXIT(redlock(server, {"outer", "sh", "-c", inner + " && " + inner}).run(), exit_with(0));
  CHECK(outcomes(server, "outer") == StringList{"success"});
}

TEST_CASE("a wrong host clock affects neither the order and times of runs nor --within") {
  RedisServer server;
  // The preloaded library shifts the runner's clock.
  Launch({binary(), "-r", server.url(), "job", "true"})
      .under({"env", std::string("LD_PRELOAD=") + RR_CLOCK_AHEAD, "RR_AHEAD=-90000"})
      .run();
  CHECK_EXIT(redlock(server, {"job", "false"}).run(), exit_with(1));
  CHECK(outcomes(server, "job") == StringList{"failure", "success"});
  const Json runs = history(server, "job")["runs"];
  CHECK(runs[0]["started"].get<std::string>().substr(0, 10) ==
        runs[1]["started"].get<std::string>().substr(0, 10));
  CHECK_EXIT(redlock(server, {"--history", "job", "--within", "1h"}).run(), exit_with(0));
}

TEST_CASE("a history is limited to 20 runs and 2 KiB, and expires after 90 days") {
  RedisServer server;
  for (int i = 0; i < 25; ++i)
    redlock(server, {"job", "sh", "-c", "exit " + std::to_string(i)}).run();
  const Json runs = history(server, "job")["runs"];
  REQUIRE(runs.size() == 20);
  CHECK(runs[0]["exit_status"] == 24);
  CHECK(runs[19]["exit_status"] == 5);
  CHECK(history(server, "job")["last_success"].is_string());  // that run has been trimmed
  CHECK(server.get(kJobHistory)->size() <= 2048);
  CHECK(server.pttl(kJobHistory) > 7'775'900'000);
  // Host names of the maximum length.
  std::string text = "1 1 0 20\n";
  for (int i = 0; i < 20; ++i) {
    text += "0a1b2c" + std::to_string(10 + i) + ".1 1 1 success " + std::string(64, 'h') + ":1:1\n";
  }
  server.set_px(kJobHistory, text, 7'776'000'000);
  redlock(server, {"job", "true"}).run();
  CHECK(server.get(kJobHistory)->size() <= 2048);
  CHECK(outcomes(server, "job").size() >= 15);
}

TEST_CASE("a server that is out of memory records a run's outcome but creates no new history") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(outcomes(server, "job") == StringList{"success"});
  CHECK_EXIT(redlock(server, {"other", "true"}).run(), exit_with(69));
  CHECK(!server.exists("{lock:other}:history{}:fence"));
}

TEST_CASE("a corrupt history, or a history key of the wrong type, does not prevent a run") {
  RedisServer server;
  std::string many = "1 1 1 500000\n";
  for (int i = 0; i < 100'000; ++i) many += "x\n";
  for (const std::string& text : {std::string("garbage"), many}) {
    server.set_px(kJobHistory, text, 60'000);
    CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
    CHECK(outcomes(server, "job") == StringList{"success"});
  }
  server.del(kJobHistory);
  server.command({"RPUSH", kJobHistory, "x"});
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
  CHECK(server.command({"LLEN", kJobHistory}).integer == 1);
}

TEST_CASE("retaking a lost key does not change the recorded start time") {
  RedisServer server;
  const Run run =
      probe_job(server, {"--ttl", "1s", "--on-lost", "retake"}, {"await", "/never"}).start();
  REQUIRE(wait_until([&] { return server.exists(kJobHistory); }));
  sleep_for(milliseconds(300));
  server.del(kJobKey);
  REQUIRE(wait_until([&] { return server.exists(kJobKey); }));
  CHECK(contains(*server.get(kJobHistory), " 1 - running "));
}

TEST_CASE("--history lists the last run of every job, or of the jobs that match a glob") {
  Quorum quorum(3);
  for (const char* name : {"dump", "{tag}dump", "a\x1b[2J\"b", "tidy"}) {
    CHECK_EXIT(redlock(quorum, {name, "--", "true"}).run(), exit_with(0));
  }
  const TempDir dir;
  const Run run =
      redlock(quorum, {"tidy", probe(), "touch", dir.file("in"), "await", "/never"}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  const ProcessResult all = redlock(quorum, {"--history"}).run();
  CHECK_EXIT(all, exit_with(0));
  CHECK(all.out.starts_with("NAME "));
  CHECK(contains(all.out, "\na\\x1b[2J\"b "));
  CHECK(contains(all.out, "\n{tag}dump "));
  CHECK(contains(all.out, "  running  "));
  CHECK(std::count(all.out.begin(), all.out.end(), '\n') == 5);
  CHECK(history(quorum, "*dump").size() == 2);
  // A job whose name resembles a slot of another job is listed separately.
  CHECK_EXIT(redlock(quorum, {"dump#2", "true"}).run(), exit_with(0));
  CHECK(history(quorum, "dump*").size() == 2);
  quorum[2].stop();
  const ProcessResult none = redlock(quorum, {"-q", "--history", "*dump", "--within", "1h"}).run();
  CHECK_EXIT(none, exit_with(0));
  CHECK(none.out + none.err == "");
  const ProcessResult nothing = redlock(quorum, {"-q", "--history", "no*", "--within", "1h"}).run();
  CHECK_EXIT(nothing, exit_with(1));
  CHECK(contains(nothing.err, "no runs recorded for jobs matching 'no*'"));
}

TEST_CASE("--history lists 100 jobs with full histories quickly") {
  RedisServer server;
  std::string text = "99 1 99 20\n";
  for (int i = 10; i < 30; ++i) text += "0a1b2c" + std::to_string(i) + ".1 9 1 success host:1:1\n";
  for (int i = 0; i < 100; ++i) {
    server.set_px("{lock:job" + std::to_string(i) + "}:history{}:fence", text, 7'776'000'000);
  }
  const ProcessResult result = redlock(server, {"--history"}).run();
  CHECK(std::count(result.out.begin(), result.out.end(), '\n') == 101);
  CHECK(result.elapsed < milliseconds(5'000));
}

TEST_CASE("--within exits 0 after a recent success, 1 without one, and 69 if the server is down") {
  RedisServer server;
  const auto query = [&server](const StringList& more) {
    StringList args{"--within", "1h", "--history"};
    args.append_range(more);
    return redlock(server, args).run();
  };
  const ProcessResult never = query({"job"});
  CHECK_EXIT(never, exit_with(1));
  CHECK(never.out == "job: " + phrase::kNoSuccessRecorded + "\n");
  redlock(server, {"job", "true"}).run();
  redlock(server, {"job", "sh", "-c", "exit 3"}).run();
  const ProcessResult recent = query({"job"});
  CHECK_EXIT(recent, exit_with(0));
  CHECK(contains(recent.out, "job: succeeded "));
  CHECK(query({"job", "-q"}).out.empty());
  redlock(server, {"other", "false"}).run();
  const ProcessResult one = query({"-q", "*"});
  CHECK_EXIT(one, exit_with(1));
  CHECK(contains(one.out, "other: " + phrase::kNoSuccessRecorded + "; " + phrase::kLastRun + "20"));
  CHECK(!contains(one.out, "job"));
  sleep_for(milliseconds(100));
  const ProcessResult late = redlock(server, {"--history", "job", "--within", "50ms"}).run();
  CHECK_EXIT(late, exit_with(1));
  CHECK(contains(late.out, "job: no success in the last 50ms (last success "));
  CHECK_EXIT(redlock(server, {"--history", "job", "--within", "inf"}).run(), exit_with(0));
  CHECK_EXIT(redlock(server, {"--history", "other", "--within", "inf"}).run(), exit_with(1));
  server.stop();
  const ProcessResult unreachable = query({"job"});
  CHECK_EXIT(unreachable, exit_with(69));
  CHECK(unreachable.out.empty());
}

TEST_CASE("the minimum ACL permissions for locking suffice to record and read the history") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "cron", "on", ">pass", "~lock:*", "~{lock:*", "+eval", "+get",
                  "+set", "+pttl", "+pexpire", "+del"});
  const StringList user{"-r", server.url("cron:pass")};
  const auto run = [&user](StringList args) {
    args.insert(args.begin(), user.begin(), user.end());
    return redlock(args).run();
  };
  CHECK_EXIT(run({"job", "true"}), exit_with(0));
  CHECK(contains(run({"--history", "job"}).out, "  ok\n"));
  const ProcessResult all = run({"--history"});
  CHECK_EXIT(all, exit_with(77));
  CHECK(contains(all.err, "--history needs +scan"));
  // The narrowest key patterns with which a run works.
  server.command({"ACL", "SETUSER", "cron", "resetkeys", "~lock:*", "~{lock:*}:fence"});
  CHECK_EXIT(run({"job", "true"}), exit_with(0));
  CHECK(contains(run({"--history", "job"}).out, "  ok\n"));
  // The outcome is recorded even without access to the wait queue.
  server.command({"ACL", "SETUSER", "cron", "resetkeys", "~lock:one", "~{lock:one}:fence",
                  "~{lock:one}:history{}:fence", "~{lock:one}:pause{lock:one}:fence"});
  CHECK_EXIT(run({"one", "true"}), exit_with(0));
  CHECK(contains(run({"--history", "one"}).out, "  ok\n"));
  CHECK_EXIT(run({"--status", "one"}), exit_with(0));
  // Without access to the history key, the result is an error, not an empty history.
  server.command({"ACL", "SETUSER", "cron", "resetkeys", "~lock:other", "~{lock:other}:fence"});
  const ProcessResult refused = run({"--history", "other"});
  CHECK_EXIT(refused, exit_with(77));
  CHECK_MESSAGE(contains(refused.err, server.name()), refused.err);
}

TEST_CASE("--history covers all nodes of a cluster") {
  const Cluster cluster(3);
  const auto run = [&cluster](StringList args) {
    args.insert(args.begin(), {"-r", cluster.url()});
    return redlock(args).run();
  };
  for (const char* name : {"a", "b", "c", "d"}) CHECK_EXIT(run({name, "true"}), exit_with(0));
  CHECK_EXIT(run({"--slots", "2", "e", "true"}), exit_with(0));
  const ProcessResult all = run({"--history"});
  CHECK_EXIT(all, exit_with(0));
  CHECK_MESSAGE(std::count(all.out.begin(), all.out.end(), '\n') == 6, all.out);
  CHECK(contains(run({"--history", "c"}).out, "  ok\n"));
  CHECK_EXIT(run({"--history", "e", "--within", "1h"}), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
