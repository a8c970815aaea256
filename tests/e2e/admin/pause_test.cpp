// --pause and --resume.
#include <doctest/doctest.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

void check_paused(const ProcessResult& result) {
  CHECK_EXIT(result, exit_with(75));
  CHECK(contains(result.err, phrase::kPausedBy + "alice on "));
}

/// Pauses during a run, so that only the pause key can refuse the later ones.
void check_pause_cycle(const OnceJob& job) {
  Run run = job.hold({"--once-for", "a"});
  const ProcessResult paused = job.manage({"--pause", "1h", "--note", "disk swap"});
  CHECK_EXIT(paused, exit_with(0));
  CHECK(contains(paused.err, "still running on"));
  check_paused(job.launch({"--once-for", "a", "--attempts", "1"}).run());
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  check_paused(job.launch({"--on-error", "run"}).run());
  check_paused(job.launch({"--once-for", "b", "--attempts", "1"}).run());
  CHECK(contains(job.run("b").err, " left); note: disk swap\n"));
  CHECK_EXIT(job.run("a"), exit_with(0));
  CHECK(job.starts() == "a;");
  CHECK(job.manage({"--resume"}).out == "job: resumed\n");
  CHECK(job.manage({"--resume"}).out == "job: not paused\n");
  CHECK_EXIT(job.launch({"--once-for", "b", "--attempts", "1"}).run(), exit_with(0));
  CHECK(job.starts() == "a;b;");
}

TEST_CASE("a pause lets the running job finish, refuses others and uses no attempt") {
  SUBCASE("one server that hashes the last braces") {
    const RedisServer server;
    const Gateway gateway(server.port(), Gateway::use_last_hash_tag);
    check_pause_cycle(OnceJob({"-r", gateway.url()}));
  }
  SUBCASE("quorum") {
    const Quorum quorum(3);
    check_pause_cycle(OnceJob(quorum.arguments()));
  }
  SUBCASE("Sentinel") {
    const SentinelGroup group;
    check_pause_cycle(OnceJob({"-r", group.url(), "--wait-replicas", "1"}));
  }
  SUBCASE("Cluster") {
    const Cluster cluster(2);
    check_pause_cycle(OnceJob({"-r", cluster.url()}));
  }
}

TEST_CASE("a refused run honours -q and -E, reports the outcome paused, and records nothing") {
  RedisServer server;
  const OnceJob job(server);
  const TempDir dir;
  const ProcessResult paused = job.manage({"--pause", "inf", "--json"});
  CHECK(nlohmann::json::parse(paused.out).at("pause").at("until").is_null());
  CHECK(contains(paused.err, phrase::kNoSuchJob + ", but a new one would be paused"));
  for (const char* const slots : {"1", "3"}) {
    const ProcessResult result =
        job.launch({"-q", "-E", "3", "--slots", slots, "--result-file", dir.file("result")}).run();
    CHECK_EXIT(result, exit_with(3));
    CHECK(result.err == "");
    CHECK(nlohmann::json::parse(read_file(dir.file("result"))).at("outcome") == "paused");
  }
  check_paused(job.launch({"-w", "1"}).run());
  CHECK(!server.exists(kJobFence));
  CHECK_EXIT(job.manage({"--history", "--within", "1h"}), exit_with(1));
}

TEST_CASE("waiters keep their order during a pause, and --resume notifies them") {
  RedisServer server;
  const OnceJob job(server);
  Run holder = job.hold({"--once-for", "0"});
  std::vector<Run> waiters;
  for (int i = 1; i <= 4; ++i) {
    if (i == 3) {
      CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
    }
    waiters.push_back(job.launch({"-w", "2m", "--once-for", std::to_string(i)}).start());
    REQUIRE(
        wait_until([&] { return server.command({"ZCARD", "{lock:job}:waiters"}).integer == i; }));
  }
  server.reset_counters();
  job.finish();
  CHECK_EXIT(holder.wait(), exit_with(0));
  // The release notifies all four, which find the pause and subscribe to both channels again.
  REQUIRE(wait_until([&] { return server.calls("subscribe") >= 8; }));
  CHECK(job.starts() == "0;");
  CHECK(contains(job.manage({"--status"}).out, "4 waiting"));
  CHECK_EXIT(job.manage({"--forget", "--yes"}), exit_with(0));
  CHECK(contains(job.manage({"--status"}).out, "4 waiting"));
  server.reset_counters();
  CHECK_EXIT(job.manage({"--resume"}), exit_with(0));
  CHECK(server.calls("zrem") > 0);
  for (Run& waiter : waiters) CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(job.starts() == "0;1;2;3;4;");
}

