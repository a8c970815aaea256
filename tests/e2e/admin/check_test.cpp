// --check reports server problems with their remedies and leaves no keys behind.
#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "store/scripts.h"
#include "support/manual/sandbox.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"
#include "support/servers/certificates.h"
#include "support/servers/cluster.h"
#include "support/servers/fake_redis.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

using StringList = std::vector<std::string>;

ProcessResult check(const std::string& url, StringList options = {}) {
  options.insert(options.begin(), {"-r", url, "--check"});
  return redlock(options).run();
}

TEST_CASE("--check passes a correctly configured server and leaves no keys") {
  RedisServer server({.arguments = {"--appendonly", "yes"}});
  const ProcessResult result = check(server.url());
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out.starts_with(server.name() + ": "));
  // The warning about a loopback address is unavoidable in tests.
  CHECK(result.out.find("WARN  address") == result.out.rfind("WARN"));
  CHECK(contains(result.out, "OK    rights"));
  CHECK(contains(result.out, "OK    distance"));
  CHECK(contains(result.out, "OK    scripts"));
  CHECK(!contains(result.out, "\x1b"));
  CHECK(server.keys().empty());
}

/// The text of the failures in the category "locks" of a server on which `commands` are disabled.
StringList lock_failures_without(const StringList& commands, const StringList& options = {}) {
  StringList arguments;
  for (const std::string& command : commands)
    arguments.insert(arguments.end(), {"--rename-command", command, ""});
  const RedisServer server({.arguments = arguments});
  const ProcessResult result = redlock(server, {"--check", "--json"}).args(options).run();
  CHECK_EXIT(result, exit_with(78));

  StringList texts;
  const auto json = nlohmann::json::parse(result.out);
  for (const nlohmann::json& finding : json.at("servers").at(0).at("findings")) {
    if (finding.at("about") == "locks") texts.push_back(finding.at("text"));
  }
  return texts;
}

TEST_CASE("--check names every required command that rename-command has disabled") {
  const auto advice = [](const std::string& commands) {
    return "the server does not support " + commands + "; correct its rename-command settings";
  };
  CHECK(lock_failures_without({"PEXPIRE", "DEL"}) == StringList{advice("PEXPIRE, DEL")});
  CHECK(lock_failures_without({"SET", "GET", "PTTL"}) == StringList{advice("GET, SET, PTTL")});

  const StringList with_wait = lock_failures_without({"DEL", "WAIT"}, {"--wait-replicas", "1"});
  REQUIRE(with_wait.size() == 2);
  CHECK(with_wait[0] == advice("DEL"));
  CHECK(contains(with_wait[1], "WAIT"));

  // The server's own error names this command.
  const StringList without_eval = lock_failures_without({"EVAL"});
  REQUIRE(without_eval.size() == 1);
  CHECK(without_eval[0].starts_with("cannot be acquired now: ERR unknown command"));
}

TEST_CASE("--check shows the servers, databases and prefix that hosts must have in common") {
  Quorum quorum(2);
  const auto sharing = [](const std::string& url, const StringList& options) {
    const std::string out = check(url, options).out;
    return out.substr(out.find("hosts share locks"));
  };
  const std::string url = quorum[0].url();
  const std::string other = quorum[1].url();
  CHECK(contains(sharing(url, {}), "  server " + url + ", database 0\n  prefix 'lock:'\n"));
  CHECK(contains(sharing(url + "/1", {"--prefix", "a\x1b"}), ", database 1\n  prefix 'a\\x1b'\n"));
  CHECK(sharing(url, {"-r", other}) == sharing(other, {"-r", url}));
  CHECK(sharing(url, {"-r", other}) != sharing(url, {"-r", other + "/1"}));
  CHECK(contains(check(url).out, "run_id " + quorum[0].info("server", "run_id").substr(0, 8)));
  const auto json = nlohmann::json::parse(check(url + "/1", {"--json"}).out);
  CHECK(json["databases"] == nlohmann::json::array({{{"url", url}, {"database", 1}}}));
  CHECK(json["prefix"] == "lock:");
  CHECK(json["servers"][0]["server"] == quorum[0].name());
}

