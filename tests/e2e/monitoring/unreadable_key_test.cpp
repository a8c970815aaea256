// Whatever another client stores in a key of one job, the other jobs are still reported.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/virtual_time.h"
#include "store/keys.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/cluster.h"
#include "support/servers/quorum.h"

namespace redlock::test::unreadable_key {
namespace {

using Args = std::vector<std::string>;

/// More than a client accepts in one reply.
const std::string kOversize = "17000000";

struct Damage {
  std::string job;
  /// Which of the job's keys is damaged.
  std::string part;
  std::string key;
};

void damage(RedisServer& server, const std::string& key, const std::string& kind) {
  if (kind != "long") server.del(key);
  if (kind == "type") server.command({"HSET", key, "a", "b"});
  if (kind == "text") server.set(key, "text");
  if (kind != "long") return;
  // The value keeps its valid start, and ends with a newline like a record or a history.
  server.command({"APPEND", key, "x"});
  REQUIRE(server.command({"SETRANGE", key, kOversize, "\n"}).integer > 0);
}

const Args kAllParts{"lock", "counter", "queue", "history", "record", "pause"};
/// The result of the last run does not depend on the other keys.
const Args kPartsWithResult{"counter", "history", "record"};

/// Creates a job for each of the `kinds` of damage to each of the `parts`. `servers_of` returns the
/// servers on which to damage a key.
void check_listings(
    VirtualTime& time, const Args& kinds, const Args& parts,
    const std::function<std::vector<RedisServer*>(const std::string&)>& servers_of) {
  const auto run = [&time](const std::string& job) {
    return time.run({"--schedule", "30 2 * * *", job, "true"});
  };
  for (const char* job : {"a-late", "z-late"}) CHECK_EXIT(run(job), exit_with(0));
  time.advance_to(VirtualTime::kDay + VirtualTime::kHour);
  std::vector<Damage> damages;
  for (const std::string& kind : kinds) {
    for (const std::string& part : parts) {
      const std::string job = "bad-" + kind + "-" + part;
      const LockKey lock("lock:" + job);
      const std::string key = part == "lock"      ? lock.get()
                              : part == "counter" ? store::fence_key(lock)
                              : part == "queue"   ? store::waiters_key(lock)
                              : part == "history" ? store::history_key(lock)
                              : part == "record"  ? store::occurrence_key(lock)
                                                  : store::pause_key(lock);
      CHECK_EXIT(run(job), exit_with(0));
      for (RedisServer* server : servers_of(key)) damage(*server, key, kind);
      if (std::ranges::contains(kPartsWithResult, part)) damages.push_back({job, part, key});
    }
  }

  for (const Args& check : {Args{"--overdue", "15m"}, Args{"--within", "1h"}, Args{}}) {
    const ProcessResult result = time.launch({"--history"}).args(check).run();
    INFO(result.out, result.err);
    CHECK(result.termination == exit_with(69));
    for (const char* job : {"a-late", "z-late"}) CHECK(contains(result.out, job));
    for (const Damage& each : damages)
      CHECK(contains(result.out + result.err, "'" + each.key + "' " + phrase::kInvalidValue));
  }
  for (const Damage& each : damages) {
    CAPTURE(each.job);
    CHECK_EXIT(time.run({"--history", "--overdue", "15m", each.job + "*"}), exit_with(69));
  }
  CHECK_EXIT(time.run({"--history", "--overdue", "15m", "*late"}), exit_with(1));

  const ProcessResult paused = time.run({"-q", "--pause", "1h", "*"});
  CHECK(paused.termination != exit_with(0));
  if (parts == kAllParts) CHECK(contains(paused.err, "}:fence' does not contain a pause"));
  const std::string list = time.run({"--list"}).out;
  for (const char* job : {"a-late", "z-late"}) CHECK(contains(list, job));
  for (const Damage& each : damages) CHECK_EXIT(time.run({"--resume", each.job}), exit_with(0));

  for (const Damage& each : damages) {
    CAPTURE(each.job);
    const std::string message = "'" + each.key + "' " + phrase::kInvalidValue;
    // --forget deletes a record in any state, but does not touch an unreadable counter or history.
    const Args forget{"--yes", "--forget", each.job};
    if (each.part != "record") CHECK(contains(time.run(forget).err, message));
    if (each.part != "history") {
      const ProcessResult result = time.run({"-n", "--once-for", "new", each.job, "true"});
      CHECK(result.termination != exit_with(0));
      CHECK(contains(result.err, message));
    }
    if (each.part != "record") {
      for (RedisServer* server : servers_of(each.key)) server->del(each.key);
    }
    CHECK_EXIT(time.run(forget), exit_with(0));
    CHECK_EXIT(run(each.job), exit_with(0));
    CHECK_EXIT(time.run({"--history", "--overdue", "15m", each.job}), exit_with(0));
  }
}

TEST_CASE("unreadable keys hide no other job on a single server") {
  RedisServer server;
  VirtualTime time(server);
  check_listings(time, full_or_quick<Args>({"long", "type", "text"}, {"type"}), kAllParts,
                 [&server](const std::string&) { return std::vector{&server}; });
}

TEST_CASE("an oversized counter hides no other job from a user without GETRANGE") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "default", "-getrange"});
  VirtualTime time(server);
  check_listings(time, {"long"}, {"counter"},
                 [&server](const std::string&) { return std::vector{&server}; });
}

