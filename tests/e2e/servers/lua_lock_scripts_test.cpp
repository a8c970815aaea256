// Node against a real redis-server: the lock scripts, and server pauses, restarts and disconnects.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/drivers/node_driver.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestId;

NodeDriver::Options other_run() {
  NodeDriver::Options options;
  options.run_id = kOtherRun;
  return options;
}

// --- lock scripts --------------------------------------------------------------------------------

TEST_CASE("acquire sets the key, renew extends it and release deletes it") {
  RedisServer server;
  NodeDriver driver(server.url());
  const Outcome acquired = driver.outcome(driver.acquire());
  CHECK(acquired.reply_code == ReplyCode::granted);
  CHECK(acquired.fence == FencingToken(1'000));  // the driver's fake wall clock
  CHECK(server.get(kJobKey) == token_text(1));
  CHECK(server.pttl(kJobKey) > 29'000);
  CHECK(server.pttl(kJobKey) <= 30'000);
  CHECK(server.get(kJobFence) == "1000");
  CHECK(server.pttl(kJobFence) == -1);

  server.command({"PEXPIRE", kJobKey, "5000"});
  const Outcome renewed = driver.outcome(driver.renew(1, 1'000));
  CHECK(renewed.reply_code == ReplyCode::granted);
  CHECK(renewed.raised);
  CHECK(server.pttl(kJobKey) > 29'000);

  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::granted);
  CHECK(only_records_left(server));
  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::gone);
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::gone);
  CHECK(only_records_left(server));
}

TEST_CASE("a late release of a failed attempt preserves the history entry of a later attempt") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire(1));
  driver.outcome(driver.acquire(2));
  driver.outcome(driver.release(1));
  const std::string history = *server.get(kJobHistory);
  CHECK(contains(history, ".2 "));
  CHECK(contains(history, " - running "));
  driver.outcome(driver.release(2));
  CHECK(!contains(*server.get(kJobHistory), "running"));
}

TEST_CASE("the fencing counter grows with each acquisition and never falls below the floor") {
  RedisServer server;
  NodeDriver driver(server.url());
  for (const std::uint64_t expected : {1'000U, 1'001U, 1'002U}) {
    CHECK(driver.outcome(driver.acquire()).fence == FencingToken(expected));
    driver.outcome(driver.release());
  }
  NodeDriver::Options later = other_run();
  later.wall_ms = 1'700'000'000'123;
  NodeDriver other(server.url(), later);
  CHECK(other.outcome(other.acquire()).fence == FencingToken(1'700'000'000'123));
  CHECK(server.get(kJobFence) == "1700000000123");
  // A failed acquisition does not change the counter.
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::held);
  CHECK(server.get(kJobFence) == "1700000000123");
}

TEST_CASE("a renewal can raise the fencing counter but never lowers it") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  CHECK(driver.outcome(driver.renew(1, 5'000)).raised);
  CHECK(server.get(kJobFence) == "5000");
  CHECK(driver.outcome(driver.renew(1, 4'000)).raised);
  CHECK(server.get(kJobFence) == "5000");
  server.del(kJobFence);
  CHECK(driver.outcome(driver.renew(1, 5'000)).raised);
  CHECK(server.get(kJobFence) == "5000");
  CHECK(server.pttl(kJobFence) == -1);
}

TEST_CASE("an invalid fencing counter prevents acquisition but not renewal") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  std::vector<std::string> corrupt;
  bool can_raise = false;
  SUBCASE("a list") {
    corrupt = {"RPUSH", kJobFence, "x"};
  }
  SUBCASE("not a number") {
    corrupt = {"SET", kJobFence, "word"};
  }
  SUBCASE("too large for exact arithmetic") {
    corrupt = {"SET", kJobFence, "9007199254740992"};
    can_raise = true;
  }
  SUBCASE("negative") {
    corrupt = {"SET", kJobFence, "-1"};
    can_raise = true;
  }
  server.del(kJobFence);
  server.command(corrupt);
  const Outcome renewed = driver.outcome(driver.renew(1, 1'000));
  CHECK(renewed.reply_code == ReplyCode::granted);
  CHECK(renewed.raised == can_raise);
  server.del(kJobKey);
  server.del(kJobFence);
  server.command(corrupt);
  const Outcome acquired = driver.outcome(driver.acquire());
  CHECK(acquired.reply_code == ReplyCode::misconfigured);
  CHECK(contains(acquired.reason, ":fence"));
  CHECK(!server.exists(kJobKey));
}

TEST_CASE("a lock held by another run is reported with its holder and remaining TTL") {
  RedisServer server;
  NodeDriver holder(server.url(), other_run());
  NodeDriver driver(server.url());
  holder.outcome(holder.acquire());
  const Outcome held = driver.outcome(driver.acquire());
  CHECK(held.reply_code == ReplyCode::held);
  CHECK(held.holder.value.token == token_text(1, kOtherRun));
  CHECK(held.holder.remaining > Duration::seconds(29));
  CHECK(held.holder.remaining <= Duration::seconds(30));
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::foreign);
  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::foreign);
  CHECK(server.get(kJobKey) == token_text(1, kOtherRun));
}

TEST_CASE("a foreign key of any type, size or TTL counts as held and is not modified") {
  RedisServer server;
  NodeDriver driver(server.url());
  std::string holder;
  bool has_ttl = false;
  SUBCASE("no ttl") {
    server.set(kJobKey, "their token");
    holder = "their token";
  }
  SUBCASE("another type") {
    server.command({"HSET", kJobKey, "field", "1"});
  }
  SUBCASE("another type with ttl") {
    server.command({"HSET", kJobKey, "field", "1"});
    server.command({"PEXPIRE", kJobKey, "60000"});
    has_ttl = true;
  }
  SUBCASE("empty") {
    server.set(kJobKey, "");
  }
  SUBCASE("huge") {
    server.set_px(kJobKey, std::string(100'000, 'x'), 60'000);
    holder = std::string(512, 'x');
    has_ttl = true;
  }
  const std::string before = server.command({"DUMP", kJobKey}).text;
  const Outcome held = driver.outcome(driver.acquire());
  CHECK(held.reply_code == ReplyCode::held);
  CHECK(held.holder.value.token == holder);
  CHECK(held.holder.remaining.is_infinite() == !has_ttl);
  if (has_ttl) CHECK(held.holder.remaining > Duration::seconds(50));
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::foreign);
  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::foreign);
  CHECK(server.command({"DUMP", kJobKey}).text == before);
  CHECK(server.keys() == std::vector<std::string>{kJobKey});
}

TEST_CASE("within a run, a newer attempt replaces the key and an older one has no effect") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire(9));
  CHECK(driver.outcome(driver.acquire(9)).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(driver.acquire(10)).reply_code == ReplyCode::granted);
  CHECK(server.get(kJobKey) == token_text(10));
  server.command({"PEXPIRE", kJobKey, "5000"});
  CHECK(driver.outcome(driver.acquire(9)).reply_code == ReplyCode::failed);
  CHECK(driver.outcome(driver.release(9)).reply_code == ReplyCode::foreign);
  CHECK(driver.outcome(driver.renew(9)).reply_code == ReplyCode::foreign);
  CHECK(server.get(kJobKey) == token_text(10));
  CHECK(server.pttl(kJobKey) <= 5'000);
}

TEST_CASE("a delayed request does not reacquire a lock that is kept after the run") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire(3));
  server.set_px(kJobKey, token_text(3) + "+", 60'000);
  for (const std::uint32_t attempt : {2U, 3U, 4U}) {
    CHECK(driver.outcome(driver.acquire(attempt)).reply_code == ReplyCode::failed);
  }
  CHECK(server.get(kJobKey) == token_text(3) + "+");
  CHECK(server.pttl(kJobKey) > 30'000);
}

TEST_CASE("lock keys are binary-safe") {
  using namespace std::string_literals;
  for (const std::string& key : {" "s, "a b%{}*?[0-9]\\"s, "a\0b\r\n"s, "\xff\xfe"s, "{"s, "}"s,
                                 "{}a"s, "a{b"s, "lock:{tag}x"s, std::string(1'024, 'n')}) {
    CAPTURE(key);
    RedisServer server;
    NodeDriver::Options options;
    options.key = key;
    NodeDriver driver(server.url(), options);
    CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
    CHECK(server.get(key) == token_text(1));
    CHECK(server.keys().size() == 3);
    CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::granted);
    CHECK(only_records_left(server));
  }
}

// --- server pauses, restarts and disconnects -----------------------------------------------------

TEST_CASE("a release pipelined after a delayed acquire deletes the key, even if not awaited") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  driver.outcome(driver.release());
  server.pause();
  const RequestId late = driver.acquire(2);
  const RequestId release = driver.release(2);
  driver.poll_once();
  SUBCASE("awaited") {
    server.resume();
    CHECK(driver.outcome(late).reply_code == ReplyCode::granted);
    CHECK(driver.outcome(release).reply_code == ReplyCode::granted);
  }
  SUBCASE("not awaited") {
    driver.destroy_node();
    server.resume();
    // The counter shows that the delayed acquire was executed.
    REQUIRE(wait_until([&server] { return server.get(kJobFence) == "1001"; }));
  }
  CHECK(wait_until([&server] { return !server.exists(kJobKey); }));
}

TEST_CASE("a delayed acquire of an old attempt does not overwrite a newer attempt") {
  RedisServer server;
  NodeDriver old_connection(server.url());
  NodeDriver new_connection(server.url());
  for (NodeDriver* driver : {&old_connection, &new_connection}) {
    driver->outcome(driver->acquire());
    driver->outcome(driver->release());
  }
  CHECK(new_connection.outcome(new_connection.acquire(3)).reply_code == ReplyCode::granted);
  const RequestId late = old_connection.acquire(2);
  CHECK(old_connection.outcome(late).reply_code == ReplyCode::failed);
  CHECK(server.get(kJobKey) == token_text(3));
}

TEST_CASE("a request to a paused server times out, and requests succeed after it resumes") {
  RedisServer server;
  NodeDriver::Options options;
  options.limits = {Duration::seconds(20), Duration::milliseconds(300)};
  NodeDriver driver(server.url(), options);
  driver.outcome(driver.acquire());
  server.pause();
  const RequestId renew = driver.renew();
  CHECK(driver.outcome(renew).reply_code == ReplyCode::unknown);
  CHECK(driver.outcome(renew).reason == "no reply for 300ms");
  server.resume();
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::granted);
}

TEST_CASE("requests to a killed server complete as unknown, and succeed after a restart") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  server.pause();
  const RequestId renew = driver.renew();
  driver.poll_once();
  server.kill9();
  CHECK(driver.outcome(renew).reply_code == ReplyCode::unknown);
  CHECK(!driver.outcome(renew).reason.empty());
  CHECK(driver.outcome(driver.renew()).reason == "connection refused");
  server.restart();
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::gone);
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
}

TEST_CASE("an idle connection closed by the server is reopened transparently") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  server.command({"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"});
  for (int i = 0; i < 5; ++i) driver.poll_once();
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::granted);
}

TEST_CASE("a node connects to a server that starts after the first attempt") {
  const ReservedPort port;
  NodeDriver driver("redis://127.0.0.1:" + std::to_string(port.number()));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::unknown);
  RedisServer::Options options;
  options.port = port.number();
  const RedisServer server(options);
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
}

}  // namespace
}  // namespace redlock::test