TEST_CASE("the messages of a run name a database other than 0, and its result file does not") {
  RedisServer server;
  const TempDir dir;
  const ProcessResult result =
      redlock({"-r", server.url() + "/99", "--result-file", dir.file("result"), "job", "true"})
          .run();
  CHECK_MESSAGE(contains(result.err, server.name() + " (database 99): "), result.err);
  CHECK(nlohmann::json::parse(read_file(dir.file("result")))["servers"][0]["server"] ==
        server.name());
}

TEST_CASE("--check fails if any script of a run fails or has a wrong result, and leaves no keys") {
  namespace scripts = store::scripts;
  RedisServer server;
  const auto check_with_broken = [&server](const std::string& script, const char* slots) {
    for (const char* fault : {"return {} < 1", "return {'1 0 0 0\\n', 1}"}) {
      const Gateway gateway(server.port(), [&](Gateway::Command command, bool) {
        std::ranges::replace(command, script, fault);
        return command;
      });
      const ProcessResult result = check(gateway.url(), {"--slots", slots});
      CHECK_EXIT(result, exit_with(78));
      CHECK_MESSAGE(contains(result.out, "FAIL  scripts"), script);
      CHECK(server.keys().empty());
    }
  };
  for (const char* script :
       {scripts::kAcquire, scripts::kRenew, scripts::kQueue, scripts::kRelease,
        scripts::kReleaseAndNotify, scripts::kAcquireOnce, scripts::kRenewOnce,
        scripts::kReleaseOnce, scripts::kReleaseOnceAndNotify, scripts::kReadHistory})
    check_with_broken(script, "1");
  for (const char* script : {scripts::kAcquireSlot, scripts::kQueueForSlots})
    check_with_broken(script, "2");
}

TEST_CASE("--check deletes its keys after it has lost the connection") {
  RedisServer server;
  const Gateway gateway(server.port(), [](const Gateway::Command& command, bool) {
    const bool cuts = std::ranges::contains(command, store::scripts::kReadHistory);
    return cuts ? std::nullopt : std::optional(command);
  });
  CHECK_EXIT(check(gateway.url()), exit_with(69));
  CHECK(server.keys().empty());
}

TEST_CASE("concurrent --check commands pass, also below --min-uptime, and are not listed as jobs") {
  RedisServer server;
  std::vector<Run> checks;
  for (int i = 0; i < 8; ++i)
    checks.push_back(redlock(server, {"--check", "--min-uptime", "1h"}).start());
  for (Run& run : checks) CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(server.keys().empty());
  CHECK_EXIT(redlock(server, {"--min-hold", "1h", "redlock-run --check 1-2", "true"}).run(),
             exit_with(0));
  for (const char* option : {"--list", "--history"})
    CHECK(redlock(server, {option, "--json"}).run().out == "[]\n");
}

TEST_CASE("--check tests the scripts without an occurrence if the ACL denies the archives") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "u", "on", ">pw", "+@all", "&*", "~lock:*", "~*}:waiters",
                  "~{lock:redlock-run?--check}:fence", "~{lock:*[0-9]}:fence", "~*:history*",
                  "~*:pause*", "~{lock:*check}:once*"});
  const ProcessResult result = check(server.url("u:pw"));
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.out, "~{lock:*}:archive/*"));
  CHECK_MESSAGE(contains(result.out, "OK    scripts"), result.out);
  CHECK(server.keys().empty());
}

TEST_CASE("--check reads a time that consists of integers") {
  RedisServer server;
  const Gateway gateway(server.port(), [](const Gateway::Command& command, bool) {
    const char* const time = "local t = redis.call('TIME') return {t[1] + 3630, t[2] + 0}";
    return command[0] == "TIME" ? Gateway::Command{"EVAL", time, "0"} : command;
  });
  CHECK(contains(check(gateway.url()).out, "1h00m ahead of this host"));
}

