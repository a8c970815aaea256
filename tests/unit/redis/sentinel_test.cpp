#include <doctest/doctest.h>

#include <atomic>
#include <string>
#include <vector>

#include "support/drivers/node_driver.h"
#include "support/servers/fake_redis.h"

namespace redlock::redis {
namespace {

using core::Outcome;
using core::ReplyCode;
using test::FakeRedis;
using test::FakeResponse;
using test::NodeDriver;
namespace resp = test::resp;

/// A server that grants every request and reports `role`.
FakeRedis::Script server(const std::string& role) {
  return [role](const FakeRedis::Command& command) {
    if (command[0] == "AUTH") return FakeResponse{resp::ok()};
    if (command[0] == "ROLE") return FakeResponse{resp::array({resp::bulk(role)})};
    const bool renews = command.size() > 1 && command[1].contains("PEXPIRE");
    if (renews) return FakeResponse{resp::array({resp::integer(1), resp::integer(1)})};
    return FakeResponse{resp::array({resp::integer(1), resp::bulk("7"), resp::bulk("")})};
  };
}

FakeRedis::Script replies_with(const std::string& bytes) {
  return [bytes](const FakeRedis::Command&) { return FakeResponse{bytes}; };
}

std::string address_of(const FakeRedis& master) {
  return resp::array({resp::bulk("127.0.0.1"), resp::bulk(std::to_string(master.port()))});
}

std::string url_of(const std::vector<const FakeRedis*>& sentinels) {
  std::string hosts;
  for (const FakeRedis* each : sentinels) {
    hosts += (hosts.empty() ? "" : ",") + ("127.0.0.1:" + std::to_string(each->port()));
  }
  return "redis+sentinel://:pw@" + hosts + "/main";
}

NodeDriver::Options brief() {
  NodeDriver::Options options;
  options.limits = {Duration::milliseconds(1'500), Duration::milliseconds(1'500)};
  return options;
}

TEST_CASE("an unresponsive Sentinel causes no timeout if a majority replies") {
  FakeRedis master(server("master"));
  FakeRedis silent(replies_with(""));
  FakeRedis good(replies_with(address_of(master)));
  FakeRedis second(replies_with(address_of(master)));
  NodeDriver driver(url_of({&silent, &good, &second}));
  const test::Stopwatch watch;
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(watch.elapsed() < test::milliseconds(5'000));
  CHECK(good.commands().back() ==
        std::vector<std::string>{"SENTINEL", "get-master-addr-by-name", "main"});
  CHECK(master.commands()[0] == std::vector<std::string>{"AUTH", "pw"});
}

TEST_CASE("one Sentinel of three is enough to renew, but not to acquire") {
  FakeRedis master(server("master"));
  FakeRedis silent(replies_with(""));
  FakeRedis unconfigured(replies_with(resp::nil()));
  FakeRedis good(replies_with(address_of(master)));
  NodeDriver driver(url_of({&silent, &unconfigured, &good}), brief());
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::unknown);
  CHECK(outcome.reason.contains("majority of the Sentinels"));
  CHECK(master.connections() == 0);
  CHECK(driver.outcome(driver.renew(1, 7)).reply_code == ReplyCode::granted);
}

TEST_CASE("a renewal counts once the Sentinels confirm the master") {
  FakeRedis old(server("master"));
  FakeRedis next(server("master"));
  std::atomic<bool> replaced = false;
  FakeRedis sentinel([&](const FakeRedis::Command&) {
    if (replaced) test::sleep_for(test::milliseconds(100));
    return FakeResponse{address_of(replaced ? next : old)};
  });
  NodeDriver driver(url_of({&sentinel}));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(driver.renew(1, 7)).reply_code == ReplyCode::granted);
  replaced = true;
  CHECK(driver.outcome(driver.renew(1, 7)).reply_code == ReplyCode::unknown);
}

TEST_CASE("the majority determines the master, regardless of the order in the URL") {
  FakeRedis old(server("master"));
  FakeRedis master(server("master"));
  FakeRedis stale(replies_with(address_of(old)));
  FakeRedis second(replies_with(address_of(master)));
  FakeRedis third(replies_with(address_of(master)));
  NodeDriver driver(url_of({&stale, &second, &third}));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(old.connections() == 0);
  CHECK(master.connections() == 1);
}

TEST_CASE("the next renewal leaves a replaced master, even if it still replies") {
  FakeRedis old(server("master"));
  FakeRedis next(server("master"));
  std::atomic<const FakeRedis*> named = &old;
  FakeRedis sentinel(
      [&named](const FakeRedis::Command&) { return FakeResponse{address_of(*named.load())}; });
  NodeDriver driver(url_of({&sentinel}));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  driver.outcome(driver.renew(1, 7));
  CHECK(driver.links == std::vector<bool>{true});
  named = &next;
  // The first renewal may use a Sentinel query from before the change.
  REQUIRE(test::wait_until([&driver, &next] {
    driver.outcome(driver.renew(1, 7));
    return next.connections() == 1;
  }));
  CHECK(driver.links == std::vector<bool>{true, false, true});
}

TEST_CASE("each acquire queries the Sentinels again") {
  FakeRedis old(server("master"));
  FakeRedis next(server("master"));
  std::atomic<const FakeRedis*> named = &old;
  FakeRedis sentinel(
      [&named](const FakeRedis::Command&) { return FakeResponse{address_of(*named.load())}; });
  NodeDriver driver(url_of({&sentinel}));
  CHECK(driver.outcome(driver.acquire(1)).reply_code == ReplyCode::granted);
  const std::size_t previous = old.commands().size();
  named = &next;
  CHECK(driver.outcome(driver.acquire(2)).reply_code == ReplyCode::granted);
  CHECK(old.commands().size() == previous);
  CHECK(next.connections() == 1);
}

TEST_CASE("the master is verified again after a slow connect") {
  FakeRedis old([](const FakeRedis::Command& command) {
    if (command[0] == "ROLE") test::sleep_for(test::milliseconds(600));
    return server("master")(command);
  });
  FakeRedis next(server("master"));
  std::atomic<int> queries = 0;
  FakeRedis sentinel([&](const FakeRedis::Command& command) {
    if (command[1] == "master") return FakeResponse{resp::array({})};
    return FakeResponse{address_of(queries++ == 0 ? old : next)};
  });
  NodeDriver driver(url_of({&sentinel}));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(queries == 2);
  for (const auto& command : old.commands()) CHECK(command[0] != "EVAL");
}

TEST_CASE("a minority of Sentinels that reports another master is ignored") {
  FakeRedis master(server("master"));
  FakeRedis other(server("master"));
  std::atomic<bool> partitioned = false;
  const auto sentinel = [&] {
    return [&](const FakeRedis::Command&) {
      return partitioned.load() ? FakeResponse{""} : FakeResponse{address_of(master)};
    };
  };
  FakeRedis first([&](const FakeRedis::Command&) {
    return FakeResponse{address_of(partitioned.load() ? other : master)};
  });
  FakeRedis second(sentinel());
  FakeRedis third(sentinel());
  NodeDriver driver(url_of({&first, &second, &third}));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  partitioned = true;
  const std::size_t previous = first.connections();
  REQUIRE(test::wait_until([&] {
    driver.outcome(driver.renew(1, 7));
    for (int i = 0; i < 50; ++i) driver.poll_once();
    return first.connections() > previous + 1;
  }));
  CHECK(driver.links == std::vector<bool>{true});
  CHECK(other.connections() == 0);
}

TEST_CASE("while the server is still a replica, an acquire fails and a renewal repeats discovery") {
  FakeRedis replica(server("slave"));
  FakeRedis sentinel(replies_with(address_of(replica)));
  NodeDriver driver(url_of({&sentinel}), brief());
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::failed);
  CHECK(outcome.reason.contains("still a replica"));
  CHECK(outcome.transient);
  CHECK(sentinel.connections() == 1);
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::failed);
  CHECK(sentinel.connections() > 4);
  for (const auto& command : replica.commands()) CHECK(command[0] != "EVAL");
}

