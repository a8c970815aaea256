// A check with --remind ignores a restart or a failover, and reports a server that stays away. No
// action waits more than once for a server that hangs. A mail is any output of a cron line.
#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <nlohmann/json.hpp>
#include <numeric>
#include <string>
#include <thread>
#include <vector>

#include "e2e/virtual_time.h"
#include "support/network/fault_proxy.h"
#include "support/network/proxy.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"
#include "support/servers/fake_redis.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::remind_outage {
namespace {

using Args = std::vector<std::string>;
using Clock = std::chrono::steady_clock;
using std::chrono::seconds;

const Args kCheck{"-q", "--history", "--overdue", "15m", "--remind", "12h"};
const std::string kYearly = "30 2 7 1 *";
const std::string kStillQuorum = "; the other servers still form a quorum";

Args operator+(Args args, const Args& more) {
  args.append_range(more);
  return args;
}

Args timeout(const char* value) {
  return {"--connect-timeout", value};
}

RedisServer::Options persistent(std::size_t /*index*/) {
  return {.persistent = true};
}

std::string mail_of(const ProcessResult& result) {
  return result.out + result.err;
}

/// Runs a job, and then the first check, which always prints a line.
void install(const Args& servers, const Args& check = kCheck) {
  CHECK_EXIT(redlock(servers + Args{"--schedule", kYearly, "job", "true"}).run(), exit_with(0));
  CHECK(contains(redlock(servers + check).run().err, phrase::kNoEarlierState));
}

/// Starts `line` during an outage, and returns once it has waited for longer than one retry.
Run start_waiting(const Args& line) {
  Run check = redlock(line).start();
  std::this_thread::sleep_for(milliseconds(1500));
  CHECK_FALSE(check.ended());
  return check;
}

void check_no_mail(const ProcessResult& result) {
  CHECK_EXIT(result, exit_with(0));
  CHECK(mail_of(result) == "");
}

/// Runs `line` with a timeout of 4 s, which it must not spend twice.
ProcessResult run_with_one_timeout(const Args& line) {
  CAPTURE(line);
  const Clock::time_point start = Clock::now();
  ProcessResult result = redlock(timeout("4s") + line).run();
  const auto elapsed_ms = std::chrono::duration_cast<milliseconds>(Clock::now() - start).count();
  CHECK(elapsed_ms >= 4000);
  CHECK(elapsed_ms < 7500);
  return result;
}

TEST_CASE("the restart of one server of three is not mailed, and its later failure is") {
  for (const Args& check :
       {kCheck, Args{"-q", "--history", "job", "--within", "1d", "--remind", "12h"}}) {
    CAPTURE(check);
    Quorum quorum(3, persistent);
    install(quorum.arguments(), check);
    quorum[1].stop();
    Run waiting = start_waiting(quorum.arguments() + check);
    quorum[1].restart();
    check_no_mail(waiting.wait());

    quorum[1].kill9();
    const ProcessResult dead = redlock(quorum, check + timeout("1s")).run();
    CHECK_EXIT(dead, exit_with(0));
    CHECK(lines_of(mail_of(dead)).size() == 1);
    CHECK(contains(dead.err, quorum[1].name()));
    CHECK(contains(dead.err, kStillQuorum));
  }
}

TEST_CASE("a check does not wait for an error that a restart does not explain") {
  Quorum quorum(3);
  install(quorum.arguments());
  SUBCASE("a denial") {
    quorum[1].command({"ACL", "SETUSER", "default", "-scan"});
  }
  SUBCASE("a key of the wrong type") {
    for (const std::string& key : quorum[1].keys()) {
      if (!contains(key, ":history{")) continue;
      quorum[1].del(key);
      quorum[1].command({"LPUSH", key, "other"});
    }
  }
  CHECK(contains(redlock(quorum, kCheck).run().err, kStillQuorum));
}

TEST_CASE("a waiting check polls only the missing server, and reads the jobs once more") {
  Quorum quorum(3);
  install(quorum.arguments());
  const FakeRedis loading([](const FakeRedis::Command&) {
    return FakeResponse{resp::error("LOADING Redis is loading the dataset in memory")};
  });
  quorum.set_url(1, loading.url());
  quorum[0].reset_counters();

  const ProcessResult result = redlock(quorum, kCheck + timeout("3s")).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.err, kStillQuorum));
  CHECK(quorum[0].calls("scan") <= 2);
}

