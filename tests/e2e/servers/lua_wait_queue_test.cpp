// The wait queue on a real redis-server: ordering, notifications, dead waiters, ACL and OOM errors.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/drivers/node_driver.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

using core::Outcome;
using core::ReplyCode;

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
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  const Outcome one = first.outcome(first.queue());
  const Outcome two = second.outcome(second.queue());
  CHECK(one.reply_code == ReplyCode::held);
  CHECK(one.holder.value.token == token_text(1, QueueClient::run_id(0)));
  CHECK(one.holder.notifies_next);
  CHECK(one.holder.remaining > Duration::seconds(29));
  CHECK(one.queue_entry.subscribed);
  CHECK(one.queue_entry.ticket >= 1'000);  // the fencing counter
  CHECK(one.queue_entry.ahead == 0);
  CHECK(two.queue_entry.ticket == one.queue_entry.ticket + 1);
  CHECK(two.queue_entry.ahead == 1);
  CHECK(queued_run_ids(server) == std::vector{QueueClient::run_id(1), QueueClient::run_id(2)});
  server.command({"ZREM", kJobWaitQueueKey, QueueClient::run_id(1)});
  CHECK(first.outcome(first.queue(one.queue_entry.ticket)).queue_entry.ahead == 0);
  CHECK(server.pttl(kJobWaitQueueKey) > 60'000);
}

TEST_CASE("a handoff notifies the first waiter and puts the second on standby") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient first(server.url(), 1);
  QueueClient second(server.url(), 2);
  QueueClient third(server.url(), 3);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  for (QueueClient* client : {&first, &second, &third}) {
    REQUIRE(client->outcome(client->queue()).queue_entry.subscribed);
  }
  CHECK(holder.outcome(holder.hand_over()).reply_code == ReplyCode::granted);
  CHECK(first.poll_until([&first] { return first.calls == QueueNotifications{"go"}; }));
  CHECK(second.poll_until([&second] { return second.calls == QueueNotifications{"stand by 1"}; }));
  CHECK(queued_run_ids(server) == std::vector{QueueClient::run_id(2), QueueClient::run_id(3)});
  // A subscribed client can send any other request immediately, which unsubscribes it.
  CHECK(first.outcome(first.acquire()).reply_code == ReplyCode::granted);
  CHECK(first.outcome(first.renew()).reply_code == ReplyCode::granted);
  CHECK(first.outcome(first.hand_over()).reply_code == ReplyCode::granted);
  CHECK(second.poll_until([&second] { return second.calls.size() == 2; }));
  CHECK(second.calls.back() == "go");
  CHECK(third.poll_until(
      [&third] { return third.calls == QueueNotifications{"stand by 2", "stand by 1"}; }));
}

TEST_CASE("a live waiter is notified even if thousands of dead waiters precede it") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient live(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  REQUIRE(live.outcome(live.queue()).queue_entry.subscribed);
  server.command({"EVAL", "for i = 1, 3000 do redis.call('ZADD', KEYS[1], 0, 'dead' .. i) end", "1",
                  kJobWaitQueueKey});
  CHECK(holder.outcome(holder.hand_over()).reply_code == ReplyCode::granted);
  CHECK(live.poll_until([&live] { return live.calls == QueueNotifications{"go"}; }));
}

