// The wait queue on a real redis-server: ordering, notifications, dead waiters, ACL and OOM errors.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/lock_run.h"
#include "support/node_driver.h"

TEST_SUITE_BEGIN("redis.queue");

namespace redlock::test {
namespace {

using core::Answer;
using core::Outcome;

const std::string kJobWaitQueueKey = "{lock:job}:waiters";
using QueueNotifications = std::vector<std::string>;

/// A client with a distinct run ID derived from `i`.
struct QueueClient : NodeDriver {
  explicit QueueClient(const std::string& url, int i) : NodeDriver(url, options_of(i)) {}

  static std::string run_id(int i) { return std::string(31, 'a') + std::to_string(i); }
  static Options options_of(int i) {
    Options options;
    options.run_id = run_id(i);
    return options;
  }
};

std::vector<std::string> queued_run_ids(RedisServer& server) {
  std::vector<std::string> run_ids;
  for (const Reply& run : server.command({"ZRANGE", kJobWaitQueueKey, "0", "-1"}).elements) {
    run_ids.push_back(run.text);
  }
  return run_ids;
}

TEST_CASE("waiters are queued in arrival order and keep their position when they rejoin") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient first(server.url(), 1);
  QueueClient second(server.url(), 2);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  const Outcome one = first.outcome(first.queue());
  const Outcome two = second.outcome(second.queue());
  CHECK(one.answer == Answer::held);
  CHECK(one.holder == token_text(1, QueueClient::run_id(0)));
  CHECK(one.calls_next);
  CHECK(one.remaining > Duration::seconds(29));
  CHECK(one.standing.listening);
  CHECK(one.standing.place >= 1'000);  // the fencing counter
  CHECK(one.standing.ahead == 0);
  CHECK(two.standing.place == one.standing.place + 1);
  CHECK(two.standing.ahead == 1);
  CHECK(queued_run_ids(server) == std::vector{QueueClient::run_id(1), QueueClient::run_id(2)});
  server.command({"ZREM", kJobWaitQueueKey, QueueClient::run_id(1)});
  CHECK(first.outcome(first.queue(one.standing.place)).standing.ahead == 0);
  CHECK(server.pttl(kJobWaitQueueKey) > 60'000);
}

TEST_CASE("a handoff notifies the first waiter and puts the second on standby") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient first(server.url(), 1);
  QueueClient second(server.url(), 2);
  QueueClient third(server.url(), 3);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  for (QueueClient* client : {&first, &second, &third}) {
    REQUIRE(client->outcome(client->queue()).standing.listening);
  }
  CHECK(holder.outcome(holder.hand_over()).answer == Answer::granted);
  CHECK(first.turn_until([&first] { return first.calls == QueueNotifications{"go"}; }));
  CHECK(second.turn_until([&second] { return second.calls == QueueNotifications{"stand by 1"}; }));
  CHECK(queued_run_ids(server) == std::vector{QueueClient::run_id(2), QueueClient::run_id(3)});
  // A subscribed client can send any other request immediately, which unsubscribes it.
  CHECK(first.outcome(first.acquire()).answer == Answer::granted);
  CHECK(first.outcome(first.renew()).answer == Answer::granted);
  CHECK(first.outcome(first.hand_over()).answer == Answer::granted);
  CHECK(second.turn_until([&second] { return second.calls.size() == 2; }));
  CHECK(second.calls.back() == "go");
  CHECK(third.turn_until(
      [&third] { return third.calls == QueueNotifications{"stand by 2", "stand by 1"}; }));
}

TEST_CASE("a live waiter is notified even if thousands of dead waiters precede it") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient live(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  REQUIRE(live.outcome(live.queue()).standing.listening);
  server.command({"EVAL", "for i = 1, 3000 do redis.call('ZADD', KEYS[1], 0, 'dead' .. i) end", "1",
                  kJobWaitQueueKey});
  CHECK(holder.outcome(holder.hand_over()).answer == Answer::granted);
  CHECK(live.turn_until([&live] { return live.calls == QueueNotifications{"go"}; }));
}

/// The lock value that reserves the lock for client `i`.
std::string reservation_for(int i) {
  return QueueClient::run_id(i) + ".0";
}

TEST_CASE("the lock is briefly reserved for the notified waiter") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient notified(server.url(), 1);
  QueueClient newcomer(server.url(), 2);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  REQUIRE(notified.outcome(notified.queue()).standing.listening);
  // Retry if the machine stalled, because the reservation may then have expired.
  Outcome refused;
  do {
    holder.outcome(holder.acquire());
    notified.outcome(notified.queue());
    const Stopwatch watch;
    CHECK(holder.outcome(holder.hand_over()).answer == Answer::granted);
    refused = newcomer.outcome(newcomer.acquire());
    if (watch.elapsed() < milliseconds(150)) break;
    newcomer.outcome(newcomer.release());
  } while (true);
  CHECK(refused.answer == Answer::held);
  CHECK(refused.holder == reservation_for(1));
  CHECK(refused.calls_next);
  CHECK(refused.remaining <= Duration::milliseconds(200));
  SUBCASE("the waiter acquires the lock") {
    CHECK(notified.outcome(notified.queue()).answer == Answer::gone);
    CHECK(notified.outcome(notified.acquire()).answer == Answer::granted);
    CHECK(server.get("lock:job") == token_text(1, QueueClient::run_id(1)));
  }
  SUBCASE("an unused reservation expires") {
    CHECK(wait_until([&server] { return !server.exists("lock:job"); }));
  }
}

TEST_CASE("a notified waiter that leaves passes its reservation to the next waiter") {
  RedisServer server;
  QueueClient notified(server.url(), 1);
  QueueClient next(server.url(), 2);
  REQUIRE(notified.outcome(notified.queue()).standing.listening);
  REQUIRE(next.outcome(next.queue()).standing.listening);
  server.set_px("lock:job", reservation_for(1), 60'000);
  CHECK(notified.outcome(notified.hand_over()).answer == Answer::gone);
  CHECK(next.turn_until([&next] { return next.calls == QueueNotifications{"go"}; }));
}

TEST_CASE("a server below the minimum uptime does not grant a reserved lock") {
  RedisServer server;
  NodeDriver::Options options = QueueClient::options_of(1);
  options.min_uptime = Duration::seconds(3'000);
  NodeDriver notified(server.url(), options);
  server.set_px("lock:job", reservation_for(1), 60'000);
  CHECK(notified.outcome(notified.acquire()).answer == Answer::young);
}

TEST_CASE("the reply to leaving the queue identifies the holder") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient leaving(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  REQUIRE(leaving.outcome(leaving.queue()).standing.listening);
  const Outcome left = leaving.outcome(leaving.hand_over());
  CHECK(left.answer == Answer::foreign);
  CHECK(left.holder == token_text(1, QueueClient::run_id(0)));
  CHECK(left.remaining > Duration::seconds(20));
}

TEST_CASE("disconnected waiters are skipped; leaving while the lock is held notifies no waiter") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient leaving(server.url(), 3);
  QueueClient last(server.url(), 4);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  for (const int i : {1, 2}) {
    QueueClient gone(server.url(), i);
    REQUIRE(gone.outcome(gone.queue()).standing.listening);
  }
  REQUIRE(leaving.outcome(leaving.queue()).standing.ahead == 2);
  REQUIRE(last.outcome(last.queue()).standing.ahead == 3);
  REQUIRE(wait_until([&server] { return server.other_clients() == 3; }));
  CHECK(leaving.outcome(leaving.hand_over()).answer == Answer::foreign);
  CHECK(queued_run_ids(server).size() == 3);
  CHECK(last.calls.empty());
  CHECK(holder.outcome(holder.hand_over()).answer == Answer::granted);
  CHECK(last.turn_until([&last] { return !last.calls.empty() && last.calls.back() == "go"; }));
  CHECK(leaving.calls.empty());
  CHECK(!server.exists(kJobWaitQueueKey));
}

TEST_CASE("a waiter that leaves while the lock is free notifies the next waiter") {
  RedisServer server;
  QueueClient notified(server.url(), 1);
  QueueClient next(server.url(), 2);
  CHECK(notified.outcome(notified.queue()).answer == Answer::gone);
  REQUIRE(next.outcome(next.queue()).standing.ahead == 1);
  CHECK(notified.outcome(notified.hand_over()).answer == Answer::gone);
  CHECK(next.turn_until([&next] { return next.calls == QueueNotifications{"go"}; }));
}

TEST_CASE("a release without handoff does not modify the wait queue") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient waiter(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  REQUIRE(waiter.outcome(waiter.queue()).standing.listening);
  CHECK(holder.outcome(holder.release()).answer == Answer::granted);
  CHECK(queued_run_ids(server).size() == 1);
}

TEST_CASE("a waiter without queue or Pub/Sub permissions is not subscribed and reports why") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  const auto queue_with = [&server](const std::vector<std::string>& rules) {
    std::vector<std::string> command = {"ACL", "SETUSER", "ann", "reset", "on", ">pw"};
    command.insert(command.end(), rules.begin(), rules.end());
    REQUIRE(server.command(command).text == "OK");
    QueueClient client(server.url("ann:pw"), 1);
    Outcome outcome = client.outcome(client.queue());
    // The denied command does not affect later requests.
    CHECK(client.outcome(client.acquire()).answer == Answer::held);
    CHECK(client.outcome(client.hand_over()).answer == Answer::foreign);
    return outcome;
  };
  const Outcome all = queue_with({"~lock:*", "~{lock:*", "&{lock:*", "+eval", "+get", "+set",
                                  "+pttl", "+pexpire", "+del", "+zadd", "+zrange", "+zrank",
                                  "+zrem", "+publish", "+subscribe", "+unsubscribe"});
  CHECK(all.standing.listening);
  CHECK(all.reason == "");
  for (const std::vector<std::string>& rules :
       {std::vector<std::string>{"~*", "&*", "+@all", "-zadd"},
        {"~*", "&*", "+@all", "-publish"},
        {"~*", "&*", "+@all", "-subscribe"},
        {"~*", "resetchannels", "+@all"}}) {
    const Outcome outcome = queue_with(rules);
    CHECK(outcome.answer == Answer::held);
    CHECK_FALSE(outcome.standing.listening);
    CHECK_FALSE(outcome.reason.empty());
  }
}

TEST_CASE("an out-of-memory server rejects new waiters but still notifies queued ones") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient waiter(server.url(), 1);
  QueueClient late(server.url(), 2);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  REQUIRE(waiter.outcome(waiter.queue()).standing.listening);
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  const Outcome refused = late.outcome(late.queue());
  CHECK(refused.answer == Answer::held);
  CHECK_FALSE(refused.standing.listening);
  CHECK(refused.reason.find("OOM") != std::string::npos);
  CHECK(holder.outcome(holder.hand_over()).answer == Answer::granted);
  CHECK(waiter.turn_until([&waiter] { return waiter.calls == QueueNotifications{"go"}; }));
}

TEST_CASE("a queue key of the wrong type is not modified, and acquire and release still work") {
  RedisServer server;
  server.set(kJobWaitQueueKey, "something else");
  QueueClient holder(server.url(), 0);
  QueueClient waiter(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).answer == Answer::granted);
  const Outcome outcome = waiter.outcome(waiter.queue());
  CHECK(outcome.answer == Answer::held);
  CHECK_FALSE(outcome.standing.listening);
  CHECK(holder.outcome(holder.hand_over()).answer == Answer::granted);
  CHECK(server.get(kJobWaitQueueKey) == "something else");
}

TEST_CASE("a connection error completes an in-flight queue request once, as unknown") {
  RedisServer server;
  QueueClient waiter(server.url(), 1);
  REQUIRE(waiter.outcome(waiter.acquire()).answer == Answer::granted);
  server.pause();
  const core::RequestId queue = waiter.queue();
  server.kill9();
  CHECK(waiter.outcome(queue).answer == Answer::unknown);
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
