// Inspecting and breaking locks: --status, --list and --break.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/repeated_break.h"
#include "support/processes/process.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/servers/cluster.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

using Json = nlohmann::json;
using StringList = std::vector<std::string>;

/// Holds the lock `name` until destroyed.
template <class Servers>
class HeldLock {
 public:
  HeldLock(const Servers& servers, const std::string& name, StringList options = {}) {
    options.insert(options.end(), {name, probe(), "touch", dir_.file("in"), "await", "/never"});
    run_ = std::make_unique<Run>(redlock(servers, options).start());
    REQUIRE(wait_until([this] { return exists(dir_.file("in")); }));
  }
  Run& run() { return *run_; }
  pid_t pid() const { return run_->pid(); }

 private:
  TempDir dir_;
  std::unique_ptr<Run> run_;
};

Json json_of(const ProcessResult& result) {
  CAPTURE(result.out);
  CAPTURE(result.err);
  const Json json = Json::parse(result.out, nullptr, false);
  REQUIRE(!json.is_discarded());
  return json;
}

TEST_CASE("--status shows the holder, remaining lease and waiters of a held lock, and exits 75") {
  RedisServer server;
  const ProcessResult free = redlock(server, {"--status", "job"}).run();
  CHECK_EXIT(free, exit_with(0));
  CHECK(free.out == "job: free\n");
  CHECK(server.keys().empty());

  const HeldLock holder(server, "job");
  const Run waiter = redlock(server, {"-w", "1m", "job", "true"}).start();
  REQUIRE(wait_until([&] { return server.exists("{lock:job}:waiters"); }));
  const ProcessResult held = redlock(server, {"--status", "job"}).run();
  CHECK_EXIT(held, exit_with(75));
  CHECK(held.out.starts_with("job: " + phrase::kHeldBy));
  CHECK(contains(held.out, ", lease ends in 2"));
  CHECK(contains(held.out, ", fencing token "));
  CHECK(contains(held.out, ", 1 waiting\n"));
  CHECK(held.err.empty());

  const Json json = json_of(redlock(server, {"--status", "job", "--json"}).run());
  CHECK(json["state"] == "held");
  CHECK(json["token"] == server.get(kJobKey).value_or(""));
  CHECK(json["holder"]["pid"] == holder.pid());
  CHECK(json["ends_in_ms"] > 0);
  CHECK(json["servers"].size() == 1);
}

TEST_CASE("--status lists the servers of a quorum only if one differs or has failed") {
  Quorum quorum(3);
  const auto lists_servers = [&quorum](int status) {
    const ProcessResult result = redlock(quorum, {"--status", "job"}).run();
    CHECK_EXIT(result, exit_with(status));
    return contains(result.out, quorum[0].name());
  };
  CHECK(!lists_servers(0));
  quorum[2].set(kJobKey, "");
  CHECK(lists_servers(0));

  quorum.each(0, 3, [](RedisServer& server) { server.set(kJobKey, "one"); });
  CHECK(!lists_servers(75));
  quorum[2].set_px(kJobKey, "one", 3'600'000);
  CHECK(lists_servers(75));
  quorum.each(0, 2, [](RedisServer& server) { server.set_px(kJobKey, "one", 7'200'000); });
  CHECK(lists_servers(75));

  quorum.each(0, 2, [](RedisServer& server) { server.set(kJobKey, "one"); });
  quorum[2].set(kJobKey, "another");
  CHECK(lists_servers(75));
  quorum[2].stop();
  CHECK(lists_servers(75));
}

TEST_CASE("--status lists servers that disagree, and needs replies from a majority") {
  Quorum quorum(3);
  const HeldLock holder(quorum, "job");
  quorum[1].del(kJobKey);
  quorum[2].stop();
  const ProcessResult result = redlock(quorum, {"--status", "job"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.out, "job: unknown"));
  CHECK(contains(result.out, quorum[1].name() + "  free\n"));
  CHECK(contains(result.out, quorum[2].name() + "  connection refused"));
  quorum[1].set(kJobKey, "other");
  const ProcessResult split = redlock(quorum, {"--status", "job"}).run();
  CHECK_EXIT(split, exit_with(75));
  CHECK(contains(split.out, "the servers do not agree"));
  quorum[0].stop();
  CHECK_EXIT(redlock(quorum, {"--status", "job"}).run(), exit_with(69));
}

