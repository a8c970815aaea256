// The actions agree with each other and with a run, also if the servers of a quorum differ.
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <signal.h>

#include <ctime>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::inspect_quorum {
namespace {

using Args = std::vector<std::string>;
using Json = nlohmann::json;

/// Stores 20 failures that ended `failed_s` ago, and a success `succeeded_s` ago that they evicted.
/// By the clock of their host, all of that happened an hour ago.
void store_failures(RedisServer& server, int succeeded_s, int failed_s) {
  std::string text = fmt::format("9000000 1 {} 20\n", 9'000'000 - succeeded_s * 1000);
  for (int i = 10; i < 30; ++i) {
    text += fmt::format("0a1b2c{}.1 {} 1 failure:1 host:1:{}\n", i, 9'000'000 - failed_s * 1000,
                        std::time(nullptr) - 3600);
  }
  server.set_px(kJobHistory, text, 7'776'000'000);
}

TEST_CASE("a server that has executed old requests late cannot invent a recent success") {
  Quorum quorum(3);
  quorum.each(0, 2, [](RedisServer& server) { store_failures(server, 3700, 3600); });
  store_failures(quorum[2], 0, 0);
  const OnceJob job(quorum.arguments());
  const ProcessResult result = job.manage({"--history", "--within", "30m"});
  CHECK_EXIT(result, exit_with(1));
  CHECK_MESSAGE(contains(result.out, "last success 1h0"), result.out);
  CHECK_EXIT(redlock(quorum, {"--history", "--within", "30m"}).run(), exit_with(1));
  quorum[0].kill9();
  const ProcessResult disputed = job.manage({"--history", "--within", "30m"});
  CHECK_EXIT(disputed, exit_with(69));
  CHECK(contains(disputed.out, "the servers disagree about the last success"));
}

TEST_CASE("a server that returns with an old success cannot hide a newer one") {
  Quorum quorum(3);
  quorum.each(0, 2, [](RedisServer& server) { store_failures(server, 3700, 3600); });
  quorum[2].set_px(
      kJobHistory,
      fmt::format("1 1 1 1\nffffffff.1 1 1 success host:1:{}\n", std::time(nullptr) - 86'400),
      7'776'000'000 - 86'400'000);
  CHECK_EXIT(redlock(quorum, {"--history", "job", "--within", "2h"}).run(), exit_with(0));
}

TEST_CASE("the age and the position of a running job do not depend on its host's clock") {
  for (const std::size_t servers : {1U, 3U}) {
    CAPTURE(servers);
    const Quorum quorum(servers);
    const OnceJob job(quorum.arguments());
    CHECK_EXIT(job.launch({}).run(), exit_with(0));
    Run run = job.launch({}, "echo; exec sleep 600")
                  .under({"env", std::string("LD_PRELOAD=") + RR_CLOCK_AHEAD, "RR_AHEAD=-172800"})
                  .start();
    run.run_until([&run] { return !run.out().empty(); });
    const Json runs = Json::parse(job.manage({"--history", "--json"}).out)["runs"];
    CHECK(runs.at(0)["outcome"] == "running");
    const std::string listing = redlock(quorum, {"--history"}).run().out;
    CHECK(contains(listing, "\njob   running  "));
    CHECK_MESSAGE(!contains(listing, "d ago"), listing);
    for (const std::string& text : {listing, job.manage({"--status"}).out})
      CHECK_MESSAGE(!contains(text, "2d00h"), text);
  }
}

TEST_CASE("every action exits with the status of a run when too few servers are usable") {
  RedisServer one({.password = "pw"});
  RedisServer two({.password = "pw"});
  RedisServer three;
  const ReservedPort first;
  const ReservedPort second;
  const auto closed = [](const ReservedPort& port) {
    return fmt::format("redis://127.0.0.1:{}", port.number());
  };
  const auto check_all = [](const Args& urls, int status) {
    Args servers{"--min-uptime", "0"};
    for (const std::string& url : urls) servers.insert(servers.end(), {"-r", url});
    CAPTURE(servers);
    for (const Args& args :
         {Args{"job", "true"}, Args{"--status", "job"}, Args{"--list"}, Args{"--history"},
          Args{"--history", "job"}, Args{"--break", "--yes", "job"}, Args{"--pause", "1h", "job"},
          Args{"--resume", "job"}, Args{"--forget", "--yes", "job"}, Args{"--check"}}) {
      CAPTURE(args);
      CHECK_EXIT(redlock(servers).args(args).run(), exit_with(status));
    }
  };
  check_all({one.url(":wrong"), closed(first), closed(second)}, 69);
  check_all({one.url(":wrong"), two.url(":wrong"), three.url()}, 77);
  check_all({one.url(":pw", "/99")}, 78);
  check_all({one.url(":pw", "/99"), two.url(":wrong"), closed(first)}, 69);
  SentinelGroup group({.replicas = 0});
  check_all({group.sentinel(0).url()}, 78);
}

TEST_CASE("--forget exits with 77 if the only server that fails denies access") {
  Quorum quorum(3);
  quorum[2].command({"CONFIG", "SET", "requirepass", "pw"});
  CHECK_EXIT(redlock(quorum, {"--forget", "--yes", "job"}).run(), exit_with(77));
}

TEST_CASE("--list and --status show the same state") {
  Quorum quorum(3);
  const auto check_state = [&quorum](const char* state) {
    CHECK(Json::parse(redlock(quorum, {"--list", "--json"}).run().out).at(0)["state"] == state);
    CHECK(Json::parse(redlock(quorum, {"--status", "job", "--json"}).run().out)["state"] == state);
  };
  quorum[0].set(kJobKey, "a");
  check_state("free");
  quorum[1].set(kJobKey, "b");
  check_state("split");
  quorum[1].set(kJobKey, "a");
  check_state("held");
  quorum[1].kill9();
  check_state("unknown");
}

TEST_CASE("--list shows every lock with --slots, and skips other data without a prefix") {
  RedisServer server;
  server.set_px(kJobKey, "other", 600'000);
  CHECK(contains(redlock(server, {"--slots", "2", "--list"}).run().out, "\njob "));
  CHECK_EXIT(redlock(server, {"--prefix", "", "data", "true"}).run(), exit_with(0));
  server.set("data", "no lock");
  const ProcessResult result = redlock(server, {"--prefix", "", "--list"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(!contains(result.out, "data"));
}

TEST_CASE("--break shows the holder, even if a failed server leaves the pause unknown") {
  Quorum quorum(3);
  quorum.each(0, 2, [](RedisServer& server) { server.set(kJobKey + "#1", "other"); });
  CHECK_EXIT(redlock(quorum[0], {"--pause", "1h", "job"}).run(), exit_with(0));
  quorum[2].kill9();
  const ProcessResult result = redlock(quorum, {"--break", "--yes", "--slots", "2", "job"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out.starts_with("job: 1 of 2 " + phrase::kSlotsHeld + "\n"));
}

TEST_CASE("--break reports what it has deleted if a holder changes during the prompt") {
  Quorum quorum(3);
  const auto break_after = [&](const Args& options, const std::string& key, std::size_t changed) {
    const Terminal terminal;
    Run run =
        redlock(quorum, options).args({"--break", "job"}).on_terminal(terminal.path()).start();
    std::string shown;
    REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "[y/N]"); }));
    quorum.each(0, changed, [&key](RedisServer& server) { server.set(key, "new"); });
    terminal.type("y\n");
    ProcessResult result = run.wait();
    result.out = shown + terminal.shown();
    CHECK(quorum.count(key) == changed);
    return result;
  };
  const auto hold = [&quorum](const std::string& key) {
    quorum.each(0, 3, [&key](RedisServer& server) { server.set(key, "old"); });
  };
  SUBCASE("on a minority") {
    hold(kJobKey);
    const ProcessResult result = break_after({}, kJobKey, 1);
    CHECK_EXIT(result, exit_with(0));
    CHECK(contains(result.out, quorum[0].name() + ": the holder has changed on this server"));
    CHECK(contains(result.out, "job: lock broken"));
  }
  SUBCASE("on a majority") {
    hold(kJobKey);
    const ProcessResult result = break_after({}, kJobKey, 2);
    CHECK_EXIT(result, exit_with(75));
    CHECK(contains(result.out, "the lock was not broken"));
    CHECK(!contains(result.out, "lock broken"));
  }
  SUBCASE("on a majority, of which one server had no key") {
    hold(kJobKey);
    quorum[0].del(kJobKey);
    CHECK_EXIT(break_after({}, kJobKey, 2), exit_with(75));
  }
  SUBCASE("in one of two slots") {
    hold(kJobKey + "#1");
    hold(kJobKey + "#2");
    const ProcessResult result = break_after({"--slots", "2"}, kJobKey + "#1", 3);
    CHECK_EXIT(result, exit_with(75));
    CHECK(contains(result.out, "the holder of job#1 has changed; the lock was not broken"));
    CHECK(contains(result.out, "job#2: lock broken"));
  }
}

TEST_CASE("--forget does not start the runs that wait behind a cooldown") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "u", "on", ">pw", "~lock:*", "~{lock:*", "+eval", "+get",
                  "+set", "+pttl", "+pexpire", "+del"});
  const OnceJob job(server);
  CHECK_EXIT(job.launch({"--min-hold", "1h"}).run(), exit_with(0));
  Run waiter = job.launch({"-w", "1h"}).start();
  waiter.run_until([&] { return server.exists("{lock:job}:waiters"); });
  for (const std::string& url : {server.url(), server.url("u:pw")}) {
    const ProcessResult result = redlock({"-r", url, "--forget", "--yes", "job"}).run();
    CHECK_EXIT(result, exit_with(75));
    CHECK(contains(result.err, "runs are waiting"));
  }
  waiter.signal(SIGTERM);
  waiter.wait();
  REQUIRE(wait_until([&] { return !server.exists("{lock:job}:waiters"); }));
  CHECK_EXIT(redlock({"-r", server.url("u:pw"), "--forget", "--yes", "job"}).run(), exit_with(0));
}

TEST_CASE("--pause reports a mistyped variable, as a run does") {
  const RedisServer server;
  const ProcessResult result =
      redlock(server, {"--pause", "1h", "job"}).env("REDLOCK_RUN_PREFX", "a").run();
  CHECK(contains(result.err, "REDLOCK_RUN_PREFX: " + phrase::kUnknownVariable));
}

TEST_CASE("--status finds the slots with one command, and without it if that is denied") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "u", "on", ">pw", "~*", "+@all", "-mget"});
  server.set(kJobKey + "#700", "other");
  server.set("{lock:job#700}:fence", "1");
  server.reset_counters();
  CHECK(contains(redlock(server, {"--status", "job"}).run().out, "1 slot held"));
  CHECK(server.calls("pttl") + server.calls("get") + server.calls("mget") < 40);
  CHECK(contains(redlock({"-r", server.url("u:pw"), "--status", "job"}).run().out, "1 slot held"));
}

}  // namespace
}  // namespace redlock::test::inspect_quorum