TEST_CASE("--check does not take a slow reply for a wrong clock") {
  SKIP_UNLESS(full_size());
  RedisServer server;
  const Gateway gateway(server.port(), [](const Gateway::Command& command, bool) {
    if (command[0] == "TIME") std::this_thread::sleep_for(milliseconds(2500));
    return command;
  });
  CHECK(contains(check(gateway.url()).out, "OK    clock"));
}

TEST_CASE("--check uses colour on a terminal unless TERM is dumb or NO_COLOR is set") {
  RedisServer server;
  struct Row {
    const char* variable;
    const char* value;
    bool coloured;
  };
  for (const Row& row :
       {Row{"TERM", "xterm", true}, Row{"TERM", "dumb", false}, Row{"NO_COLOR", "1", false}}) {
    CAPTURE(row.value);
    const Terminal terminal;
    std::string shown;
    Run run = redlock({"-r", server.url(), "--check"})
                  .env("TERM", "xterm")
                  .env(row.variable, row.value)
                  .on_terminal(terminal.path())
                  .start();
    REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), " ms, max "); }));
    CHECK(contains(shown, "\x1b[32mOK\x1b[0m") == row.coloured);
    CHECK_EXIT(run.wait(), exit_with(0));
  }
}

TEST_CASE("--check lists the steps that enable persistence, one per line") {
  RedisServer server;
  const std::string margin = "\n" + std::string(21, ' ');
  CHECK(contains(check(server.url()).out,
                 margin + "1. CONFIG SET appendfsync always" + margin +
                     "2. CONFIG SET appendonly yes" + margin +
                     "3. repeat INFO persistence until it shows" + margin +
                     "   aof_rewrite_in_progress:0 and aof_rewrite_scheduled:0" + margin + "4. "));
  server.command({"CONFIG", "SET", "appendonly", "yes"});
  CHECK(contains(check(server.url()).out, "OK    persistence"));
}

TEST_CASE("--check accepts a server that refuses to show only no-appendfsync-on-rewrite") {
  RedisServer server({.arguments = {"--appendonly", "yes"}});
  for (const char* const error :
       {"ERR Unsupported CONFIG parameter", "NOPERM this user", "LOADING Redis is loading"}) {
    const Gateway gateway(server.port(), [error](const Gateway::Command& command, bool) {
      const bool is_refused = command.back() == "no-appendfsync-on-rewrite";
      return is_refused ? Gateway::failing_command(error) : command;
    });
    const ProcessResult result = check(gateway.url());
    INFO(result.out);
    CHECK_EXIT(result, exit_with(0));
    CHECK(contains(result.out, "OK    persistence"));
    CHECK(!contains(result.out, "CONFIG"));
  }
}

TEST_CASE("--check warns about eviction, missing persistence and low memory, with a remedy") {
  RedisServer server({.arguments = {"--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru"}});
  const ProcessResult result = check(server.url());
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.out, "WARN  eviction     allkeys-lru: "));
  // An empty server may be a cache that was restarted.
  CHECK(contains(check(server.url(), {"--json"}).out, "use a server that is not a cache"));
  server.set(kJobFence, "7");
  CHECK(contains(check(server.url(), {"--json"}).out, "CONFIG SET maxmemory-policy noeviction"));
  CHECK(contains(result.out, "WARN  persistence"));
  // Without eviction an application could not write to its cache when memory is full.
  server.set("session:4711", "x");
  CHECK(contains(check(server.url()).out, "it is used as a cache"));
  CHECK(!contains(check(server.url()).out, "noeviction"));
  server.command({"DEL", "session:4711"});
  server.command({"SELECT", "1"});
  server.set("session:4711", "x");
  server.command({"SELECT", "0"});
  CHECK(!contains(check(server.url()).out, "noeviction"));
  server.command({"CONFIG", "SET", "maxmemory-policy", "noeviction"});
  server.command({"CONFIG", "SET", "maxmemory", "1mb"});
  CHECK(contains(check(server.url()).out, "raise"));
}

