#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "redis/cluster_routing.h"
#include "support/drivers/node_driver.h"
#include "support/servers/fake_redis.h"

namespace redlock::redis {
namespace {

using core::ReplyCode;
using test::FakeRedis;
using test::FakeResponse;
using test::NodeDriver;

const Endpoint kFrom{.host = "seed.example", .port = 7000};

std::string target(const std::string& error) {
  const auto redirect = parse_redirect({.kind = Reply::Kind::error, .text = error}, kFrom);
  return redirect ? redirect->to.display() + (redirect->is_ask ? " once" : "") : "none";
}

TEST_CASE("all address forms of MOVED and ASK are parsed") {
  CHECK(target("MOVED 3999 10.0.0.1:6381") == "10.0.0.1:6381");
  CHECK(target("ASK 3999 10.0.0.1:6381") == "10.0.0.1:6381 once");
  CHECK(target("MOVED 1 ::1:6381") == "[::1]:6381");
  CHECK(target("MOVED 1 2001:db8::7:6381") == "[2001:db8::7]:6381");
  CHECK(target("MOVED 1 [::1]:6381") == "[::1]:6381");
  CHECK(target("MOVED 1 node-2.example:6381") == "node-2.example:6381");
  CHECK(target("MOVED 1 :6381") == "seed.example:6381");
  CHECK(target("MOVED 1 ?:6381") == "seed.example:6381");
  for (const char* other :
       {"MOVED", "MOVED 1", "MOVED 1 h", "MOVED 1 h:", "MOVED 1 h:0", "ASK 1 h:x",
        "MOVED 1 h:99999", "MOVEDX 1 h:1", "ERR MOVED 1 h:1", ""}) {
    CAPTURE(std::string(other));
    CHECK(target(other) == "none");
  }
  CHECK(!parse_redirect({.kind = Reply::Kind::text, .text = "MOVED 1 h:1"}, kFrom));
}

Reply text(const std::string& value) {
  return {.kind = Reply::Kind::text, .text = value};
}
Reply number(std::int64_t value) {
  return {.kind = Reply::Kind::integer, .integer = value};
}
Reply list(std::vector<Reply> elements) {
  return {.kind = Reply::Kind::array, .elements = std::move(elements)};
}

std::string listed(const std::vector<Endpoint>& nodes) {
  std::string all;
  for (const Endpoint& node : nodes) all += node.display() + " ";
  return all;
}

TEST_CASE("an unresolvable redirect target is reported instead of a redirect loop") {
  FakeRedis seed([](const FakeRedis::Command& command) {
    if (command[0] == "EVAL") return FakeResponse{test::resp::error("MOVED 1 node-2.example:6379")};
    return FakeResponse{test::resp::ok()};
  });
  NodeDriver driver("redis+cluster://127.0.0.1:" + std::to_string(seed.port()));
  driver.lookups.results.emplace("node-2.example", Error{"no such host"});
  const core::Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::unknown);
  CHECK(outcome.reason == "node-2.example:6379: no such host");
}

TEST_CASE("CLUSTER SLOTS yields each node once, and other replies yield none") {
  const Reply a = list({text("10.0.0.1"), number(1), text("id")});
  const Reply b = list({text(""), number(2), text("id"), list({})});
  const Reply slots =
      list({list({number(0), number(99), a, b}), list({number(100), number(200), b, a})});
  CHECK(listed(parse_hash_slots(slots, kFrom)) == "10.0.0.1:1 seed.example:2 ");
  CHECK(parse_hash_slots({.kind = Reply::Kind::error, .text = "NOPERM"}, kFrom).empty());
  CHECK(
      parse_hash_slots(list({number(1), text("x"), list({number(1), number(2), text("x")})}), kFrom)
          .empty());
}

TEST_CASE("the owner is tried first, then the nodes of the URL, then others, each once") {
  const Endpoint one{.host = "one", .port = 1};
  const Endpoint two{.host = "two", .port = 2};
  const Endpoint three{.host = "three", .port = 3};
  Router nodes({.kind = Url::Kind::cluster, .endpoints = {one, two}});
  int redirects = 0;
  const auto order = [&nodes] {
    const auto all = nodes.in_order();
    return listed({all.begin(), all.end()});
  };
  CHECK(order() == "one:1 two:2 ");
  nodes.follow({.to = two}, redirects);
  nodes.set_nodes({three, one});
  CHECK(order() == "two:2 one:1 three:3 ");
}

std::string cluster_url(const FakeRedis& server) {
  return "redis+cluster://127.0.0.1:" + std::to_string(server.port());
}

/// Replies OK to every command except EVAL.
FakeRedis::Script node(const FakeRedis::Script& script) {
  return [script](const FakeRedis::Command& command) {
    return command[0] == "EVAL" ? script(command) : FakeResponse{test::resp::ok()};
  };
}

FakeRedis::Script grants() {
  return node([](const FakeRedis::Command&) {
    return FakeResponse{
        test::resp::array({test::resp::integer(1), test::resp::bulk("7"), test::resp::bulk("")})};
  });
}

TEST_CASE("a redirect loop fails after a bounded number of redirects") {
  std::string ports[2];
  const auto sends_to = [&ports](int other) {
    return node([&ports, other](const FakeRedis::Command&) {
      return FakeResponse{test::resp::error("MOVED 1 127.0.0.1:" + ports[other])};
    });
  };
  FakeRedis first(sends_to(1));
  FakeRedis second(sends_to(0));
  ports[0] = std::to_string(first.port());
  ports[1] = std::to_string(second.port());
  NodeDriver driver(cluster_url(first));
  const core::RequestId acquire = driver.acquire();
  const core::RequestId release = driver.release();
  CHECK(driver.outcome(acquire).reply_code == ReplyCode::failed);
  CHECK(driver.outcome(release).reply_code == ReplyCode::failed);
  CHECK(first.connections() + second.connections() <= 7);
}

TEST_CASE("a redirect without a host is resolved with CLUSTER SLOTS") {
  const Reply named =
      list({text("?"), number(1), text("id"), list({text("ip"), text("10.0.0.9")})});
  CHECK(listed(parse_hash_slots(list({list({number(0), number(99), named})}), kFrom)) ==
        "10.0.0.9:1 ");
  FakeRedis owner(grants());
  using namespace test::resp;
  FakeRedis other([&owner](const FakeRedis::Command& command) {
    if (command[0] == "EVAL") return FakeResponse{error("MOVED 866 ?:1")};
    if (command[0] != "CLUSTER") return FakeResponse{ok()};
    const std::string ticket = array(
        {bulk("?"), integer(owner.port()), bulk("id"), array({bulk("ip"), bulk("127.0.0.1")})});
    return FakeResponse{array({array({integer(0), integer(16383), ticket})})};
  });
  NodeDriver driver(cluster_url(other));
  const core::Outcome outcome = driver.outcome(driver.acquire());
  CHECK_MESSAGE(outcome.reply_code == ReplyCode::granted, outcome.reason);
}

TEST_CASE("a user who has lost access to the history can release during a slot migration") {
  FakeRedis owner(node([](const FakeRedis::Command& command) {
    using namespace test::resp;
    if (command.size() == 10 && command[5].contains("fence")) {
      return FakeResponse{array({integer(1), bulk("7"), bulk("")})};
    }
    if (command[4].contains("history")) {
      return FakeResponse{error("NOPERM No permissions to access a key")};
    }
    if (command[2] == "3") return FakeResponse{error("TRYAGAIN Multiple keys request")};
    return FakeResponse{array({integer(1)})};
  }));
  NodeDriver driver(cluster_url(owner));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(driver.hand_over()).reply_code == ReplyCode::granted);
}