TEST_CASE("--status with --slots counts the held slots and exits 0 while one is free") {
  RedisServer server;
  const HeldLock one(server, "job", {"--slots", "2"});
  const ProcessResult result = redlock(server, {"--slots", "2", "--status", "job"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out.starts_with("job: 1 of 2 " + phrase::kSlotsHeld + "\n"));
  const HeldLock two(server, "job", {"--slots", "2"});
  CHECK_EXIT(redlock(server, {"--slots", "2", "--status", "job"}).run(), exit_with(75));
  server.stop();
  const ProcessResult down = redlock(server, {"--slots", "2", "--status", "job"}).run();
  CHECK_EXIT(down, exit_with(69));
  CHECK(down.out.starts_with("job: unknown"));
}

TEST_CASE("--status shows the runs that wait for a slot") {
  RedisServer server;
  const HeldLock one(server, "job", {"--slots", "2"});
  const HeldLock two(server, "job", {"--slots", "2"});
  CHECK(!contains(redlock(server, {"--slots", "2", "--status", "job"}).run().out, "wait"));

  const Run waiter = redlock(server, {"--slots", "2", "-w", "1m", "job", "true"}).start();
  REQUIRE(wait_until([&] { return server.exists("{lock:job}:waiters"); }));
  CHECK(
      contains(redlock(server, {"--slots", "2", "--status", "job"}).run().out, "\n  1 waiting\n"));
  CHECK(contains(redlock(server, {"--status", "job"}).run().out, "\n  1 waiting\n"));
}

TEST_CASE("inspection exits 69 on a temporary server error and shows the error text") {
  RedisServer server(
      {.arguments = {"--replicaof", "127.0.0.1", "1", "--replica-serve-stale-data", "no"}});
  for (const char* option : {"--status", "--break", "--list"}) {
    CAPTURE(option);
    const ProcessResult result = redlock(server, {option, "job"}).run();
    CHECK_EXIT(result, exit_with(69));
    CHECK(contains(result.out + result.err, "MASTERDOWN"));
  }
}

TEST_CASE("--list shows held locks and no other keys") {
  RedisServer server;
  const ProcessResult none = redlock(server, {"--list"}).run();
  CHECK_EXIT(none, exit_with(0));
  CHECK(none.out.empty());
  const HeldLock first(server, "import");
  const HeldLock second(server, "nightly [1]");
  server.set_px("lock:theirs", "x", 60'000);
  server.set_px("other:key", "x", 60'000);
  for (int i = 0; i < 3000; ++i) server.set_px("noise:" + std::to_string(i), "x", 60'000);
  const auto names = [&](const StringList& options) {
    StringList found;
    for (const Json& one : json_of(redlock(server, options).run())) found.push_back(one["name"]);
    return found;
  };
  CHECK(names({"--list", "--json"}) == StringList{"import", "nightly [1]", "theirs"});
  CHECK(names({"--list", "--json", "i*"}) == StringList{"import"});
  CHECK(names({"--list", "--json", "[!i]*"}) == StringList{"nightly [1]", "theirs"});
  CHECK(contains(redlock(server, {"--list", "x*"}).run().err, "no held lock matches 'x*'"));
  const ProcessResult table = redlock(server, {"--list"}).run();
  CHECK(table.out.starts_with("NAME         HOLDER"));
  CHECK(contains(table.out, "\ntheirs       another program"));
}

TEST_CASE("--list and --check read all servers of a quorum at once") {
  Quorum quorum(3);
  quorum.each(0, 3, [](RedisServer& server) { server.set(kJobKey, "other"); });

  StringList args{binary(), "--connect-timeout", "1m"};
  std::function<bool(const Gateway::Command&)> is_read;
  std::string expected;
  SUBCASE("the jobs") {
    args.push_back("--list");
    is_read = [](const auto& command) { return command[0].starts_with("EVAL"); };
    expected = "3 of 3";
  }
  SUBCASE("the search for pauses") {
    args.push_back("--check");
    is_read = [](const auto& command) { return std::ranges::contains(command, "MATCH"); };
    expected = "trial";
  }

  // No server gets its first read until the others have been sent theirs.
  std::array<std::atomic<bool>, 3> has_read{};
  const auto have_all = [&] { return has_read[0] && has_read[1] && has_read[2]; };
  std::atomic<bool> has_waited_in_vain = false;
  std::list<Gateway> gateways;
  for (std::size_t i = 0; i < has_read.size(); ++i) {
    const auto rule = [&, i](const Gateway::Command& command, bool) {
      if (!is_read(command) || has_read[i].exchange(true)) return command;
      if (!wait_until(have_all)) has_waited_in_vain = true;
      return command;
    };
    args.insert(args.end(), {"-r", gateways.emplace_back(quorum[i].port(), rule).url()});
  }

  const ProcessResult result = Launch(args).run(kComputeTimeout);
  CHECK_EXIT(result, exit_with(0));
  CHECK_MESSAGE(contains(result.out, expected), result.out);
  CHECK(have_all());
  CHECK(!has_waited_in_vain);
}

TEST_CASE("--list scans all masters of a cluster") {
  const Cluster cluster(3);
  const auto in_cluster = [&cluster](StringList args) {
    args.insert(args.begin(), {"-r", cluster.url()});
    return redlock(args);
  };
  TempDir dir;
  std::vector<Run> runs;
  for (const char* name : {"a", "b", "c", "d", "e", "f"}) {
    runs.push_back(in_cluster({name, probe(), "touch", dir.file(name), "await", "/never"}).start());
    REQUIRE(wait_until([&] { return exists(dir.file(name)); }));
  }
  const Run slot =
      in_cluster({"--slots", "2", "down", probe(), "touch", dir.file("down"), "await", "/never"})
          .start();
  REQUIRE(wait_until([&] { return exists(dir.file("down")); }));
  CHECK(json_of(in_cluster({"--list", "--json"}).run()).size() == 7);
  const Json matches = json_of(in_cluster({"--list", "--json", "down*"}).run());
  REQUIRE(matches.size() == 1);
  CHECK_EXIT(in_cluster({"-n", matches[0]["name"], "true"}).run(), exit_with(75));
  CHECK_EXIT(in_cluster({"--status", "e"}).run(), exit_with(75));
  CHECK_EXIT(break_twice(in_cluster({"--break", "e", "--yes"})), exit_with(0));
  CHECK_EXIT(in_cluster({"--status", "e"}).run(), exit_with(0));
  const ProcessResult part = redlock({"-r", "redis://" + cluster.url().substr(16), "--list"}).run();
  CHECK(contains(part.err, "use redis+cluster://"));
}

TEST_CASE("--break shows the holder, stops it and starts a waiter") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{3}}) {
    Quorum quorum(servers);
    HeldLock holder(quorum, "job", {"--ttl", "3s"});
    Run waiter = redlock(quorum, {"-w", "1m", "job", "true"}).start();
    REQUIRE(wait_until([&] { return quorum[0].exists("{lock:job}:waiters"); }));
    const ProcessResult result = redlock(quorum, {"--break", "--yes", "job"}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out.starts_with("job: " + phrase::kHeldBy));
    CHECK(result.out.ends_with("job: lock broken\n"));
    CHECK_EXIT(waiter.wait(), exit_with(0));
    CHECK_EXIT(holder.run().wait(), exit_with(122));
    CHECK_EXIT(redlock(quorum, {"--break", "--yes", "job"}).run(), exit_with(0));
  }
}

TEST_CASE("--break changes nothing without a quorum") {
  Quorum quorum(3);
  const HeldLock holder(quorum, "job");
  const std::string token = quorum.majority_value(kJobKey);
  quorum[1].pause();
  quorum[2].pause();
  const ProcessResult result =
      redlock(quorum, {"--connect-timeout", "1s", "--break", "--yes", "job"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, quorum[1].name()));
  CHECK(quorum[0].get(kJobKey) == token);
  quorum[1].resume();
  quorum[2].resume();
}

TEST_CASE("--break prompts on a terminal and does nothing without confirmation") {
  RedisServer server;
  server.set(kJobKey, "another program");
  const ProcessResult no_terminal = redlock(server, {"--break", "job"}).run();
  CHECK_EXIT(no_terminal, exit_with(64));
  CHECK(contains(no_terminal.err, "--yes"));
  for (const char* answer : {"\n", "n\n", "y\n"}) {
    CAPTURE(answer);
    CHECK(server.exists(kJobKey));
    const Terminal terminal;
    Run run = redlock(server, {"--break", "job"}).on_terminal(terminal.path()).start();
    std::string shown;
    REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "[y/N]"); }));
    terminal.type(answer);
    CHECK_EXIT(run.wait(), exit_with(*answer == 'y' ? 0 : 75));
  }
  CHECK(!server.exists(kJobKey));
}

TEST_CASE("without permission, --status does not report free and --list names the remedy") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "poor", "on", ">pw", "~lock:*", "~{lock:*", "+eval", "+get"});
  const std::string url = server.url("poor:pw");
  server.set_px(kJobKey, "somebody", 60'000);
  const ProcessResult status = redlock({"-r", url, "--status", "job"}).run();
  CHECK(status.termination != exit_with(0));
  const ProcessResult list = redlock({"-r", url, "--list"}).run();
  CHECK_EXIT(list, exit_with(77));
  CHECK(contains(list.err, "+scan"));
}

TEST_CASE("invalid arguments or combinations of inspection options are usage errors") {
  for (const StringList& args : {StringList{"--status"}, StringList{"--status", "job", "true"},
                                 StringList{"--status", "--list"}, StringList{"--check", "job"},
                                 StringList{"--yes", "--list"}}) {
    CHECK_EXIT(redlock(args).run(), exit_with(64));
  }
}

}  // namespace
}  // namespace redlock::test
