// --status, --list and --history: slots, pauses, notes, incomplete results and large servers.
#include <doctest/doctest.h>

#include <atomic>
#include <ctime>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::inspect_views {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;

/// Runs redlock-run with fixed options, and checks its exit status.
struct Client {
  Args options;

  ProcessResult run(const Args& args, int status = 0) const {
    CAPTURE(args);
    ProcessResult result = redlock(options).args(args).run();
    CHECK_EXIT(result, exit_with(status));
    return result;
  }
  void expect(const Args& args, int status, const std::string& text) const {
    const ProcessResult result = run(args, status);
    CHECK_MESSAGE(contains(result.out + result.err, text), text, " is not in ", result.out,
                  result.err);
  }
  Json json(Args args, int status = 0) const {
    args.emplace_back("--json");
    return Json::parse(run(args, status).out);
  }
  Args names(const Args& args) const {
    Args all;
    for (const Json& job : json(args)) all.push_back(job["name"]);
    return all;
  }
  /// Returns when COMMAND has started.
  Run hold(const Args& args) const {
    Run holder =
        redlock(options).args(args).args({"sh", "-c", "echo started; exec sleep 600"}).start();
    holder.run_until([&] { return !holder.out().empty(); });
    return holder;
  }
};

constexpr long long kHistoryMs = 7'776'000'000;