TEST_CASE("a check that has waited prints each job once") {
  Quorum quorum(3, persistent);
  install(quorum.arguments());
  quorum[1].stop();
  const Args check = quorum.arguments() + timeout("inf") +
                     Args{"--history", "--overdue", "15m", "--remind", "12h"};
  Run text = redlock(check).start();
  Run one = redlock(check + Args{"--json", "job"}).start();
  Run all = start_waiting(check + Args{"--json"});
  quorum[1].restart();
  CHECK(lines_of(mail_of(text.wait())).size() == 1);
  CHECK(nlohmann::json::parse(one.wait().out).at("overdue") == false);
  CHECK(nlohmann::json::parse(all.wait().out).size() == 1);
}

TEST_CASE("an outage that begins at any request of a check changes nothing in its mail") {
  using Kind = RequestFault::Kind;
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    FaultProxy proxy({&quorum[0]});
    quorum.set_url(0, proxy.with_proxy_ports(quorum[0].url()));
    // Each interval makes it a new check, whose first mail depends on both votes.
    int hours = 0;
    const auto check = [&] {
      return redlock(quorum, Args{"-q", "--history", "--within", "1d", "--remind",
                                  std::to_string(++hours) + "h"});
    };
    CHECK_EXIT(proxy.run(redlock(quorum, {"job", "false"})), exit_with(1));
    const ProcessResult expected = proxy.run(check());
    REQUIRE(lines_of(mail_of(expected)).size() == 2);
    const Args requests = proxy.requests(0);
    std::vector<std::size_t> indexes(requests.size());
    std::iota(indexes.begin(), indexes.end(), 0);
    for (const std::size_t i : all_or_sample(indexes, 4)) {
      CAPTURE(requests[i]);
      const ProcessResult result = proxy.run(check(), {Kind::lost_reply, {0}, i});
      CHECK_EXIT(result, exit_with(1));
      CHECK(lines_of(result.out).size() == 1);
      CHECK(result.out.starts_with("job: " + phrase::kNoSuccessRecorded));
      CHECK(result.err == expected.err);
    }
  }
}

TEST_CASE("a check waits for a server that loads its data") {
  Quorum quorum(3, [](std::size_t) {
    return RedisServer::Options{.arguments = {"--enable-debug-command", "yes"}};
  });
  install(quorum.arguments());
  RedisServer& server = quorum[1];
  server.command({"DEBUG", "POPULATE", "3000"});
  server.command({"CONFIG", "SET", "key-load-delay", "1000"});
  server.command({"CONFIG", "SET", "loading-process-events-interval-bytes", "1024"});
  Run reload = Launch({"redis-cli", "-u", server.url(), "DEBUG", "RELOAD"}).start();
  REQUIRE(wait_until([&server] { return server.info("persistence", "loading") == "1"; }));
  check_no_mail(redlock(quorum, kCheck).run());
  CHECK(contains(server.command({"INFO", "errorstats"}).text, "LOADING"));
}

TEST_CASE("a check waits for a Sentinel failover") {
  SentinelGroup group({.replicas = 1});
  const Args servers{"-r", group.url()};
  install(servers);
  RedisServer& old = group.master();
  REQUIRE(wait_until([&] { return group.server(0).keys() == group.server(1).keys(); }));
  SUBCASE("after a crash") {
    old.kill9();
  }
  SUBCASE("while the old master hangs") {
    SKIP_UNLESS(full_size());
    old.pause();
  }
  Run check = start_waiting(servers + kCheck + timeout("inf"));
  group.next_master(old);
  check_no_mail(check.wait(seconds(60)));
}