TEST_CASE("requests behind a redirected request follow it in order") {
  std::string port;
  FakeRedis owner(node([](const FakeRedis::Command& command) {
    if (command[2] != "4") return FakeResponse{test::resp::array({test::resp::integer(1)})};
    return FakeResponse{
        test::resp::array({test::resp::integer(1), test::resp::bulk("7"), test::resp::bulk("")})};
  }));
  port = std::to_string(owner.port());
  FakeRedis other(node([&port](const FakeRedis::Command&) {
    return FakeResponse{test::resp::error("MOVED 1 :" + port)};  // the same host
  }));
  NodeDriver driver(cluster_url(other));
  const core::RequestId acquire = driver.acquire();
  const core::RequestId release = driver.release();
  CHECK(driver.outcome(acquire).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(release).reply_code == ReplyCode::granted);
  REQUIRE(owner.commands().size() == 4);
  CHECK(owner.commands()[0][0] == "ASKING");
  CHECK(owner.commands()[1][0] == "READWRITE");
  CHECK(owner.commands()[2][2] == "4");  // acquire has four keys
  CHECK(owner.commands()[3][2] == "2");
  // Later requests go directly to the owner.
  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::granted);
  CHECK(other.commands().size() == 4);
}

std::string cluster_url(const FakeRedis& first, const FakeRedis& second) {
  return cluster_url(first) + ",127.0.0.1:" + std::to_string(second.port());
}

TEST_CASE("the next node is tried if one is unresponsive, partitioned or denies access") {
  const std::vector<FakeRedis::Script> failing = {
      [](const FakeRedis::Command&) { return FakeResponse{""}; },
      node([](const FakeRedis::Command&) {
        return FakeResponse{test::resp::error("CLUSTERDOWN The cluster is down")};
      }),
      node([](const FakeRedis::Command&) {
        return FakeResponse{
            test::resp::error("ERR Script attempted to execute a write command while the cluster "
                              "is down and readonly")};
      }),
      [](const FakeRedis::Command&) { return FakeResponse{test::resp::error("NOAUTH no")}; },
      [](const FakeRedis::Command&) { return FakeResponse{"", true}; },
  };
  for (const FakeRedis::Script& script : failing) {
    FakeRedis first(script);
    FakeRedis second(grants());
    NodeDriver::Options options;
    options.limits = {Duration::milliseconds(2'000), Duration::milliseconds(2'000)};
    NodeDriver driver(cluster_url(first, second), options);
    CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  }
}

TEST_CASE("CLUSTERDOWN is reported if all nodes return it") {
  const auto down = node([](const FakeRedis::Command&) {
    return FakeResponse{test::resp::error("CLUSTERDOWN The cluster is down")};
  });
  FakeRedis first(down);
  FakeRedis second(down);
  NodeDriver driver(cluster_url(first, second));
  const core::Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::failed);
  CHECK(outcome.reason.starts_with("CLUSTERDOWN"));
}

TEST_CASE("a server without cluster mode is rejected, because two of them could grant one lock") {
  FakeRedis single([](const FakeRedis::Command&) {
    return FakeResponse{test::resp::error("ERR This instance has cluster support disabled")};
  });
  NodeDriver driver(cluster_url(single));
  const core::Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::misconfigured);
  CHECK(outcome.reason.contains("use redis://"));
}

}  // namespace
}  // namespace redlock::redis