std::string counter_of_age(long long days) {
  return std::to_string((std::time(nullptr) - days * 86'400) * 1000);
}

/// Sets `count` keys; %d in `key` is their number.
void fill(RedisServer& server, int count, const std::string& key, const std::string& value) {
  server.command({"EVAL", "for i = 1, ARGV[1] do redis.call('SET', ARGV[2]:format(i), ARGV[3]) end",
                  "0", std::to_string(count), key, value});
}

void check_pause_without_runs(const Client& client) {
  client.run({"good", "true"});
  client.run({"--pause", "1h", "--note", "new disk", "idle"});
  CHECK(client.json({"--status", "idle"}, 75)["state"] == "paused");
  CHECK(client.json({"--status", "idle", "--slots", "2"}, 75)["pause"]["note"] == "new disk");
  client.expect({"--status", "idle"}, 75, "idle: " + phrase::kPausedBy);
  for (const Args& args : {Args{"--list"}, Args{"--history"}, Args{"--history", "idle"}}) {
    client.expect(args, 0, args == Args{"--history"} ? "\nidle  paused " : "new disk\n");
    CHECK(contains(client.json(args).dump(), R"("note":"new disk")"));
  }
  CHECK(client.json({"--list"})[0].at("holder").is_null());
  client.expect({"--history", "idle", "--within", "1h"}, 1,
                phrase::kNoSuccessRecorded + "; " + phrase::kPausedBy);
  client.run({"--history", "--within", "1h"});
  client.run({"--pause", "inf", "good"});
  client.expect({"--history", "--within", "1h"}, 0, " ago; " + phrase::kPausedBy);
}

void check_views(const Client& client) {
  check_pause_without_runs(client);
  client.run({"--slots", "9", "--min-hold", "1h", "retired", "true"});
  for (const char* name : {"good", "idle", "retired"}) client.run({"--forget", "--yes", name});
  for (const char* name : {"good", "idle"}) client.run({"--resume", name});
  CHECK(client.names({"--history"}).empty());
  CHECK(client.names({"--list"}).empty());

  const Run holder = client.hold({"--slots", "1000", "--note", "build 7", "job"});
  client.expect({"--status", "job"}, 75, "job: 1 slot held\n");
  client.run({"--pause", "1h", "job"});
  Json status = client.json({"--status", "job"}, 75);
  CHECK(status["state"] == "held");
  CHECK(status["holder"]["note"] == "build 7");
  CHECK(status["slots"].size() == 1);
  CHECK(status.contains("pause"));
  for (const char* text : {"build 7\n", "paused"}) {
    client.expect({"--status", "job"}, 75, text);
    client.expect({"--list"}, 0, text);
  }
  CHECK(client.json({"--list"})[1]["holder"]["user"].is_string());
}

TEST_CASE("pauses, notes and slots are shown, and forgotten jobs are not") {
  SUBCASE("one server") {
    const RedisServer server;
    check_views({{"-r", server.url()}});
  }
  SUBCASE("quorum") {
    const Quorum quorum(3);
    check_views({quorum.arguments()});
  }
  SUBCASE("Sentinel") {
    const SentinelGroup group({.replicas = 1});
    check_views({{"-r", group.url()}});
  }
  SUBCASE("Cluster") {
    const Cluster cluster(2);
    check_views({{"-r", cluster.url()}});
  }
}

TEST_CASE("a pause on a minority does not count, and is unknown if another server is down") {
  Quorum quorum(3);
  Client{{"-r", quorum[0].url()}}.run({"--pause", "1h", "job"});
  const Client client{quorum.arguments()};
  client.run({"--status", "job"});
  CHECK(client.names({"--list"}).empty());
  quorum[1].kill9();
  client.expect({"--status", "job"}, 69, "job: unknown");
}

TEST_CASE("a held slot is found without a history entry, and is not confused with a job NAME#N") {
  RedisServer server;
  const Client client{{"-r", server.url()}};
  const Run separate = client.hold({"other#2"});
  client.expect({"--status", "other"}, 0, "other: free\n");
  const Run holder = client.hold({"--slots", "500", "job"});
  server.del(kJobHistory);
  client.run({"--status", "job"}, 75);
  for (int i = 0; i < 21; ++i) client.run({"--slots", "500", "job", "true"});
  for (Json job : {client.json({"--history", "job"}), client.json({"--history", "*job"})[0]}) {
    CHECK(contains(job["runs"].dump(), "running"));
  }
}

TEST_CASE("a held slot is found during a migration") {
  Cluster cluster(2);
  const Client client{{"-r", cluster.url()}};
  const Run holder = client.hold({"--slots", "500", "job"});
  cluster.owner(kJobKey).del(kJobHistory);
  cluster.begin_migration(kJobKey, cluster.non_owner(kJobKey));
  client.expect({"--status", "job"}, 75, "1 slot held");
}

TEST_CASE("--within counts only the successes of the named slot") {
  RedisServer server;
  const Client client{{"-r", server.url()}};
  server.set_px(kJobHistory, "9 1 9 1\n0a1b2c3d.1#1 9 5 success h:1:1\n", kHistoryMs);
  CHECK(client.run({"--history", "job#1", "--within", "90d"}).err.empty());
  client.run({"--history", "job#2", "--within", "1h"}, 1);
}

TEST_CASE("a user with permissions for a single lock can inspect it") {
  RedisServer server;
  const Run holder = Client{{"-r", server.url()}}.hold({"job"});
  const Client client{{"-r", server.url("one:pw")}};
  for (const char* history : {"~{lock:job}:history{}:fence", "~{lock:job}:history{*}:fence"}) {
    server.command({"ACL", "SETUSER", "one", "reset", "on", ">pw", "~" + kJobKey, "~" + kJobFence,
                    "+eval", "+get", "+set", "+pttl", "+pexpire", "+del"});
    client.expect({"--status", "job"}, 75, "last run unknown");
    server.command({"ACL", "SETUSER", "one", history});
    client.expect({"--status", "job"}, 75, "waiters unknown");
    CHECK(client.json({"--status", "job"}, 75).at("waiting").is_null());
    client.expect({"--history", "job"}, 0, "running\n");
  }
  server.command({"ACL", "SETUSER", "one", "reset", "on", ">pw", "~*", "+@read"});
  client.expect({"--list"}, 77, "incomplete");
}

TEST_CASE("an invalid history, counter or queue makes the result incomplete") {
  RedisServer server;
  const Client client{{"-r", server.url()}};
  client.run({"good", "true"});
  for (const char* text : {"", "garbage\n", "1 1 1 1\ngarbage\n"}) {
    server.set(kJobHistory, text);
    client.expect({"--history", "--within", "1h"}, 69, "good: succeeded");
    client.expect({"--history"}, 69, "\njob   unknown  ");
    CHECK(client.json({"--history"}, 69)[1]["incomplete"] == true);
  }
  for (const std::string& key : {kJobHistory, kJobFence, std::string("{lock:job}:waiters")}) {
    server.command({"FLUSHALL"});
    server.command({"RPUSH", key, "x"});
    client.expect({"--status", "job"}, 69, "'" + key + "' " + phrase::kInvalidValue);
    CHECK(client.json({"--status", "job"}, 69)["incomplete"] == true);
  }
}

TEST_CASE("--within fails without a quorum, even if the remaining server has a success") {
  Quorum quorum(3);
  const Client client{quorum.arguments()};
  quorum[1].kill9();
  client.run({"job", "true"});
  quorum[2].kill9();
  for (const char* name : {"job", "*"})
    client.expect({"--history", name, "--within", "1h"}, 69, "incomplete");
}

TEST_CASE("a listing that misses part of a cluster is incomplete") {
  Cluster cluster(2, 0, [](std::size_t) {
    return RedisServer::Options{.arguments = {"--cluster-require-full-coverage", "no"}};
  });
  RedisServer& owner = cluster.owner(kJobKey);
  RedisServer& other = cluster.non_owner(kJobKey);
  const Client client{{"-r", "redis+cluster://" + owner.name()}};
  const Args within{"--history", "--within", "1h"};
  client.run({"job", "true"});
  client.run(within);
  owner.command({"ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all", "-info"});
  for (const std::string& url : {owner.url(), owner.url("u:pw")})
    Client{{"-r", url}}.expect(within, 69, "use redis+cluster://");
  other.kill9();
  client.expect(within, 69, other.name());
  CHECK(client.json({"--history"}, 69)[0]["incomplete"] == true);
  owner.command({"CLUSTER", "DELSLOTS", "0"});
  client.expect({"--list"}, 69, "no master serves 1 of the 16384 hash slots");
}

TEST_CASE("a run that ends or starts between two reads is not reported as dead") {
  RedisServer server;
  const std::string history = "9 1 0 1\n0a1b2c3d.1 9 - running h:1:1\n";
  server.set_px(kJobHistory, history, kHistoryMs);
  // The history changes immediately after each read. The lock is free when it is read.
  const Gateway gateway(server.port(), [](Gateway::Command command, bool) {
    if (command.back() != kJobHistory) return command;
    command[1] = "local reply = (function() " + command[1] +
                 " end)() redis.call('SET', KEYS[1], ARGV[1], 'KEEPTTL') return reply";
    command.emplace_back("9 2 9 2\nffffffff.1 9 - running h:1:1\n0a1b2c3d.1 9 5 success h:1:1\n");
    return command;
  });
  Json runs = Client{{"-r", gateway.url()}}.json({"--history", "job"})["runs"];
  CHECK(runs.size() == 1);
  CHECK(runs[0]["outcome"] == "success");
}

TEST_CASE("with any prefix, listings run no script for unrelated keys and unused counters") {
  for (const std::string prefix : {"lock:", "", "{app}:", "a-b[*]\\^#é"}) {
    CAPTURE(prefix);
    RedisServer server;
    const Client client{{"-r", server.url(), "--prefix", prefix}};
    const auto counter = [&prefix](const std::string& name) {
      return (prefix.starts_with('{') ? prefix + name : "{" + prefix + name + "}") + ":fence";
    };
    fill(server, 3000, "cache:%d", "x");
    fill(server, 3000, counter("old%d"), counter_of_age(91));
    server.set(counter("recent"), counter_of_age(89));
    server.set(counter("today"), counter_of_age(0));
    server.set_px(prefix + "old1", std::string(32, 'a') + ".1@leader:1:1", 600'000);
    client.run({"--min-hold", "1h", "{t}job", "true"});
    server.reset_counters();
    CHECK(client.names({"--history"}) == Args{"old1", "recent", "today", "{t}job"});
    CHECK(client.names({"--history", "re*"}) == Args{"recent"});
    CHECK(client.names({"--list"}) == Args{"old1", "{t}job"});
    CHECK(server.script_calls() < 50);
  }
}

TEST_CASE("a listing of several pages has each job once, in order") {
  RedisServer server;
  fill(server, 1100, "{lock:%04d}:history{}:fence", "9 1 9 1\n0a1b2c3d.1 9 5 success h:1:1\n");
  Args expected;
  for (int i = 1; i <= 1100; ++i) expected.push_back(std::to_string(10'000 + i).substr(1));
  CHECK(Client{{"-r", server.url()}}.names({"--history"}) == expected);
}

TEST_CASE("a slow listing shows its progress only on a terminal") {
  std::atomic<int> cursor = 0;
  std::atomic<bool> done = false;
  const FakeRedis slow([&](const FakeRedis::Command&) {
    sleep_for(milliseconds(20));
    return FakeResponse{
        resp::array({resp::bulk(done ? "0" : std::to_string(++cursor)), resp::array({})})};
  });
  Launch launch = redlock({"-r", slow.url(), "--history"}).env("TERM", "xterm");
  Run piped = launch.start();
  REQUIRE(wait_until([&] { return cursor > 5; }));
  const Terminal terminal;
  Run run = launch.on_terminal(terminal.path()).start();
  std::string shown;
  CHECK(wait_until([&] { return contains(shown += terminal.shown(), "scanning: about "); }));
  done = true;
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(!contains(piped.wait().err, "scanning"));
}

}  // namespace
}  // namespace redlock::test::inspect_views