TEST_CASE("a dead waiter that cannot be dequeued is notified only once") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  server.command({"ZADD", kJobWaitQueueKey, "0", "dead"});
  REQUIRE(server.command({"ACL", "SETUSER", "default", "-zrem"}).text == "OK");

  CHECK(holder.outcome(holder.hand_over()).reply_code == ReplyCode::granted);
  CHECK(server.calls("publish") == 1);
  CHECK(!server.exists(kJobKey));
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
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  REQUIRE(notified.outcome(notified.queue()).queue_entry.subscribed);
  // Retry if the machine stalled, because the reservation may then have expired.
  Outcome refused;
  do {
    holder.outcome(holder.acquire());
    notified.outcome(notified.queue());
    const Stopwatch watch;
    CHECK(holder.outcome(holder.hand_over()).reply_code == ReplyCode::granted);
    refused = newcomer.outcome(newcomer.acquire());
    if (watch.elapsed() < milliseconds(150)) break;
    newcomer.outcome(newcomer.release());
  } while (true);
  CHECK(refused.reply_code == ReplyCode::held);
  CHECK(refused.holder.value.token == reservation_for(1));
  CHECK(refused.holder.notifies_next);
  CHECK(refused.holder.remaining <= Duration::milliseconds(200));
  SUBCASE("the waiter acquires the lock") {
    CHECK(notified.outcome(notified.queue()).reply_code == ReplyCode::gone);
    CHECK(notified.outcome(notified.acquire()).reply_code == ReplyCode::granted);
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
  REQUIRE(notified.outcome(notified.queue()).queue_entry.subscribed);
  REQUIRE(next.outcome(next.queue()).queue_entry.subscribed);
  server.set_px("lock:job", reservation_for(1), 60'000);
  CHECK(notified.outcome(notified.hand_over()).reply_code == ReplyCode::gone);
  CHECK(next.poll_until([&next] { return next.calls == QueueNotifications{"go"}; }));
}

TEST_CASE("a server below the minimum uptime does not grant a reserved lock") {
  RedisServer server;
  NodeDriver::Options options = QueueClient::options_of(1);
  options.min_uptime = Duration::seconds(3'000);
  NodeDriver notified(server.url(), options);
  server.set_px("lock:job", reservation_for(1), 60'000);
  CHECK(notified.outcome(notified.acquire()).reply_code == ReplyCode::below_min_uptime);
}

TEST_CASE("the reply to leaving the queue identifies the holder") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient leaving(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  REQUIRE(leaving.outcome(leaving.queue()).queue_entry.subscribed);
  const Outcome left = leaving.outcome(leaving.hand_over());
  CHECK(left.reply_code == ReplyCode::foreign);
  CHECK(left.holder.value.token == token_text(1, QueueClient::run_id(0)));
  CHECK(left.holder.remaining > Duration::seconds(20));
}

TEST_CASE("disconnected waiters are skipped; leaving while the lock is held notifies no waiter") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient leaving(server.url(), 3);
  QueueClient last(server.url(), 4);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  for (const int i : {1, 2}) {
    QueueClient gone(server.url(), i);
    REQUIRE(gone.outcome(gone.queue()).queue_entry.subscribed);
  }
  REQUIRE(leaving.outcome(leaving.queue()).queue_entry.ahead == 2);
  REQUIRE(last.outcome(last.queue()).queue_entry.ahead == 3);
  REQUIRE(wait_until([&server] { return server.other_clients() == 3; }));
  CHECK(leaving.outcome(leaving.hand_over()).reply_code == ReplyCode::foreign);
  CHECK(queued_run_ids(server).size() == 3);
  CHECK(last.calls.empty());
  CHECK(holder.outcome(holder.hand_over()).reply_code == ReplyCode::granted);
  CHECK(last.poll_until([&last] { return !last.calls.empty() && last.calls.back() == "go"; }));
  CHECK(leaving.calls.empty());
  CHECK(!server.exists(kJobWaitQueueKey));
}

TEST_CASE("a waiter that leaves while the lock is free notifies the next waiter") {
  RedisServer server;
  QueueClient notified(server.url(), 1);
  QueueClient next(server.url(), 2);
  CHECK(notified.outcome(notified.queue()).reply_code == ReplyCode::gone);
  REQUIRE(next.outcome(next.queue()).queue_entry.ahead == 1);
  CHECK(notified.outcome(notified.hand_over()).reply_code == ReplyCode::gone);
  CHECK(next.poll_until([&next] { return next.calls == QueueNotifications{"go"}; }));
}

TEST_CASE("a release without handoff does not modify the wait queue") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient waiter(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  REQUIRE(waiter.outcome(waiter.queue()).queue_entry.subscribed);
  CHECK(holder.outcome(holder.release()).reply_code == ReplyCode::granted);
  CHECK(queued_run_ids(server).size() == 1);
}

TEST_CASE("a waiter without queue or Pub/Sub permissions is not subscribed and reports why") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  const auto queue_with = [&server](const std::vector<std::string>& rules) {
    std::vector<std::string> command = {"ACL", "SETUSER", "ann", "reset", "on", ">pw"};
    command.append_range(rules);
    REQUIRE(server.command(command).text == "OK");
    QueueClient client(server.url("ann:pw"), 1);
    Outcome outcome = client.outcome(client.queue());
    // The denied command does not affect later requests.
    CHECK(client.outcome(client.acquire()).reply_code == ReplyCode::held);
    CHECK(client.outcome(client.hand_over()).reply_code == ReplyCode::foreign);
    return outcome;
  };
  const Outcome all = queue_with({"~lock:*", "~{lock:*", "&{lock:*", "+eval", "+get", "+set",
                                  "+pttl", "+pexpire", "+del", "+zadd", "+zrange", "+zrank",
                                  "+zrem", "+publish", "+subscribe", "+unsubscribe"});
  CHECK(all.queue_entry.subscribed);
  CHECK(all.reason == "");
  for (const std::vector<std::string>& rules :
       {std::vector<std::string>{"~*", "&*", "+@all", "-zadd"},
        {"~*", "&*", "+@all", "-publish"},
        {"~*", "&*", "+@all", "-subscribe"},
        {"~*", "resetchannels", "+@all"}}) {
    const Outcome outcome = queue_with(rules);
    CHECK(outcome.reply_code == ReplyCode::held);
    CHECK_FALSE(outcome.queue_entry.subscribed);
    CHECK_FALSE(outcome.reason.empty());
  }
}

TEST_CASE("an out-of-memory server rejects new waiters but still notifies queued ones") {
  RedisServer server;
  QueueClient holder(server.url(), 0);
  QueueClient waiter(server.url(), 1);
  QueueClient late(server.url(), 2);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  REQUIRE(waiter.outcome(waiter.queue()).queue_entry.subscribed);
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  const Outcome refused = late.outcome(late.queue());
  CHECK(refused.reply_code == ReplyCode::held);
  CHECK_FALSE(refused.queue_entry.subscribed);
  CHECK(refused.reason.contains("OOM"));
  CHECK(holder.outcome(holder.hand_over()).reply_code == ReplyCode::granted);
  CHECK(waiter.poll_until([&waiter] { return waiter.calls == QueueNotifications{"go"}; }));
}

TEST_CASE("a queue key of the wrong type is not modified, and acquire and release still work") {
  RedisServer server;
  server.set(kJobWaitQueueKey, "something else");
  QueueClient holder(server.url(), 0);
  QueueClient waiter(server.url(), 1);
  REQUIRE(holder.outcome(holder.acquire()).reply_code == ReplyCode::granted);
  const Outcome outcome = waiter.outcome(waiter.queue());
  CHECK(outcome.reply_code == ReplyCode::held);
  CHECK_FALSE(outcome.queue_entry.subscribed);
  CHECK(holder.outcome(holder.hand_over()).reply_code == ReplyCode::granted);
  CHECK(server.get(kJobWaitQueueKey) == "something else");
}

TEST_CASE("a connection error completes an in-flight queue request once, as unknown") {
  RedisServer server;
  QueueClient waiter(server.url(), 1);
  REQUIRE(waiter.outcome(waiter.acquire()).reply_code == ReplyCode::granted);
  server.pause();
  const core::RequestId queue = waiter.queue();
  server.kill9();
  CHECK(waiter.outcome(queue).reply_code == ReplyCode::unknown);
}

}  // namespace
}  // namespace redlock::test