TEST_CASE("invalid replies and errors from a Sentinel are classified") {
  struct Row {
    std::string bytes;
    ReplyCode reply_code;
  };
  const std::vector<Row> rows = {
      {resp::nil(), ReplyCode::misconfigured},
      {resp::ok(), ReplyCode::misconfigured},
      {resp::array({}), ReplyCode::misconfigured},
      {resp::array({resp::bulk("h"), resp::bulk("x")}), ReplyCode::misconfigured},
      {resp::array({resp::bulk("127.0.0.1"), resp::bulk("0")}), ReplyCode::misconfigured},
      {resp::error("ERR unknown command 'SENTINEL'"), ReplyCode::misconfigured},
      {resp::error("NOPERM no"), ReplyCode::refused},
      {resp::error("NOAUTH Authentication required."), ReplyCode::refused},
      {resp::error("LOADING"), ReplyCode::unknown},
      {"garbage\r\n", ReplyCode::misconfigured},
  };
  for (const Row& row : rows) {
    CAPTURE(row.bytes);
    FakeRedis sentinel(replies_with(row.bytes));
    NodeDriver driver(url_of({&sentinel}), brief());
    const Outcome outcome = driver.outcome(driver.acquire());
    CHECK(outcome.reply_code == row.reply_code);
    CHECK(outcome.reason.contains("Sentinel 127.0.0.1:"));
    CHECK(!outcome.reason.contains("pw"));
  }
}

TEST_CASE("no lock is acquired on a master whose replica is being promoted") {
  FakeRedis master(server("master"));
  FakeRedis sentinel([&](const FakeRedis::Command& command) {
    if (command[1] != "master") return FakeResponse{address_of(master)};
    return FakeResponse{resp::array({resp::bulk("failover-state"), resp::bulk("wait_promotion")})};
  });
  NodeDriver driver(url_of({&sentinel}));
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::unknown);
  CHECK(outcome.transient);
  CHECK(master.connections() == 0);
}

}  // namespace
}  // namespace redlock::redis
