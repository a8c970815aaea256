// --status, --list, --break: what people and programs are shown of locks, and taking one away.
#include <doctest/doctest.h>
#include <signal.h>

#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "support/cluster.h"
#include "support/lock_run.h"
#include "support/process.h"
#include "support/quorum.h"
#include "support/terminal.h"

TEST_SUITE_BEGIN("look");

namespace redlock::test {
namespace {

using Json = nlohmann::json;
using Words = std::vector<std::string>;

/// Has the lock `name` while it lives.
template <class Servers>
class HeldLock {
 public:
  HeldLock(const Servers& servers, const std::string& name, Words options = {}) {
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

Json json_of(const Ending& ending) {
  CAPTURE(ending.out);
  CAPTURE(ending.err);
  const Json json = Json::parse(ending.out, nullptr, false);
  REQUIRE(!json.is_discarded());
  return json;
}

TEST_CASE(
    "--status says who has the lock, for how long, and who waits; the exit status says held") {
  RedisServer server;
  const Ending free = redlock(server, {"--status", "job"}).run();
  CHECK_ENDING(free, exit_with(0));
  CHECK(free.out == "job: free\n");
  CHECK(server.keys().empty());

  const HeldLock holder(server, "job");
  const Run waiter = redlock(server, {"-w", "1m", "job", "true"}).start();
  REQUIRE(wait_until([&] { return server.exists("{lock:job}:waiters"); }));
  const Ending held = redlock(server, {"--status", "job"}).run();
  CHECK_ENDING(held, exit_with(75));
  CHECK(held.out.starts_with("job: held by "));
  CHECK(contains(held.out, ", lease ends in 2"));
  CHECK(contains(held.out, ", fencing token "));
  CHECK(contains(held.out, ", 1 in line\n"));
  CHECK(held.err.empty());

  const Json json = json_of(redlock(server, {"--status", "job", "--json"}).run());
  CHECK(json["state"] == "held");
  CHECK(json["token"] == server.get(kJobKey).value_or(""));
  CHECK(json["holder"]["pid"] == holder.pid());
  CHECK(json["ends_in_ms"] > 0);
  CHECK(json["servers"].size() == 1);
}

TEST_CASE("--status shows where servers disagree, and what a majority says counts") {
  Quorum quorum(3);
  const HeldLock holder(quorum, "job");
  quorum[1].del(kJobKey);
  quorum[2].stop();
  const Ending ending = redlock(quorum, {"--status", "job"}).run();
  CHECK_ENDING(ending, exit_with(75));
  CHECK(contains(ending.out, "the servers do not agree"));
  CHECK(contains(ending.out, quorum[1].name() + "  free\n"));
  CHECK(contains(ending.out, quorum[2].name() + "  connection refused"));
  quorum[0].stop();
  CHECK_ENDING(redlock(quorum, {"--status", "job"}).run(), exit_with(69));
}

TEST_CASE("--status of a lock with slots: one line for each, and free as long as one is") {
  RedisServer server;
  const HeldLock one(server, "job", {"--slots", "2"});
  const Ending ending = redlock(server, {"--slots", "2", "--status", "job"}).run();
  CHECK_ENDING(ending, exit_with(0));
  CHECK(ending.out.starts_with("job: 1 of 2 slots taken\n"));
  const HeldLock two(server, "job", {"--slots", "2"});
  CHECK_ENDING(redlock(server, {"--slots", "2", "--status", "job"}).run(), exit_with(75));
  server.stop();
  const Ending down = redlock(server, {"--slots", "2", "--status", "job"}).run();
  CHECK_ENDING(down, exit_with(69));
  CHECK(down.out.starts_with("job: unknown"));
}

TEST_CASE("a server that cannot answer now is no refusal: 69, with its words") {
  RedisServer server(
      {.arguments = {"--replicaof", "127.0.0.1", "1", "--replica-serve-stale-data", "no"}});
  for (const char* look : {"--status", "--break", "--list"}) {
    CAPTURE(look);
    const Ending ending = redlock(server, {look, "job"}).run();
    CHECK_ENDING(ending, exit_with(69));
    CHECK(contains(ending.out + ending.err, "MASTERDOWN"));
  }
}

TEST_CASE("--list shows the locks that are held, and none of the keys beside them") {
  RedisServer server;
  const Ending none = redlock(server, {"--list"}).run();
  CHECK_ENDING(none, exit_with(0));
  CHECK(none.out.empty());
  const HeldLock first(server, "import");
  const HeldLock second(server, "nightly [1]");
  server.set_px("lock:theirs", "x", 60'000);
  server.set_px("other:key", "x", 60'000);
  for (int i = 0; i < 3000; ++i) server.set_px("noise:" + std::to_string(i), "x", 60'000);
  const auto names = [&](const Words& options) {
    Words found;
    for (const Json& one : json_of(redlock(server, options).run())) found.push_back(one["name"]);
    return found;
  };
  CHECK(names({"--list", "--json"}) == Words{"import", "nightly [1]", "theirs"});
  CHECK(names({"--list", "--json", "i*"}) == Words{"import"});
  CHECK(names({"--list", "--json", "[!i]*"}) == Words{"nightly [1]", "theirs"});
  CHECK(contains(redlock(server, {"--list", "x*"}).run().err, "no held lock matches 'x*'"));
  const Ending table = redlock(server, {"--list"}).run();
  CHECK(table.out.starts_with("NAME         HOLDER"));
  CHECK(contains(table.out, "\ntheirs       another program"));
}

TEST_CASE("--list goes through all masters of a cluster") {
  const Cluster cluster(3);
  const auto in_cluster = [&cluster](Words args) {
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
  const Json mine = json_of(in_cluster({"--list", "--json", "down*"}).run());
  REQUIRE(mine.size() == 1);
  CHECK_ENDING(in_cluster({"-n", mine[0]["name"], "true"}).run(), exit_with(75));
  CHECK_ENDING(in_cluster({"--status", "e"}).run(), exit_with(75));
  CHECK_ENDING(in_cluster({"--break", "e", "--yes"}).run(), exit_with(0));
  CHECK_ENDING(in_cluster({"--status", "e"}).run(), exit_with(0));
  const Ending part = redlock({"-r", "redis://" + cluster.url().substr(16), "--list"}).run();
  CHECK(contains(part.err, "write redis+cluster://"));
}

TEST_CASE("--break takes the lock away on all servers, its holder stops, and the next one goes") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{3}}) {
    Quorum quorum(servers);
    HeldLock holder(quorum, "job", {"--ttl", "3s"});
    Run waiter = redlock(quorum, {"-w", "1m", "job", "true"}).start();
    REQUIRE(wait_until([&] { return quorum[0].exists("{lock:job}:waiters"); }));
    const Ending ending = redlock(quorum, {"--break", "--yes", "job"}).run();
    CHECK_ENDING(ending, exit_with(0));
    CHECK(ending.out.starts_with("job: held by "));
    CHECK(ending.out.ends_with("job: taken away\n"));
    CHECK_ENDING(waiter.wait(), exit_with(0));
    CHECK_ENDING(holder.run().wait(), exit_with(122));
    CHECK_ENDING(redlock(quorum, {"--break", "--yes", "job"}).run(), exit_with(0));
  }
}

TEST_CASE("--break touches nothing where too few servers answer") {
  Quorum quorum(3);
  const HeldLock holder(quorum, "job");
  const std::string token = quorum.agreed(kJobKey);
  quorum[1].pause();
  quorum[2].pause();
  const Ending ending =
      redlock(quorum, {"--connect-timeout", "1s", "--break", "--yes", "job"}).run();
  CHECK_ENDING(ending, exit_with(69));
  CHECK(contains(ending.err, quorum[1].name()));
  CHECK(quorum[0].get(kJobKey) == token);
  quorum[1].resume();
  quorum[2].resume();
}

TEST_CASE("--break asks on a terminal, and does nothing without a yes") {
  RedisServer server;
  const HeldLock holder(server, "job");
  const Ending alone = redlock(server, {"--break", "job"}).run();
  CHECK_ENDING(alone, exit_with(64));
  CHECK(contains(alone.err, "--yes"));
  for (const char* answer : {"\n", "n\n", "y\n"}) {
    CAPTURE(answer);
    CHECK(server.exists(kJobKey));
    const Terminal terminal;
    Run run = redlock(server, {"--break", "job"}).on_terminal(terminal.path()).start();
    std::string shown;
    REQUIRE(wait_until([&] { return contains(shown += terminal.shown(), "[y/N]"); }));
    terminal.type(answer);
    CHECK_ENDING(run.wait(), exit_with(*answer == 'y' ? 0 : 75));
  }
  CHECK(!server.exists(kJobKey));
}

TEST_CASE("without the right to look the remedy is named, and the status is no 'free'") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "poor", "on", ">pw", "~lock:*", "~{lock:*", "+eval", "+get"});
  const std::string url = server.url("poor:pw");
  server.set_px(kJobKey, "somebody", 60'000);
  const Ending status = redlock({"-r", url, "--status", "job"}).run();
  CHECK(status.how != exit_with(0));
  const Ending list = redlock({"-r", url, "--list"}).run();
  CHECK_ENDING(list, exit_with(77));
  CHECK(contains(list.err, "+scan"));
}

TEST_CASE("looks take no COMMAND, one at a time") {
  for (const Words& args :
       {Words{"--status"}, Words{"--status", "job", "true"}, Words{"--status", "--list"},
        Words{"--check", "job"}, Words{"--yes", "--list"}}) {
    CHECK_ENDING(redlock(args).run(), exit_with(64));
  }
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