TEST_CASE("a waiter starts when the pause expires") {
  const RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.manage({"--pause", "300ms"}), exit_with(0));
  CHECK_EXIT(job.launch({"-w", "1m"}).run(), exit_with(0));
}

TEST_CASE("--pause extends the pause by name, but never shortens it, in either key") {
  RedisServer server;
  const OnceJob job(server);
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  const ProcessResult extended = job.manage({"--pause", "2h", "--note", "restore"});
  CHECK(extended.out.starts_with("job: " + phrase::kPausedBy));
  CHECK(contains(extended.err, "this extends an earlier pause"));

  const ProcessResult shorter = job.manage({"--pause", "1ms"});
  CHECK_EXIT(shorter, exit_with(0));
  CHECK(shorter.out.starts_with("job: the pause set by name remains: " + phrase::kPausedBy));
  CHECK(shorter.out.ends_with("; note: restore\n"));
  CHECK(lines_of(shorter.out).size() == 1);
  for (const std::string& key : {kJobPause, kJobKey}) CHECK(server.pttl(key) > 3'600'000);

  CHECK_EXIT(job.manage({"--pause", "inf", "--note", "first"}), exit_with(0));
  for (const char* const duration : {"5m", "inf"}) {
    const auto result = nlohmann::json::parse(job.manage({"--json", "--pause", duration}).out);
    CHECK(result.at("changed") == false);
    CHECK(result.at("pause").at("note") == "first");
  }
  for (const std::string& key : {kJobPause, kJobKey}) CHECK(server.pttl(key) == -1);
  check_paused(job.run("x"));
}

TEST_CASE("--pause reports a longer pause that a failed server may confirm, but no stale one") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  CHECK_EXIT(OnceJob(quorum[0]).manage({"--pause", "inf"}), exit_with(0));
  const ProcessResult stale = job.manage({"--pause", "1h"});
  CHECK(stale.out.starts_with("job: " + phrase::kPausedBy));
  CHECK_FALSE(contains(stale.err, "does not shorten"));

  quorum[2].kill9();
  CHECK(job.manage({"--pause", "2h"}).out.ends_with(" until --resume\n"));
}

TEST_CASE("--pause and --resume leave a cooldown or another program's lock unchanged") {
  RedisServer server;
  const OnceJob job(server);
  SUBCASE("cooldown") {
    CHECK_EXIT(job.launch({"--once-per", "1d"}).run(), exit_with(0));
  }
  SUBCASE("another program") {
    server.set_px(kJobKey, "paused", 86'400'000);
  }
  const auto before = server.get(kJobKey);
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  check_paused(job.run("x"));
  CHECK_EXIT(job.manage({"--resume"}), exit_with(0));
  CHECK(server.get(kJobKey) == before);
  CHECK(server.pttl(kJobKey) > 3'600'000);
}