TEST_CASE("unreadable keys hide no other job on a quorum") {
  SKIP_UNLESS(full_size());
  Quorum quorum(3);
  VirtualTime time(quorum.arguments(), {&quorum[0], &quorum[1], &quorum[2]});
  check_listings(time, {"long"}, kPartsWithResult,
                 [&](const std::string&) { return std::vector{&quorum[0], &quorum[1]}; });
}

TEST_CASE("unreadable keys hide no other job in a cluster") {
  SKIP_UNLESS(full_size());
  Cluster cluster(2);
  VirtualTime time({"-r", cluster.url()}, {&cluster.node(0), &cluster.node(1)});
  check_listings(time, {"long"}, kPartsWithResult,
                 [&](const std::string& key) { return std::vector{&cluster.owner(key)}; });
}

TEST_CASE("an oversized archive is named, and --forget deletes it") {
  RedisServer server;
  const std::string key = store::archive_key(LockKey(kJobKey), "1");
  const Launch run = redlock(server, {"--once-for", "1", "job", "true"});
  CHECK_EXIT(run.run(), exit_with(0));
  damage(server, key, "long");
  // --status would otherwise find the success in the record.
  server.del(store::occurrence_key(LockKey(kJobKey)));
  for (const Launch& launch : {run, redlock(server, {"--once-for", "1", "--status", "job"})}) {
    const ProcessResult result = launch.run();
    CHECK(contains(result.out + result.err,
                   key + "' " + phrase::kInvalidValue + " occurrence record"));
  }
  CHECK_EXIT(redlock(server, {"--yes", "--forget", "job"}).run(), exit_with(0));
  CHECK_EXIT(run.run(), exit_with(0));
}

TEST_CASE("a job can be paused while its lock key holds an oversized value") {
  RedisServer server;
  damage(server, kJobKey, "long");
  CHECK_EXIT(redlock(server, {"--pause", "1h", "job"}).run(), exit_with(0));
}

TEST_CASE("listings skip another program's oversized key names, and do not keep them in memory") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"--min-hold", "1h", "job", "true"}).run(), exit_with(0));
  // Together, the names exceed the limit below.
  server.command({"EVAL", R"(
    local name = 'lock:' .. string.rep('x', 4000000)
    for i = 1, 10 do
      redis.call('SET', name .. i, '1', 'PX', 3600000)
      redis.call('SET', '{' .. name .. i .. '}:fence', 'x')
    end)",
                  "0"});

  // RR_BINARY selects another build. The sanitized one reserves far more memory than it uses.
  const Args limit =
      std::getenv("RR_BINARY") == nullptr ? Args{"prlimit", "--data=50000000"} : Args{"env"};

  for (const char* const listing : {"--list", "--history"}) {
    const ProcessResult result = redlock(server, {listing, "--json"}).under(limit).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(nlohmann::json::parse(result.out).size() == 1);
  }
}

}  // namespace
}  // namespace redlock::test::unreadable_key