TEST_CASE("a server with constant replies is rejected, and an endless SCAN is aborted") {
  for (const std::string& reply :
       {resp::ok(), resp::integer(1), resp::array({}), resp::nil(), resp::bulk("x")}) {
    const FakeRedis constant([&reply](const FakeRedis::Command&) { return FakeResponse{reply}; });
    const ProcessResult result = check(constant.url());
    CHECK_EXIT(result, exit_with(78));
    CHECK_MESSAGE(contains(result.out, "FAIL  answers"), result.out);
    const ProcessResult status = redlock({"-r", constant.url(), "--status", "job"}).run();
    CHECK_MESSAGE(contains(status.out, "unexpected reply for a Redis server"), status.out);
  }
  std::atomic<int> cursor = 1;
  const FakeRedis endless([&cursor](const FakeRedis::Command&) {
    return FakeResponse{
        resp::array({resp::bulk(std::to_string(cursor++ % 100 + 1)), resp::array({})})};
  });
  const ProcessResult list = redlock({"-r", endless.url(), "--list"}).run();
  CHECK_EXIT(list, exit_with(69));
  CHECK(contains(list.err, "SCAN does not terminate"));
}

TEST_CASE("--check distinguishes a missing or wrong password from a missing permission") {
  RedisServer server({.password = "pw"});
  for (const std::string& url : {server.url(), server.url(":wrong")}) {
    const ProcessResult result = check(url);
    CHECK_EXIT(result, exit_with(77));
    CHECK(contains(result.out, "FAIL  access"));
    CHECK(!contains(result.out, "+info"));
  }
}

TEST_CASE("--check lists missing permissions and fails only for required ones") {
  RedisServer server;
  const auto with = [&server](const std::string& permissions) {
    server.command({"ACL", "DELUSER", "cron"});
    StringList command{"ACL", "SETUSER", "cron", "on", ">pw", "~lock:*", "~{lock:*"};
    for (std::size_t at = 0; at < permissions.size();) {
      const std::size_t end = std::min(permissions.find(' ', at), permissions.size());
      command.push_back(permissions.substr(at, end - at));
      at = end + 1;
    }
    REQUIRE(server.command(command).text == "OK");
    return check(server.url("cron:pw"));
  };
  const ProcessResult minimal = with("+eval +get +set +pttl +pexpire +del");
  CHECK_EXIT(minimal, exit_with(0));
  CHECK(contains(minimal.out, "INFO is denied"));
  CHECK(contains(minimal.out, "without +role"));
  CHECK(contains(minimal.out, "+zadd"));
  CHECK(!contains(minimal.out, "FAIL"));
  CHECK(contains(minimal.out, "OK    scripts"));
  CHECK(server.keys().empty());
  const ProcessResult insufficient = with("+eval +get +pttl +pexpire +del");
  CHECK_EXIT(insufficient, exit_with(78));
  CHECK(contains(insufficient.out, "ACL SETUSER cron +set\n"));
}

