// Connection setup of a node: address order, timeouts and error messages.
#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "support/network/full_listener.h"
#include "support/servers/redis_server.h"
#include "unit/client/granting_server.h"

namespace redlock::test {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestId;

redis::Address address_of(const char* ip, std::uint16_t port) {
  sockaddr_in v4{};
  v4.sin_family = AF_INET;
  v4.sin_port = ::htons(port);
  REQUIRE(::inet_pton(AF_INET, ip, &v4.sin_addr) == 1);
  redis::Address address;
  std::memcpy(&address.storage, &v4, sizeof v4);
  address.length = sizeof v4;
  return address;
}

TEST_CASE("a refused connection yields unknown with the system error, on every attempt") {
  const ReservedPort port;
  NodeDriver driver("redis://127.0.0.1:" + std::to_string(port.number()));
  for (int i = 0; i < 2; ++i) {
    const RequestId first = driver.acquire();
    const RequestId second = driver.release();
    for (const RequestId request : {first, second}) {
      CHECK(driver.outcome(request).reply_code == ReplyCode::unknown);
      CHECK(driver.outcome(request).reason == "connection refused");
    }
  }
  CHECK(driver.links.empty());
}

TEST_CASE("an unreachable Unix socket is reported immediately") {
  NodeDriver driver("unix:///nonexistent/redis.sock");
  const RequestId request = driver.acquire();
  CHECK(driver.completed(request));
  CHECK(driver.outcome(request).reply_code == ReplyCode::unknown);
  CHECK(driver.outcome(request).reason == "no such file or directory");
  CHECK(driver.node().name() == "unix:/nonexistent/redis.sock");
}

TEST_CASE("localhost needs no resolver") {
  FakeRedis server(grant);
  NodeDriver driver("redis://LocalHost:" + std::to_string(server.port()));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(driver.lookups.resolve_count == 0);
}

TEST_CASE("names are resolved again for every connection") {
  FakeRedis first([](const FakeRedis::Command&) {
    return FakeResponse{resp::error("READONLY You can't write against a read only replica.")};
  });
  FakeRedis second(grant);
  NodeDriver driver("redis://db.example:1");
  driver.lookups.results.emplace("db.example", std::vector{address_of("127.0.0.1", first.port())});
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::failed);
  driver.lookups.results.clear();
  driver.lookups.results.emplace("db.example", std::vector{address_of("127.0.0.1", second.port())});
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(driver.lookups.resolve_count == 2);
}

TEST_CASE("when DNS fails, renewals use the cached address but acquires do not") {
  std::size_t renewals = 0;  // by the server's thread only
  FakeRedis server([&renewals](const FakeRedis::Command& command) {
    const bool renews = command[0] == "EVAL" && command[1].contains("PEXPIRE");
    if (!renews) return FakeResponse{kGranted};
    return FakeResponse{resp::array({resp::integer(1), resp::integer(0)}), ++renewals == 1};
  });
  NodeDriver driver("redis://db.example", limits(Duration::milliseconds(600), kLong));
  driver.lookups.results.emplace("db.example", std::vector{address_of("127.0.0.1", server.port())});
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  driver.outcome(driver.renew());
  REQUIRE(driver.poll_until([&driver] { return driver.links.back() == false; }));
  SUBCASE("silent") {
    driver.lookups.results.clear();
  }
  SUBCASE("failing") {
    driver.lookups.results.insert_or_assign("db.example", Error{"no such host"});
  }
  CHECK(driver.outcome(driver.acquire(2)).reply_code == ReplyCode::unknown);
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::granted);
}

TEST_CASE("an unresolvable name yields unknown with the resolver's error") {
  NodeDriver driver("redis://db.example");
  driver.lookups.results.emplace("db.example", Error{"db.example: no such host"});
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::unknown);
  CHECK(outcome.reason == "db.example: no such host");
  CHECK(driver.node().name() == "db.example:6379");
}

TEST_CASE("all addresses of a name are tried within the connect timeout") {
  const ReservedPort refusing;
  const FullListener hanging;
  FakeRedis server(grant);
  NodeDriver driver("redis://db.example", limits(Duration::milliseconds(900), kLong));
  driver.lookups.results.emplace(
      "db.example",
      std::vector{address_of("127.0.0.1", refusing.number()),
                  address_of("127.0.0.1", hanging.port()), address_of("127.0.0.1", server.port())});
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
}

TEST_CASE("the error of the first address is reported") {
  const ReservedPort refusing;
  const FullListener hanging;
  NodeDriver driver("redis://db.example", limits(kShort, kLong));
  driver.lookups.results.emplace("db.example",
                                 std::vector{address_of("127.0.0.1", hanging.port()),
                                             address_of("127.0.0.1", refusing.number())});
  CHECK(driver.outcome(driver.acquire()).reason == "no connection within 200ms");
}

TEST_CASE("the error states the whole timeout, even if the session starts late") {
  const FullListener hanging;
  NodeDriver driver(hanging.url());
  std::optional<redis::Failure> failure;
  redis::Session session(
      driver.io(), {.host = "127.0.0.1", .port = hanging.port()}, {},
      [&failure](const redis::Session::Events& events) { failure = events.end; });
  session.start(NodeDriver::now() - kShort / 4, kShort);
  REQUIRE(driver.poll_until([&failure] { return failure.has_value(); }));
  CHECK(failure.value_or(redis::Failure()).reason == "no connection within 200ms");
}

TEST_CASE("the connect timeout covers resolving, connecting and the setup commands") {
  std::string url;
  std::string reason =
      "connected, but no reply within 200ms (for a TLS port, change redis to rediss in the URL)";
  const FullListener hanging;
  FakeRedis silent([](const FakeRedis::Command&) { return FakeResponse{}; });
  SUBCASE("resolving") {
    url = "redis://never.answered";
    reason = redis::dns_timeout_text("never.answered");
  }
  SUBCASE("connecting") {
    url = hanging.url();
    reason = "no connection within 200ms";
  }
  SUBCASE("AUTH") {
    url = silent.url(":s3cret");
  }
  SUBCASE("SELECT") {
    url = silent.url("", "/1");
  }
  NodeDriver driver(url, limits(kShort, kLong));
  const Stopwatch watch;
  const RequestId first = driver.acquire();
  const RequestId second = driver.release();
  CHECK(driver.wakeup() <= NodeDriver::now() + kShort);
  for (const RequestId request : {first, second}) {
    CHECK(driver.outcome(request).reply_code == ReplyCode::unknown);
    CHECK(driver.outcome(request).reason == reason);
    CHECK(driver.outcome(request).transient);
  }
  CHECK(watch.elapsed() >= milliseconds(200));
  // Only a lookup outlives the connection attempt.
  CHECK(driver.wakeup().is_never() == (driver.lookups.resolve_count == 0));
}

TEST_CASE("a lookup that exceeds the connect timeout is used by the next connection") {
  FakeRedis server(grant);
  NodeDriver driver("redis://db.example", limits(Duration::milliseconds(900), kLong));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::unknown);
  driver.lookups.results.emplace("db.example", std::vector{address_of("127.0.0.1", server.port())});
  SUBCASE("still running") {}
  SUBCASE("finished in between") {
    driver.poll_once();
  }
  CHECK(driver.outcome(driver.acquire(2)).reply_code == ReplyCode::granted);
  CHECK(driver.lookups.resolve_count == 1);
}

}  // namespace
}  // namespace redlock::test
