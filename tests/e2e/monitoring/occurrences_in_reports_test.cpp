// Occurrences in --status, --history, --list and --check.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

using Json = nlohmann::json;
using StringList = std::vector<std::string>;

const std::string kInspectedRecord = "{lock:job}:once{lock:job}:fence";

/// Runs redlock-run with fixed server options.
struct OnceInspector {
  StringList servers;

  Launch launch(StringList args) const {
    args.insert(args.begin(), servers.begin(), servers.end());
    return redlock(args);
  }
  ProcessResult run(const StringList& args, int status = 0) const {
    CAPTURE(args);
    ProcessResult result = launch(args).run();
    CHECK_EXIT(result, exit_with(status));
    return result;
  }
  Json json(StringList args, int status = 0) const {
    args.emplace_back("--json");
    return Json::parse(run(args, status).out);
  }
  /// Returns when COMMAND has started. It ends when the file "go" exists in `dir`.
  Run hold(const std::string& id, const TempDir& dir) const {
    Run holder = launch({"--once-for", id, "--attempts", "inf", "job", probe(), "touch",
                         dir.file("in"), "await", dir.file("go")})
                     .start();
    REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
    return holder;
  }
  void check_done(const std::string& id) const {
    Json status = json({"--status", "job"});
    CHECK(status["occurrence"] == id);
    CHECK(status["occurrence_state"] == "done");
    CHECK(json({"--history", "job"})["runs"][0]["occurrence"] == id);
  }
};

TEST_CASE("--status and --list follow an occurrence from its first attempt to its success") {
  RedisServer server;
  const OnceInspector client{{"-r", server.url()}};
  CHECK(!client.json({"--status", "job"}).contains("occurrence_state"));
  CHECK(client.run({"--status", "job", "--once-for", "v1"}).out ==
        "job: free\njob: occurrence 'v1': not started\n");
  CHECK(client.json({"--status", "job", "--schedule", "@daily"})["occurrence_state"] ==
        "not_started");

  client.run({"--once-for", "v1", "job", "sh", "-c", "exit 3"}, 3);
  const std::string failed = client.run({"--status", "job"}).out;
  CHECK(contains(failed, "job: occurrence 'v1': failed; attempt 1 started on "));
  CHECK(contains(failed, " and " + phrase::kExitedWithStatus + "3\n"));
  CHECK(client.json({"--status", "job", "--once-for", "v1", "--attempts",
                     "1"})["occurrence_state"] == "exhausted");

  const TempDir dir;
  Run holder = client.hold("v1", dir);
  CHECK(contains(client.run({"--status", "job"}, 75).out, "'v1': running; attempt 2 started on "));
  Json attempts = client.json({"--status", "job"}, 75)["attempts"];
  CHECK(attempts[0]["pid"] == holder.pid());
  CHECK(attempts[1]["exit_status"] == 3);
  CHECK(contains(client.run({"--status", "job", "--once-for", "v"}, 75).out, "'v': not started"));
  CHECK(client.json({"--list"})[0]["occurrence"] == "v1");
  touch(dir.file("go"));
  CHECK_EXIT(holder.wait(), exit_with(0));
  client.check_done("v1");
}

TEST_CASE("--history shows the occurrence of each run, and no skips") {
  RedisServer server;
  const OnceInspector client{{"-r", server.url()}};
  client.run({"job", "true"});
  CHECK(!contains(client.run({"--history", "job"}).out, "OCCURRENCE"));
  for (const char* id : {"v1", "v2", "v1"}) client.run({"--once-for", id, "job", "true"});
  for (Json job : {client.json({"--history", "job"}), client.json({"--history"})[0]}) {
    StringList ids;
    for (const Json& run : job["runs"]) ids.push_back(run.value("occurrence", "none"));
    CHECK(ids == StringList{"v2", "v1", "none"});
  }
  CHECK(client.run({"--history", "job"}).out.ends_with("  -           ok\n"));
  CHECK(contains(client.run({"--history", "job"}).out, "  v2          ok\n"));

  // The history measures time by its expiry, so this makes the runs two hours old.
  server.command({"PEXPIRE", kJobHistory, std::to_string(server.pttl(kJobHistory) - 7'200'000)});
  client.run({"--once-for", "v2", "job", "true"});
  client.run({"--history", "job", "--within", "1h"}, 1);
}

