// A run concludes "held" or "paused" only from recent replies of a quorum.
#include <doctest/doctest.h>

#include <list>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/network/proxy.h"
#include "support/servers/quorum.h"

namespace redlock::test::evidence {
namespace {

Run start_waiter(RedisServer& server, const Launch& launch) {
  Run waiter = launch.start();
  waiter.run_until([&] { return server.exists("{lock:job}:waiters"); });
  return waiter;
}

TEST_CASE("a wait during which the server fails ends with that failure, not with the holder") {
  RedisServer server;
  const OnceJob job(server);
  SUBCASE("paused") {
    CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  }
  SUBCASE("held") {
    server.command({"SET", kJobKey, std::string(32, 'a') + ".1@host:1:1", "PX", "3600000"});
  }
  for (const bool hangs : {true, false}) {
    CAPTURE(hangs);
    Run waiter = start_waiter(server, job.launch({"-q", "-E", "0", "-w", "4"}));
    hangs ? server.pause() : server.kill9();
    CHECK_EXIT(waiter.wait(), exit_with(69));
    CHECK(contains(waiter.err(), server.name()));
    if (!hangs) break;
    server.resume();
    server.del("{lock:job}:waiters");
  }
}

TEST_CASE("a waiter reports a server that is out of memory when the holder has ended") {
  RedisServer server;
  const OnceJob job(server);
  Run holder = job.hold({});
  Run waiter = start_waiter(server, job.launch({"-q", "-E", "0", "-w", "3"}));
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  job.finish();
  CHECK_EXIT(waiter.wait(), exit_with(69));
  CHECK(contains(waiter.err(), "memory"));
}

TEST_CASE("of the waiters that see each other's unreplicated keys, one names the replica") {
  RedisServer server;
  const Launch launch =
      redlock(server, {"-q", "-E", "0", "--wait-replicas", "1", "-w", "1s", "--schedule", "@yearly",
                       "--connect-timeout", "3s", "job", "true"});
  std::vector<Run> runs;
  runs.push_back(launch.start());
  runs.back().run_until([&server] { return server.exists(kJobKey); });
  runs.push_back(start_waiter(server, launch));

  std::string mail;
  for (Run& run : runs) mail += run.wait().err;
  CHECK_MESSAGE(contains(mail, "(--connect-timeout): cannot get the lock: " + server.name() +
                                   ": only 0 of 1 replicas"),
                mail);
}

TEST_CASE("--on-error run applies if a pause has ended while the server was down") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.manage({"--pause", "3s"}), exit_with(0));
  Run waiter = start_waiter(server, job.launch({"--on-error", "run", "-w", "4"}));
  server.kill9();
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(job.starts() == ";");
}

TEST_CASE("a pause left on one of three servers neither stops a job nor skips one silently") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  CHECK_EXIT(job.manage({"--pause", "inf"}), exit_with(0));
  quorum.each(0, 2, [](RedisServer& server) { server.command({"FLUSHALL"}); });
  Run holder = job.hold({"--ttl", "3s"});
  REQUIRE(wait_until([&] { return quorum.count(kJobKey, quorum.majority_value(kJobKey)) == 3; }));
  quorum[0].kill9();
  quorum[2].reset_counters();
  // More renewals than fit into one TTL.
  holder.run_until([&] { return quorum[2].script_calls() > 4; });
  job.finish();
  CHECK_EXIT(holder.wait(), exit_with(0));

  const ProcessResult blocked = job.launch({"-q", "-E", "0"}).run();
  CHECK_EXIT(blocked, exit_with(69));
  CHECK(contains(blocked.err, "no quorum: a minority of the servers has a holder or a pause"));
  CHECK(contains(blocked.err, quorum[2].name() + ": paused"));
  CHECK(contains(blocked.err, quorum[0].name()));
}

TEST_CASE("a run without attempts does not take the lock of a quorum, even briefly") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  const Launch launch = job.launch({"--attempts", "1", "--once-for", "x"}, "false");
  CHECK_EXIT(launch.run(), exit_with(1));
  const auto recorded = [&](std::size_t i) {
    return contains(quorum[i].get(kJobRecord).value_or(""), "failure");
  };
  REQUIRE(wait_until([&] { return recorded(0) && recorded(1) && recorded(2); }));
  const auto fences = quorum.values(kJobFence);
  CHECK_EXIT(launch.run(), exit_with(75));
  CHECK(quorum.values(kJobFence) == fences);
}

TEST_CASE("a long lease on one server protects its slot although another slot expires first") {
  Quorum quorum(3);
  const auto token = [](char digit) { return std::string(32, digit) + ".1@host:1:1"; };
  quorum[0].command({"SET", "lock:job#1", token('a'), "PX", "3600000"});
  quorum.each(0, 3, [&](RedisServer& server) {
    server.command({"SET", "lock:job#2", token('b'), "PX", "60000"});
  });
  std::list<Proxy> slow;
  for (const std::size_t i : {1U, 2U}) {
    slow.emplace_back(quorum[i].port()).delay(milliseconds(60));
    quorum.set_url(i, slow.back().url());
  }
  const OnceJob job(quorum.arguments());
  const ProcessResult third =
      job.launch({"--slots", "2", "--ttl", "2m", "--connect-timeout", "2s"}).run();
  CHECK(third.termination != exit_with(0));
  CHECK(job.starts() == "");
}

}  // namespace
}  // namespace redlock::test::evidence