TEST_CASE("the ACL commands that --check prints can be copied as lines, and let a job run") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "nightly-reports", "on", ">pw"});
  const std::string url = server.url("nightly-reports:pw");
  // The keys can be tested only when the commands are allowed.
  for (const char* const last_rule : {"+del", "~{lock:*"}) {
    const std::string output = check(url).out;
    // The last command is for the keys of all locks, if there is a choice.
    const std::size_t begin = output.find("ACL SETUSER", output.find("instead:") + 1);
    REQUIRE_MESSAGE(begin != std::string::npos, output);
    const std::string line = output.substr(begin, output.find('\n', begin) - begin);
    CHECK_MESSAGE(contains(line, last_rule), line);
    const Launch paste({"sh", "-c", R"(echo "$0" | redis-cli -u "$1")", line, server.url()});
    CHECK(paste.run().out == "OK\n");
  }
  const ProcessResult result = redlock({"-q", "-r", url, "--once-for", "1", "job", "true"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
}

TEST_CASE("--check fails for unreachable and duplicate servers") {
  Quorum quorum(3);
  quorum[2].stop();
  StringList options = quorum.arguments();
  options.push_back("--check");
  const ProcessResult down = redlock(options).run();
  CHECK_EXIT(down, exit_with(69));
  CHECK(contains(down.out, "a running job survives 13.1s without a quorum"));
  CHECK(contains(down.out, quorum[2].name() + "\n  FAIL  reachable    connection refused"));

  // An unavailable server does not hide the wrong configuration of another one.
  quorum[1].command({"REPLICAOF", "127.0.0.1", std::to_string(quorum[0].port())});
  CHECK_EXIT(redlock(options).run(), exit_with(78));
  quorum[1].stop();
  CHECK_EXIT(redlock(options).run(), exit_with(69));

  RedisServer master;
  const ProcessResult twice = redlock({"-r", master.url(), "-r", master.socket_url(), "-r",
                                       quorum[0].url(), "--check", "--json"})
                                  .run();
  CHECK_EXIT(twice, exit_with(78));
  CHECK(contains(twice.out, "are the same server"));
}

TEST_CASE("--check inspects the master and each Sentinel, and counts the replicas") {
  SentinelGroup group({.replicas = 1});
  const ProcessResult good = check(group.url(), {"--wait-replicas", "1"});
  CHECK_EXIT(good, exit_with(0));
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(contains(good.out, group.sentinel(i).name() + ": Sentinel\n"));
  }
  CHECK(contains(check(group.url(), {"--wait-replicas", "1", "--json"}).out,
                 "a failover leaves too few replicas for --wait-replicas 1"));
  const ProcessResult too_few = check(group.url(), {"--wait-replicas", "2"});
  CHECK_EXIT(too_few, exit_with(78));
  CHECK(contains(too_few.out, "1 of the 2 that --wait-replicas requires"));
  const ProcessResult replica = check(group.server(1).url());
  CHECK_EXIT(replica, exit_with(78));
  CHECK(contains(replica.out, "the server is a replica"));
  group.sentinel(0).kill9();
  CHECK_EXIT(check(group.url()), exit_with(0));
  group.sentinel(1).kill9();
  const ProcessResult minority = check(group.url(), {"--json"});
  CHECK_EXIT(minority, exit_with(69));
  CHECK(contains(minority.out, "requires a majority of the Sentinels"));
}

TEST_CASE("--check warns if Sentinel has no replica to promote") {
  SentinelGroup group({.replicas = 1});
  const auto output = [&group] {
    const ProcessResult result = check(group.url(), {"--ttl", "10m"});
    CHECK_EXIT(result, exit_with(0));
    return result.out;
  };
  CHECK(!contains(output(), "WARN  failover"));

  group.server(1).kill9();
  REQUIRE(wait_until([&group] { return group.server(0).online_replicas() == 0; }));
  CHECK(contains(output(), "WARN  failover     not possible"));
  CHECK(!contains(output(), "OK    failover"));
}

TEST_CASE("--check reports a replica whose fast clock would expire locks early after a failover") {
  RedisServer master({{"--repl-diskless-sync-delay", "0"}});
  RedisServer replica(
      {.arguments = {"--replicaof", "127.0.0.1", std::to_string(master.port())},
       .under = {"env", std::string("LD_PRELOAD=") + RR_CLOCK_AHEAD, "RR_AHEAD=20"}});
  REQUIRE(wait_until([&master] { return master.online_replicas() == 1; }));
  const ProcessResult result = check(master.url());
  CHECK_EXIT(result, exit_with(0));
  CHECK_MESSAGE(contains(result.out, replica.name()), result.out);
  CHECK_MESSAGE(contains(result.out, "s ahead: after"), result.out);
}

TEST_CASE("--check does not send the password of a single server to an announced address") {
  RedisServer stranger({.password = "other"});
  RedisServer master({.arguments = {"--repl-diskless-sync-delay", "0"}, .password = "pw"});
  const RedisServer replica(
      {{"--replicaof", "127.0.0.1", std::to_string(master.port()), "--masterauth", "pw",
        "--replica-announce-port", std::to_string(stranger.port())}});
  REQUIRE(wait_until([&master] { return master.online_replicas() == 1; }));
  stranger.reset_counters();
  const ProcessResult result = check(master.url(":pw"));
  CHECK_EXIT(result, exit_with(0));
  CHECK_MESSAGE(contains(result.out, stranger.name() + ": not contacted"), result.out);
  CHECK(stranger.info("stats", "total_connections_received") == "0");
}