TEST_CASE("inspection escapes occurrence IDs") {
  RedisServer server;
  const OnceInspector client{{"-r", server.url()}};
  const TempDir dir;
  const std::string valid_utf8 = "{}%09\"\t\n\x1b[2J";
  const Run holder = client.hold(valid_utf8 + "\xff", dir);
  for (const StringList& args : {StringList{"--status", "job"}, StringList{"--history", "job"},
                                 StringList{"--history"}, StringList{"--list"}}) {
    const int status = args[0] == "--status" ? 75 : 0;
    const std::string text = client.run(args, status).out;
    // The overview has no column for the ID.
    if (args != StringList{"--history"})
      CHECK_MESSAGE(contains(text, R"({}%09"\x09\x0a\x1b[2J\xff)"), text);
    CHECK(contains(client.json(args, status).dump(), Json(valid_utf8 + "\\xff").dump()));
  }
}

TEST_CASE("inspection finds the only copy of a record in a quorum and writes nothing") {
  Quorum quorum(3);
  const OnceInspector client{quorum.arguments()};
  quorum[0].stop();
  client.run({"--once-for", "v1", "job", "true"});
  quorum[0].restart_empty();
  quorum[1].del(kInspectedRecord);
  quorum[2].del(kJobHistory);
  const auto changes = [&quorum] {
    StringList counts;
    quorum.each(0, 3, [&counts](RedisServer& server) {
      counts.push_back(server.info("persistence", "rdb_changes_since_last_save"));
    });
    return counts;
  };
  const StringList before = changes();
  client.check_done("v1");
  CHECK(changes() == before);

  // This skip acquires the lock on the two servers without the record, but is not a run.
  client.run({"--node-timeout", "5s", "--ttl", "2m", "--once-for", "v1", "job", "true"});
  CHECK(wait_until([&] { return client.json({"--history", "job"})["runs"].size() == 1; }));

  quorum.each(0, 3, &RedisServer::stop);
  quorum[0].restart_empty();
  CHECK(!contains(client.run({"--status", "job"}, 69).out, "occurrence"));
  CHECK(contains(client.run({"--status", "job", "--once-for", "v1"}, 69).out,
                 "'v1': unknown; too few servers replied\n"));
}

TEST_CASE("inspection reports an invalid record as unknown and keeps its exit status") {
  RedisServer server;
  const OnceInspector client{{"-r", server.url()}};
  client.run({"--min-hold", "1h", "job", "true"});
  const std::string problem = server.name() + ": the key '" + kInspectedRecord + "' does not";
  for (const char* command : {"LPUSH", "SET"}) {
    server.command({command, kInspectedRecord, ""});
    CHECK(contains(client.run({"--status", "job"}, 75).out, "occurrence: unknown; " + problem));
    CHECK(client.json({"--status", "job", "--once-for", "v1"}, 75)["occurrence_state"] ==
          "unknown");
    for (const char* option : {"--history", "--list"}) {
      CHECK(contains(client.run({option}).err, problem));
      CHECK(contains(client.json({option})[0].value("occurrence_problem", ""), problem));
    }
  }
}

TEST_CASE("an ACL without the record matters only if an occurrence is requested") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "old", "on", ">pw", "+@all", "&*", "~lock:*", "~*}:waiters",
                  "~" + kJobFence, "~{lock:redlock-run?--check}:fence", "~*:history{}:fence"});
  const OnceInspector client{{"-r", server.url("old:pw")}};
  CHECK(client.run({"--status", "job"}).out ==
        "job: free\njob: pause unknown: the ACL denies the pause key; see PERMISSIONS in "
        "redlock-run-servers(7)\n");
  CHECK(client.json({"--status", "job"})["occurrence_state"] == "unknown");
  CHECK(contains(client.run({"--status", "job", "--once-for", "v1"}).out,
                 "'v1': unknown; " + server.name() + ": NOPERM"));

  server.command({"ACL", "SETUSER", "old", "~*:pause*"});
  client.run({"--min-hold", "1h", "job", "true"});
  for (const char* option : {"--history", "--list"}) CHECK(client.run({option}).err.empty());

  CHECK(contains(client.run({"--check"}).out, "WARN  occurrences"));
  const std::string findings = client.run({"--check", "--once-for", "v1"}, 78).out;
  const std::string rule = "~{lock:*}:once{lock:*}:fence";
  CHECK(contains(findings, rule));
  const std::string archives = "~{lock:*}:archive/*";
  CHECK(contains(findings, archives));
  CHECK(!contains(findings, "OK    rights"));
  server.command({"ACL", "SETUSER", "old", rule, archives});
  CHECK(contains(client.run({"--check", "--once-for", "v1"}).out, "OK    rights"));
}

TEST_CASE("occurrences are shown behind a sharding proxy that allows only EVAL") {
  RedisServer server;
  const Gateway gateway(server.port(), [](const Gateway::Command& command, bool more) {
    return command[0] == "EVAL" ? Gateway::use_last_hash_tag(command, more)
                                : Gateway::failing_command("ERR unknown command");
  });
  const OnceInspector client{{"-r", gateway.url()}};
  client.run({"--once-for", "v1", "job", "true"});
  client.check_done("v1");
}

TEST_CASE("occurrences are shown through Sentinel, and --check tests the record on replicas") {
  SentinelGroup group({.replicas = 1});
  const OnceInspector client{{"-r", group.url()}};
  client.run({"--once-for", "v1", "job", "true"});
  client.check_done("v1");
  group.server(1).command({"ACL", "SETUSER", "default", "resetkeys", "~lock:*", "~*}:waiters",
                           "~{lock:redlock-run?--check}:fence", "~*:history*", "~*:pause*"});
  CHECK(!contains(client.run({"--check"}).out, "WARN  replica"));
  CHECK(contains(client.run({"--check", "--once-for", "v1"}).out, "WARN  replica"));
}

TEST_CASE("occurrences are shown at each step of a slot migration") {
  Cluster cluster(2);
  const OnceInspector client{{"-r", cluster.url()}};
  client.run({"--once-for", "v1", "job", "true"});
  RedisServer& target = cluster.non_owner(kJobKey);
  cluster.begin_migration(kJobKey, target);
  client.check_done("v1");
  for (const std::string& key : {kInspectedRecord, kJobHistory, kJobFence}) {
    CAPTURE(key);
    cluster.migrate_key(key, target);
    client.check_done("v1");
    CHECK(client.json({"--history"})[0]["runs"][0]["occurrence"] == "v1");
  }
  cluster.finish_migration(kJobKey, target);
  client.check_done("v1");
}

}  // namespace
}  // namespace redlock::test
