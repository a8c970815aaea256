// Server identity, minimum uptime and heal requests, against a real redis-server.
#include <doctest/doctest.h>

#include <string>

#include "support/drivers/node_driver.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestKind;

NodeDriver::Options multi_server_options() {
  NodeDriver::Options options;
  options.multiple_servers = true;
  return options;
}

NodeDriver::Options min_uptime_options(Duration min_uptime) {
  NodeDriver::Options options;
  options.min_uptime = min_uptime;
  return options;
}

TEST_CASE("granted and held replies include the server's run_id, which a restart changes") {
  RedisServer one;
  RedisServer two;
  NodeDriver::Options contender = multi_server_options();
  contender.run_id = kOtherRun;
  NodeDriver first(one.url(), multi_server_options());
  NodeDriver second(two.url(), multi_server_options());
  NodeDriver late(one.url(), contender);
  const Outcome granted = first.outcome(first.acquire());
  const Outcome held = late.outcome(late.acquire());
  CHECK(granted.reply_code == ReplyCode::granted);
  CHECK(granted.server_id == one.info("server", "run_id"));
  CHECK(held.reply_code == ReplyCode::held);
  CHECK(held.server_id == granted.server_id);
  CHECK(second.outcome(second.acquire()).server_id == two.info("server", "run_id"));
  one.kill9();
  one.restart();
  NodeDriver again(one.url(), multi_server_options());
  const Outcome after = again.outcome(again.acquire());
  CHECK(!after.server_id.empty());
  CHECK(after.server_id != granted.server_id);
}

TEST_CASE("the server's identity is not queried when there is only one server") {
  RedisServer server;
  server.reset_counters();
  NodeDriver driver(server.url());
  CHECK(driver.outcome(driver.acquire()).server_id.empty());
  CHECK(server.calls("info") == 0);
}

TEST_CASE("a server below the minimum uptime does not grant the lock or write any key") {
  RedisServer server;
  NodeDriver driver(server.url(), min_uptime_options(Duration::seconds(3600)));
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::below_min_uptime);
  CHECK(outcome.reason.contains("--min-uptime"));
  CHECK(server.keys().empty());
}

TEST_CASE("the key of an earlier attempt does not bypass the minimum uptime") {
  RedisServer server;
  NodeDriver before_restart(server.url());
  REQUIRE(before_restart.outcome(before_restart.acquire(1)).reply_code == ReplyCode::granted);
  NodeDriver driver(server.url(), min_uptime_options(Duration::seconds(3600)));
  CHECK(driver.outcome(driver.acquire(1)).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(driver.acquire(2)).reply_code == ReplyCode::below_min_uptime);
  CHECK(!server.exists(NodeDriver::Options().key));
}

TEST_CASE("a server grants the lock once it has certainly reached the minimum uptime") {
  RedisServer server;
  NodeDriver driver(server.url(), min_uptime_options(Duration::milliseconds(1)));
  // Uptime is rounded up to whole seconds, so a value of 1 may mean less than 1 ms.
  Outcome outcome;
  const Stopwatch watch;
  do {
    outcome = driver.outcome(driver.acquire());
  } while (outcome.reply_code == ReplyCode::below_min_uptime && watch.elapsed() < kWaitTimeout);
  CHECK(outcome.reply_code == ReplyCode::granted);
  CHECK(std::stoll(server.info("server", "uptime_in_seconds")) >= 2);
}

TEST_CASE("a server below the minimum uptime accepts a heal and then reports the lock as held") {
  RedisServer server;
  NodeDriver::Options contender = min_uptime_options(Duration::seconds(3600));
  contender.run_id = kOtherRun;
  NodeDriver holder(server.url(), min_uptime_options(Duration::seconds(3600)));
  NodeDriver late(server.url(), contender);
  const Outcome healed = holder.outcome(holder.send(RequestKind::heal, 1, 5'000));
  CHECK(healed.reply_code == ReplyCode::granted);
  CHECK(healed.fence == FencingToken(5'000));
  CHECK(server.get(kJobKey) == token_text(1));
  CHECK(server.get(kJobFence) == "5000");
  CHECK(late.outcome(late.acquire()).reply_code == ReplyCode::held);
}

TEST_CASE("a heal never overwrites another client's key or lowers the fencing counter") {
  RedisServer server;
  server.set_px(kJobKey, "other", 60'000);
  NodeDriver driver(server.url(), multi_server_options());
  const Outcome held = driver.outcome(driver.send(RequestKind::heal, 1, 5'000));
  CHECK(held.reply_code == ReplyCode::held);
  CHECK(held.holder.value.token == "other");
  CHECK(server.get(kJobKey) == "other");
  server.del(kJobKey);
  server.set(kJobFence, "7000");
  CHECK(driver.outcome(driver.send(RequestKind::heal, 1, 5'000)).fence == FencingToken(7'001));
}

TEST_CASE("a server that denies INFO grants the lock, and its uptime is reported as unknown") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "app", "on", ">pw", "~lock:*", "~{lock:*", "+eval", "+get",
                  "+set", "+pttl", "+pexpire", "+del", "+role"});
  NodeDriver driver(server.url("app:pw"), min_uptime_options(Duration::seconds(3600)));
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::granted);
  CHECK(outcome.server_id.empty());
  CHECK(outcome.diagnostics.uptime_hidden);
}

TEST_CASE("every request kind reports NOAUTH if the server requires a password") {
  RedisServer::Options options;
  options.password = "secret";
  RedisServer server(options);
  for (const RequestKind kind :
       {RequestKind::acquire, RequestKind::heal, RequestKind::renew, RequestKind::release}) {
    NodeDriver driver(server.url(), multi_server_options());
    const Outcome outcome = driver.outcome(driver.send(kind));
    CHECK(outcome.reply_code == ReplyCode::refused);
    CHECK(outcome.reason.starts_with("NOAUTH"));
  }
}

}  // namespace
}  // namespace redlock::test