TEST_CASE("a paused job still restores its key on a server that has lost it") {
  Quorum quorum(3);
  const OnceJob job(quorum.arguments());
  Run run = job.hold({"--ttl", "3s"});
  REQUIRE(wait_until([&] { return quorum.count(kJobKey) == 3; }));
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  quorum[0].del(kJobKey);
  CHECK(wait_until([&] { return quorum.count(kJobKey) == 3; }));
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("--pause and --resume require a majority of the servers") {
  Quorum quorum(3, [](std::size_t) { return Quorum::Options{.persistent = true}; });
  const OnceJob job(quorum.arguments());
  quorum[0].kill9();
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  quorum[0].restart();
  quorum[1].kill9();
  // The one reachable copy prevents the run, but it could also be left over from an ended pause.
  const ProcessResult blocked = job.run("x");
  CHECK_EXIT(blocked, exit_with(69));
  CHECK(contains(blocked.err, phrase::kPausedBy + "alice on "));
  CHECK_EXIT(job.manage({"--resume"}), exit_with(0));
  quorum[1].restart();
  Run run = job.hold({});
  CHECK(contains(job.run("x").err, phrase::kHeldBy));
  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  quorum.each(0, 2, [](RedisServer& server) { server.kill9(); });
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(69));
  CHECK_EXIT(job.manage({"--resume"}), exit_with(69));
}

TEST_CASE("a pause that too few replicas acknowledge is not confirmed") {
  const RedisServer server;
  const ProcessResult result =
      OnceJob(server).manage({"--pause", "1h", "--ttl", "1s", "--wait-replicas", "1"});
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, "only 0 of 1 replicas"));
}

TEST_CASE("a user without the pause key can neither pause a job nor run a paused one") {
  RedisServer server;
  const OnceJob admin(server);
  const OnceJob job({"-r", server.url("cron:pw")});
  server.command({"ACL", "SETUSER", "cron", "on", ">pw", "+@all", "~" + kJobKey, "~" + kJobFence,
                  "~" + kJobHistory});
  CHECK(contains(job.manage({"--status"}).out, "pause unknown"));
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(77));

  // The lock key has no copy of a pause that was set while the job was running.
  CHECK_EXIT(admin.manage({"--pause", "1h"}), exit_with(0));
  server.del(kJobKey);
  CHECK_EXIT(job.launch({}).run(), exit_with(77));

  server.command({"ACL", "SETUSER", "cron", "~" + kJobPause});
  check_paused(job.launch({}).run());
  CHECK(job.starts() == "");
}

TEST_CASE("a job can be paused and resumed during a slot migration") {
  Cluster cluster(2);
  const OnceJob job({"-r", cluster.url()});
  CHECK_EXIT(job.run("a"), exit_with(0));
  RedisServer& target = cluster.non_owner(kJobKey);
  cluster.begin_migration(kJobKey, target);
  CHECK_EXIT(job.manage({"--pause", "1h"}), exit_with(0));
  check_paused(job.launch({"--on-error", "run"}).run());
  check_paused(job.launch({"--slots", "2"}).run());
  check_paused(job.run("b"));
  CHECK(target.keys() == std::vector{kJobKey, kJobPause});
  CHECK(job.manage({"--resume"}).out == "job: resumed\n");
  CHECK(target.keys().empty());
}

TEST_CASE("a run does not start while a slot migration hides the pause key") {
  Cluster cluster(1);
  const Gateway gateway(cluster.owner(kJobKey).port(), [](const Gateway::Command& command, bool) {
    return std::ranges::contains(command, kJobPause) && std::ranges::contains(command, kJobKey)
               ? Gateway::failing_command("TRYAGAIN Multiple keys request")
               : command;
  });
  const OnceJob job({"-r", gateway.url().replace(0, 5, "redis+cluster")});
  const ProcessResult result = job.launch({"-w", "1"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, "the hash slot is being migrated"));
}

TEST_CASE("a pause during a manual failover either fails or reaches the new master") {
  SentinelGroup group({.replicas = 1});
  RedisServer& promoted = group.server(1);
  REQUIRE(wait_until([&] {
    return group.sentinel(2).command({"SENTINEL", "FAILOVER", SentinelGroup::kName}).text == "OK";
  }));
  REQUIRE(wait_until([&] { return promoted.info("replication", "role") == "master"; }));
  const ProcessResult result = OnceJob({"-r", group.url()}).manage({"--pause", "1h"});
  CHECK((result.termination == exit_with(69) || promoted.exists(kJobPause)));
}

}  // namespace
}  // namespace redlock::test