TEST_CASE("a check waits for each master of a cluster") {
  Cluster cluster(3, 0, persistent);
  const Args servers{"-r", cluster.url()};
  install(servers);
  for (const std::size_t node : {1U, 2U}) {
    CAPTURE(node);
    cluster.node(node).stop();
    Run check = start_waiting(servers + kCheck);
    cluster.node(node).restart();
    check_no_mail(check.wait());
  }
}

TEST_CASE("a check waits for one server of three that hangs for longer than one try") {
  Quorum quorum(3);
  install(quorum.arguments());
  Proxy network(quorum[1].port());
  quorum.set_url(1, network.url());
  network.drop_replies();
  quorum[1].reset_counters();
  Run check = redlock(quorum, kCheck).start();
  // The reading stops at its first request, so a script is part of the next try.
  REQUIRE(wait_until([&] { return quorum[1].script_calls() > 0; }));
  network.pass();
  check_no_mail(check.wait());
}

TEST_CASE("a check spends the timeout once on one server of three that hangs") {
  Quorum quorum(3);
  install(quorum.arguments());
  quorum[1].pause();
  const ProcessResult result = run_with_one_timeout(quorum.arguments() + kCheck);
  CHECK_EXIT(result, exit_with(0));
  CHECK(
      contains(result.err, quorum[1].name() + ": " + phrase::kNoReply + " for 4s" + kStillQuorum));
}

TEST_CASE("a check spends the timeout once if its only server hangs") {
  SentinelGroup group({.replicas = 1});
  RedisServer& master = group.master();
  std::string url = group.url();
  SUBCASE("a single server") {
    url = master.url();
  }
  SUBCASE("all Sentinels") {
    for (std::size_t i = 0; i < 3; ++i) group.sentinel(i).pause();
  }
  master.pause();
  const ProcessResult result = run_with_one_timeout(Args{"-r", url} + kCheck);
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, phrase::kNoReply + " for 4s"));
}

TEST_CASE("--pause spends the timeout once on a hung server, and still sends it the pause") {
  for (const std::string operand : {"job", "*"}) {
    CAPTURE(operand);
    Quorum quorum(3);
    install(quorum.arguments());
    quorum[1].pause();
    const ProcessResult result =
        run_with_one_timeout(quorum.arguments() + Args{"--pause", "1h", operand});
    CHECK_EXIT(result, exit_with(0));
    CHECK(contains(result.err, quorum[1].name() + ": " + phrase::kNoReply + " for 4s"));
    quorum[1].resume();
    // A pause by pattern first reads the server's clock, and so never reaches a hung server.
    if (operand != "job") continue;
    CHECK(wait_until([&quorum] {
      return redlock(quorum[1], {"--status", "job"}).run().termination == exit_with(75);
    }));
  }
}

TEST_CASE("a failed rerun is mailed, although its time has succeeded before") {
  RedisServer server;
  VirtualTime time(server);
  const Args job{"--schedule", "30 2 * * 1", "job"};
  time.advance_to(VirtualTime::kHour);
  for (int round = 1; round <= 2; ++round) {
    CAPTURE(round);
    CHECK_EXIT(time.run(job + Args{"true"}), exit_with(0));
    CHECK_EXIT(time.run(kCheck), exit_with(0));
    CHECK_EXIT(time.run(Args{"--forget", "--yes"} + job), exit_with(0));
    CHECK_EXIT(time.run(Args{"--attempts", "2"} + job + Args{"false"}), exit_with(1));
    const ProcessResult result = time.run(kCheck);
    CHECK_EXIT(result, exit_with(1));
    CHECK(contains(result.out, "job: " + phrase::kOverdueBy));
    CHECK(contains(result.out, "; due 2030-01-07 02:30:00"));
    CHECK(mail_of(time.run(kCheck)) == "");
    CHECK_EXIT(time.run(Args{"--forget", "--yes"} + job), exit_with(0));
    time.advance_to((round + 1) * VirtualTime::kHour);
  }
}

}  // namespace
}  // namespace redlock::test::remind_outage
