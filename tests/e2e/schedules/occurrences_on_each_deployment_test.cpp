// The occurrence record on each kind of deployment, and with servers that fail.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/network/proxy.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

void check_runs_once(const OnceJob& job) {
  const ProcessResult first = job.run("x");
  CHECK_EXIT(first, exit_with(0));
  CHECK(first.err == "");
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK(job.starts() == "x;");
}

void add_minimal_user(RedisServer& server, const std::string& pattern) {
  REQUIRE(server
              .command({"ACL", "SETUSER", "cron", "reset", "on", ">secret", "~lock:*", pattern,
                        "+eval", "+get", "+set", "+pttl", "+pexpire", "+del"})
              .text == "OK");
}

TEST_CASE("the minimal ACL covers the record, and a missing permission names a pattern") {
  RedisServer server;
  const OnceJob job({"-r", server.url("cron:secret")});
  add_minimal_user(server, "~" + kJobFence);
  const ProcessResult denied = job.run("x");
  CHECK_EXIT(denied, exit_with(77));
  CHECK(contains(denied.err, "~{lock:job}:*"));
  add_minimal_user(server, "~{lock:*}:fence");
  check_runs_once(job);
}

TEST_CASE("a missing password is reported for an occurrence") {
  const RedisServer server({.password = "secret"});
  const ProcessResult result = OnceJob(server).run("x");
  CHECK_EXIT(result, exit_with(77));
  CHECK(contains(result.err, phrase::kRequiresPassword));
}

TEST_CASE("the record works behind proxies that hash the last braces or reject PUBLISH") {
  const Gateway::Rule no_publish = [](const Gateway::Command& command, bool) {
    const bool rejected = command.front() == "EVAL" && contains(command[1], "PUBLISH");
    return rejected ? Gateway::failing_command("ERR bad lua script") : command;
  };
  for (const Gateway::Rule& rule : {Gateway::Rule(Gateway::use_last_hash_tag), no_publish}) {
    const RedisServer server;
    const Gateway gateway(server.port(), rule);
    check_runs_once(OnceJob({"-r", gateway.url()}));
  }
}

TEST_CASE("an unreadable record is left unchanged, and --on-error applies") {
  for (const std::vector<std::string>& damage :
       std::vector<std::vector<std::string>>{{"SET", kJobRecord, "text\n"},
                                             {"SET", kJobRecord, "occurrences\nx\tsucc\n"},
                                             {"LPUSH", kJobRecord, "x"}}) {
    RedisServer server;
    const OnceJob job(server);
    server.command(damage);
    const ProcessResult result = job.run("x");
    CHECK_EXIT(result, exit_with(69));
    CHECK(contains(result.err, kJobRecord + "' " + phrase::kInvalidValue + " occurrence record"));
    CHECK_EXIT(job.launch({"--on-error", "skip", "--once-for", "x"}).run(), exit_with(75));
    CHECK(job.starts() == "");
    CHECK(contains(job.launch({"-q", "--on-error", "run", "--once-for", "x"}).run().err,
                   "will not be recorded"));
    CHECK(job.starts() == "x;");
    CHECK(server.keys() == std::vector{kJobRecord});
    CHECK(server.pttl(kJobRecord) == -1);
  }
}

TEST_CASE("a success that cannot be recorded is reported even with -q") {
  RedisServer server;
  add_minimal_user(server, "~{lock:*");
  const OnceJob job({"-r", server.url("cron:secret")});
  Run run = job.hold({"-q", "--ttl", "3s", "--once-for", "x"});
  SUBCASE("overwritten") {
    server.set(kJobRecord, "text");
  }
  SUBCASE("permission revoked") {
    add_minimal_user(server, "~" + kJobFence);
  }
  SUBCASE("server down") {
    server.kill9();
  }
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(contains(run.err(), "cannot record the success of occurrence 'x': " + server.name()));
}

TEST_CASE("a success is recorded on a server that has lost its data or is out of memory") {
  RedisServer server;
  const OnceJob job(server);
  Run run = job.hold({"--ttl", "5m", "--once-for", "x"});
  SUBCASE("data loss") {
    server.command({"FLUSHALL"});
  }
  SUBCASE("out of memory") {
    server.command({"CONFIG", "SET", "maxmemory", "1"});
  }
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK(job.starts() == "x;");
}

TEST_CASE("one copy of a success on a slow server prevents a run, and repairs the others") {
  Quorum quorum(3);
  Proxy slow(quorum[2].port());
  CHECK_EXIT(OnceJob(quorum.arguments()).run("x"), exit_with(0));
  REQUIRE(wait_until([&] { return contains(quorum[2].get(kJobRecord).value_or(""), "success"); }));
  quorum.each(0, 2, [](RedisServer& server) { server.command({"FLUSHALL"}); });
  slow.delay(milliseconds(150));
  quorum.set_url(2, slow.url());
  SUBCASE("the empty servers grant the lock") {}
  SUBCASE("the empty servers are below --min-uptime") {
    quorum.use_default_min_uptime();
  }
  const OnceJob job(quorum.arguments());
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK(job.starts() == "");
  CHECK(quorum.count(kJobRecord, quorum[2].get(kJobRecord).value_or("?")) == 3);
  CHECK(quorum.count(kJobKey) == 0);
}

TEST_CASE("an occurrence runs although one of three servers is unusable") {
  Quorum quorum(3);
  SUBCASE("down") {
    quorum[0].kill9();
  }
  SUBCASE("hung") {
    quorum[0].pause();
  }
  SUBCASE("invalid record") {
    quorum[0].set(kJobRecord, "text");
  }
  const OnceJob job(quorum.arguments());
  const ProcessResult first = job.launch({"-q", "-w", "1", "--once-for", "x"}).run();
  CHECK_EXIT(first, exit_with(0));
  CHECK(first.err == "");
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK(job.starts() == "x;");
}

TEST_CASE("a success survives a Sentinel failover with --wait-replicas") {
  SentinelGroup group;
  const OnceJob job({"-r", group.url(), "--wait-replicas", "2"});
  Run run = job.hold({"--ttl", "5m", "--once-for", "x"});
  RedisServer& old = group.master();
  old.reset_counters();
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(old.calls("wait") > 0);
  old.kill9();
  group.wait_for_agreement(group.next_master(old));
  CHECK_EXIT(job.run("x"), exit_with(0));
  CHECK(job.starts() == "x;");
}

TEST_CASE("a success is recorded at every stage of a slot migration") {
  Cluster cluster(2);
  check_runs_once(OnceJob({"-r", cluster.url()}));
  for (int stage = 0; stage < 4; ++stage) {
    CAPTURE(stage);
    const OnceJob job({"-r", cluster.url()});
    const std::string id = std::to_string(stage);
    Run run = job.hold({"--once-for", id});
    RedisServer& target = cluster.non_owner(kJobKey);
    cluster.begin_migration(kJobKey, target);
    if (stage % 2 == 1) cluster.migrate_key(kJobKey, target);
    if (stage >= 2) cluster.migrate_key(kJobRecord, target);
    job.finish();
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.err() == "");
    for (const std::string& key : cluster.owner(kJobKey).keys()) cluster.migrate_key(key, target);
    cluster.finish_migration(kJobKey, target);
    CHECK(!target.exists(kJobKey));
    CHECK_EXIT(job.run(id), exit_with(0));
    CHECK(job.starts() == id + ";");
  }
}

}  // namespace
}  // namespace redlock::test