TEST_CASE("--check distinguishes a denied, an unsupported and a failed command") {
  RedisServer server;
  struct Row {
    const char* error;
    int status;
    const char* text;
  };
  for (const Row& row :
       {Row{"NOPERM no", 0,
            "TIME is denied: cannot check the clocks, here or in a run with --schedule"},
        Row{"ERR unknown command", 0, "TIME is not supported"},
        Row{"ERR proxy timeout", 69, "TIME failed: ERR proxy timeout"}}) {
    const Gateway gateway(server.port(), [&row](const Gateway::Command& command, bool) {
      return command[0] == "TIME" ? Gateway::failing_command(row.error) : command;
    });
    const ProcessResult result = check(gateway.url(), {"--json"});
    CHECK_EXIT(result, exit_with(row.status));
    CHECK_MESSAGE(contains(result.out, row.text), result.out);
  }
}

TEST_CASE("--check names the ACL rule for the pause key") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "u", "on", ">pw", "+@all", "&*", "~lock:*", "~*}:waiters",
                  "~{lock:redlock-run?--check}:fence", "~*:history{*", "~*:once{*"});
  const std::string rule = "~{lock:*}:pause{lock:*}:fence";
  const ProcessResult result = check(server.url("u:pw"));
  CHECK_EXIT(result, exit_with(78));
  CHECK(contains(result.out, "FAIL  pause"));
  CHECK(contains(result.out, rule));
  server.command({"ACL", "SETUSER", "u", rule});
  CHECK(!contains(check(server.url("u:pw")).out, "pause"));
  CHECK_EXIT(redlock({"-r", server.url("u:pw"), "--pause", "1h", "job"}).run(), exit_with(0));
}

TEST_CASE("--check names the configuration file, a hidden one, and the source of the URL") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox;
  const std::string system_file = "/etc/redlock-run.conf";
  const std::string user_file = "/srv/redlock-run.conf";
  Launch launch = sandbox.launch({"redlock-run", "--check"}).env("XDG_CONFIG_HOME", "/srv");
  const auto sources = [&launch](const StringList& args) {
    auto json = nlohmann::json::parse(Launch(launch).args({"--json"}).args(args).run().out);
    return nlohmann::json{json["config_file"], json["hidden_config_file"], json["server_source"]};
  };
  const StringList server{"-r", "redis://lock-server"};
  CHECK(sources(server) == nlohmann::json{nullptr, nullptr, "--redis"});
  sandbox.write(system_file, "redis = redis://lock-server\n");
  CHECK(sources({}) == nlohmann::json{system_file, nullptr, system_file + ":1: redis"});
  sandbox.write(user_file, "ttl = 10s\n");
  CHECK(sources(server) == nlohmann::json{user_file, system_file, "--redis"});
  CHECK(sources({"--config", system_file, "--redis", "redis://lock-server"}) ==
        nlohmann::json{system_file, user_file, "--redis"});
  CHECK(launch.env("REDLOCK_RUN_REDIS", "redis://lock-server")
            .run()
            .out.ends_with("configuration file: " + user_file + " (" + system_file +
                           " is not read)\nsource of the server URL: REDLOCK_RUN_REDIS\n"));
}

TEST_CASE("--check --json covers all masters of a cluster") {
  Cluster cluster(3);
  const ProcessResult result = check(cluster.url(), {"--json"});
  CHECK_EXIT(result, exit_with(0));
  const auto json = nlohmann::json::parse(result.out, nullptr, false);
  REQUIRE(!json.is_discarded());
  CHECK(json["servers"].size() == 3);
  for (const auto& server : json["servers"]) {
    for (const auto& finding : server["findings"]) CHECK(finding["grade"] != "FAIL");
  }
  CHECK(contains(check(cluster.url(), {"--slots", "2"}).out, "OK    scripts"));
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(cluster.node(i).calls("zadd") > 0);
    CHECK(cluster.node(i).keys().empty());
  }
}

}  // namespace
}  // namespace redlock::test
