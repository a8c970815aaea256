// LeaseClient against scripted servers: setup commands, requests and connection errors. See
// tests/e2e/servers/lua_lock_scripts_test.cpp for a real server.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "support/network/full_listener.h"
#include "unit/client/granting_server.h"

namespace redlock::test {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestId;
using core::RequestKind;

const std::string kGone = resp::array({resp::integer(-2)});

/// Identifies the acquire script by its number of arguments.
bool is_acquire(const FakeRedis::Command& command) {
  return command.size() == 10;
}

TEST_CASE("a plain URL requires no setup commands") {
  FakeRedis server(grant);
  NodeDriver driver(server.url());
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  const auto commands = server.commands();
  REQUIRE(commands.size() == 1);
  REQUIRE(commands[0].size() == 10);
  CHECK(commands[0][0] == "EVAL");
  CHECK(commands[0][2] == "4");
  CHECK(commands[0][3] == "lock:job");
  CHECK(commands[0][4] == "{lock:job}:history{}:fence");
  CHECK(commands[0][5] == "{lock:job}:fence");
  CHECK(commands[0][7] == token_text(1));
  CHECK(commands[0][8] == "30000");
  CHECK(commands[0][9] == "1000::granted:1");
}

TEST_CASE("a queue request and its SUBSCRIBE fit into one TCP segment") {
  FakeRedis server(grant);
  NodeDriver::Options options;
  options.key = "lock:" + std::string(30, 'n');
  NodeDriver driver(server.url(), options);
  driver.queue();
  REQUIRE(driver.poll_until([&server] { return server.commands().size() == 2; }));
  std::size_t bytes = 0;
  for (const FakeRedis::Command& command : server.commands()) {
    // $LENGTH, the argument and two CRLFs.
    for (const std::string& word : command) {
      bytes += 5 + std::to_string(word.size()).size() + word.size();
    }
  }
  // The payload of a 1500-byte Ethernet frame in a tunnel.
  CHECK(bytes < 1348);
}

TEST_CASE("the server's run ID and uptime are requested only when needed") {
  const auto uptime_argument = [](RequestKind kind, Duration min_uptime, bool multiple_servers) {
    FakeRedis server(grant);
    NodeDriver::Options options;
    options.min_uptime = min_uptime;
    options.multiple_servers = multiple_servers;
    NodeDriver driver(server.url(), options);
    driver.outcome(driver.send(kind));
    const std::string fields = server.commands().at(0).at(9);
    const std::size_t second = fields.find(':') + 1;
    return fields.substr(second, fields.find(':', second) - second);
  };
  CHECK(uptime_argument(RequestKind::acquire, Duration(), true) == "0");
  CHECK(uptime_argument(RequestKind::acquire, Duration::seconds(30), false) == "31");
  CHECK(uptime_argument(RequestKind::acquire, Duration::milliseconds(1), true) == "2");
  CHECK(uptime_argument(RequestKind::heal, Duration::seconds(30), true) == "0");
  CHECK(uptime_argument(RequestKind::heal, Duration::seconds(30), false).empty());
}

TEST_CASE("a heal passes the issued fencing token instead of the current time") {
  FakeRedis server(grant);
  NodeDriver driver(server.url());
  driver.outcome(driver.send(RequestKind::heal, 1, 77));
  CHECK(server.commands().at(0).at(9) == "77::granted:1");
}

TEST_CASE("keys are binary-safe") {
  using namespace std::string_literals;
  FakeRedis server(grant);
  NodeDriver::Options options;
  options.key = "a b\0\r\n$5%s{\xff"s;
  NodeDriver driver(server.url(), options);
  driver.outcome(driver.acquire());
  driver.outcome(driver.renew(1, 17));
  driver.outcome(driver.release());
  for (const auto& command : server.commands()) CHECK(command[3] == options.key);
  CHECK(server.commands()[1].at(7) == "17");
}

TEST_CASE("requests are sent only after AUTH and SELECT have succeeded") {
  struct Row {
    std::string userinfo;
    std::string path;
    std::vector<FakeRedis::Command> setup;
  };
  const std::vector<Row> rows = {
      {":s3cret", "", {{"AUTH", "s3cret"}}},
      {"ann:s3cret", "/0", {{"AUTH", "ann", "s3cret"}}},
      {"ann", "", {{"AUTH", "ann", ""}}},
      {"", "/3", {{"SELECT", "3"}}},
      {":a%40b%3A%2F%3F%23%25+%20=", "/3", {{"AUTH", "a@b:/?#%+ ="}, {"SELECT", "3"}}},
  };
  for (const Row& row : rows) {
    FakeRedis server([](const FakeRedis::Command& command) {
      return FakeResponse{command[0] == "EVAL" ? kGranted : resp::ok()};
    });
    NodeDriver driver(server.url(row.userinfo, row.path));
    const RequestId first = driver.acquire();
    const RequestId second = driver.renew();
    CHECK(driver.outcome(first).reply_code == ReplyCode::granted);
    driver.outcome(second);
    auto commands = server.commands();
    REQUIRE(commands.size() == row.setup.size() + 2);
    CHECK(commands.back()[0] == "EVAL");
    commands.resize(row.setup.size());
    CHECK(commands == row.setup);
  }
}

TEST_CASE("a rejected AUTH or SELECT fails all requests without sending them") {
  struct Row {
    std::string refused;
    std::string text;
    ReplyCode reply_code;
  };
  const std::vector<Row> rows = {
      {"AUTH", "WRONGPASS invalid username-password pair or user is disabled.", ReplyCode::refused},
      {"AUTH", "ERR unknown command 'AUTH', with args beginning with: 'ann' 's3cret' ",
       ReplyCode::refused},
      {"AUTH", "LOADING Redis is loading the dataset in memory", ReplyCode::failed},
      {"SELECT", "ERR DB index is out of range", ReplyCode::misconfigured},
      {"SELECT", "NOPERM this user has no permissions to run the 'select' command",
       ReplyCode::refused},
  };
  for (const Row& row : rows) {
    FakeRedis server([&row](const FakeRedis::Command& command) {
      return FakeResponse{command[0] == row.refused ? resp::error(row.text) : resp::ok()};
    });
    NodeDriver driver(server.url("ann:s3cret", "/99"));
    const std::vector<RequestId> requests = {driver.acquire(), driver.renew(), driver.release()};
    for (const RequestId request : requests) {
      const Outcome outcome = driver.outcome(request);
      CHECK(outcome.reply_code == row.reply_code);
      CHECK(outcome.reason.find(row.text.substr(0, 20)) == 0);
      CHECK(!outcome.reason.contains("s3cret"));
    }
    for (const auto& command : server.commands()) CHECK(command[0] != "EVAL");
    CHECK(driver.links.empty());
    CHECK(driver.node().name() == "127.0.0.1:" + std::to_string(server.port()) + " (database 99)");
    CHECK(driver.wakeup().is_never());
  }
}

TEST_CASE("a timeout suggests TLS only until the server has replied, on any connection") {
  std::size_t seen = 0;  // by the server's thread only
  FakeRedis server([&seen](const FakeRedis::Command&) {
    return ++seen == 2 ? FakeResponse{kGranted} : FakeResponse{};
  });
  NodeDriver driver(server.url(), limits(kLong, kShort));
  CHECK(driver.outcome(driver.acquire()).reason ==
        "no reply for 200ms (for a TLS port, change redis to rediss in the URL)");

  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  for (int connection = 0; connection < 2; ++connection)
    CHECK(driver.outcome(driver.renew()).reason == "no reply for 200ms");
}

TEST_CASE("a reply timeout drops the connection, and the next request reconnects") {
  std::size_t seen = 0;  // by the server's thread only
  FakeRedis server([&seen](const FakeRedis::Command&) {
    return ++seen <= 3 ? FakeResponse{} : FakeResponse{kGranted};
  });
  NodeDriver driver(server.url(), limits(kLong, kShort));
  const std::vector<RequestId> requests = {driver.acquire(), driver.release()};
  for (const RequestId request : requests) {
    CHECK(driver.outcome(request).reply_code == ReplyCode::unknown);
    CHECK(driver.outcome(request).reason.starts_with("no reply for 200ms"));
  }
  CHECK(driver.outcome(driver.acquire()).reason.starts_with("no reply for 200ms"));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(server.connections() == 3);
}

TEST_CASE("the reply timeout counts from the oldest pending request") {
  std::size_t seen = 0;
  FakeRedis server([&seen](const FakeRedis::Command&) {
    return ++seen == 1 ? FakeResponse{kGranted} : FakeResponse{};
  });
  NodeDriver driver(server.url(), limits(kLong, kShort));
  driver.outcome(driver.acquire());
  CHECK(driver.wakeup().is_never());
  const TimePoint sent = NodeDriver::now();
  const RequestId unanswered = driver.renew();
  CHECK(driver.wakeup() >= sent + kShort);
  sleep_for(milliseconds(50));
  const RequestId newer = driver.renew();
  CHECK(driver.wakeup() <= sent + kShort + Duration::milliseconds(40));
  CHECK(driver.outcome(unanswered).reply_code == ReplyCode::unknown);
  CHECK(driver.completed(newer));
}

TEST_CASE("a connection lost during a reply yields unknown, and the next request reconnects") {
  std::size_t seen = 0;
  FakeRedis server([&seen](const FakeRedis::Command&) {
    ++seen;
    if (seen == 1) return FakeResponse{kGranted};
    return seen == 2 ? FakeResponse{"*2\r\n:1\r\n$1", true} : FakeResponse{kGranted};
  });
  NodeDriver driver(server.url());
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  const std::vector<RequestId> requests = {driver.acquire(2), driver.release(2)};
  for (const RequestId request : requests) {
    CHECK(driver.outcome(request).reply_code == ReplyCode::unknown);
    CHECK(driver.outcome(request).reason.find("TLS") == std::string::npos);
  }
  CHECK(driver.outcome(driver.acquire(3)).reply_code == ReplyCode::granted);
  CHECK(server.connections() == 2);
  CHECK(driver.links == std::vector<bool>{true, false, true});
}

TEST_CASE("no request fails when the server closes an idle connection") {
  FakeRedis server([](const FakeRedis::Command&) { return FakeResponse{kGranted, true}; });
  NodeDriver driver(server.url());
  for (int i = 0; i < 3; ++i) {
    CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
    // EOF is detected with the reply or in one of the next loop iterations.
    for (int n = 0; n < 3; ++n) driver.poll_once();
  }
  CHECK(server.connections() == 3);
}

TEST_CASE("requests on a connection that is already closed yield unknown") {
  FakeRedis server([](const FakeRedis::Command&) { return FakeResponse{kGranted, true}; });
  NodeDriver driver(server.url());
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  // Without running the loop, EOF is not detected: the first request triggers a reset, and writing
  // the others fails.
  std::vector<RequestId> requests;
  for (int i = 0; i < 3; ++i) {
    requests.push_back(driver.acquire());
    sleep_for(milliseconds(20));
  }
  for (const RequestId request : requests) {
    CHECK(driver.outcome(request).reply_code == ReplyCode::unknown);
  }
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(server.connections() == 2);
}

TEST_CASE("requests behind a READONLY error yield unknown and are not resent") {
  FakeRedis server([](const FakeRedis::Command& command) {
    if (!is_acquire(command)) return FakeResponse{};
    return FakeResponse{resp::error("READONLY You can't write against a read only replica.")};
  });
  NodeDriver driver(server.url());
  const RequestId acquire = driver.acquire();
  const RequestId release = driver.release();
  CHECK(driver.outcome(acquire).reply_code == ReplyCode::failed);
  CHECK(driver.outcome(release).reply_code == ReplyCode::unknown);
  CHECK(driver.outcome(release).reason.find("connection dropped after: READONLY") == 0);
  CHECK(server.commands().size() <= 2);
}

TEST_CASE(
    "a request behind the error of a server that closes the connection fails with that error") {
  FakeRedis server([](const FakeRedis::Command&) {
    return FakeResponse{resp::error("ERR max number of clients reached"), true};
  });
  NodeDriver driver(server.url());
  const RequestId acquire = driver.acquire();
  const RequestId release = driver.release();
  CHECK(driver.outcome(acquire).reply_code == ReplyCode::failed);
  CHECK(driver.outcome(release).reason.contains("max number of clients"));
}

TEST_CASE("a pending ROLE does not delay other replies, and fails with the connection") {
  FakeRedis server([](const FakeRedis::Command& command) {
    if (command[0] == "ROLE") return FakeResponse{};
    const bool is_release = command.size() == 8 && command.back() == "discard";
    if (is_release) return FakeResponse{"", true};
    return is_acquire(command) ? FakeResponse{kGranted} : FakeResponse{kGone};
  });
  NodeDriver driver(server.url());
  const RequestId renew = driver.renew(1, 7);
  const RequestId acquire = driver.acquire();
  CHECK(driver.outcome(acquire).reply_code == ReplyCode::granted);
  CHECK(!driver.completed(renew));
  const RequestId release = driver.release();
  CHECK(driver.outcome(renew).reply_code == ReplyCode::unknown);
  CHECK(driver.outcome(release).reply_code == ReplyCode::unknown);
}

TEST_CASE("a fragmented reply is reassembled") {
  std::size_t seen = 0;
  FakeRedis server([&seen](const FakeRedis::Command&) {
    const char* const parts[] = {"*3\r", "\n:1\r\n$", "13\r\n17000", "00000123\r\n$0\r\n\r\n"};
    return FakeResponse{parts[seen++]};
  });
  NodeDriver driver(server.url());
  // Each further request makes the server send the next part.
  const RequestId first = driver.acquire();
  for (int i = 0; i < 3; ++i) driver.acquire();
  CHECK(driver.outcome(first).fence == FencingToken(1'700'000'000'123));
}

TEST_CASE("an unsolicited reply closes the connection without affecting other requests") {
  for (const std::size_t surplus : {std::size_t{1}, std::size_t{2}, std::size_t{500}}) {
    CAPTURE(surplus);
    FakeRedis server([surplus](const FakeRedis::Command&) {
      std::string bytes;
      for (std::size_t i = 0; i <= surplus; ++i) bytes += kGranted;
      return FakeResponse{bytes};
    });
    NodeDriver driver(server.url());
    CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
    REQUIRE(driver.poll_until([&driver] { return driver.links.size() == 2; }));
    CHECK(!driver.links.back());
    CHECK(driver.outcome(driver.acquire(2)).reply_code == ReplyCode::granted);
    CHECK(server.connections() == 2);
  }
}

TEST_CASE("an array with too many elements is rejected") {
  FakeRedis server([](const FakeRedis::Command&) { return FakeResponse{"*100000000\r\n"}; });
  NodeDriver driver(server.url());
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::misconfigured);
}

TEST_CASE("an oversized or deeply nested reply is rejected for every request kind") {
  std::string nested;
  for (int i = 0; i < 100'000; ++i) nested += "*1\r\n";
  // Nested arrays, each within the limit for one array.
  std::string wide = "*20000\r\n";
  for (int i = 0; i < 200; ++i) wide += "*20000\r\n" + std::string(std::size_t{4} * 20'000, '\0');
  for (std::size_t at = 0; (at = wide.find('\0', at)) != std::string::npos;) {
    wide.replace(at, 4, ":1\r\n");
  }
  std::string large = "$500000000\r\n";
  large.resize(20'000'000, 'x');
  for (const std::string* const reply :
       std::initializer_list<const std::string*>{&nested, &wide, &large}) {
    FakeRedis server([reply](const FakeRedis::Command&) { return FakeResponse{*reply}; });
    NodeDriver driver(server.url());
    for (const RequestId request :
         {driver.acquire(), driver.renew(), driver.release(), driver.queue()}) {
      CHECK(driver.outcome(request).reply_code != ReplyCode::granted);
    }
    const Outcome outcome = driver.outcome(driver.acquire(2));
    CHECK(outcome.reply_code == ReplyCode::misconfigured);
    const char* const cause =
        reply == &large ? "larger than 16 MB" : "does not speak the Redis protocol";
    CHECK(outcome.reason.contains(cause));
  }
}

TEST_CASE("WAIT timeouts double, to allow for distant replicas") {
  std::vector<std::string> pieces;
  FakeRedis server([&pieces](const FakeRedis::Command& command) {
    if (command[0] != "WAIT") return grant(command);
    if (command[1] != "0") pieces.push_back(command[2]);
    return FakeResponse{resp::integer(0)};
  });
  NodeDriver::Options options;
  options.wait_replicas = 1;
  NodeDriver driver(server.url(), options);
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::failed);
  CHECK(pieces == std::vector<std::string>{"50", "100", "200"});
}

TEST_CASE("a destroyed node calls no sink") {
  FakeRedis silent([](const FakeRedis::Command&) { return FakeResponse{}; });
  const FullListener hanging;
  std::string url;
  SUBCASE("ready") {
    url = silent.url();
  }
  SUBCASE("greeting") {
    url = silent.url(":pw");
  }
  SUBCASE("connecting") {
    url = hanging.url();
  }
  SUBCASE("resolving") {
    url = "redis://never.answered";
  }
  NodeDriver driver(url);
  const RequestId request = driver.acquire();
  if (url.contains(std::to_string(silent.port()))) {
    REQUIRE(driver.poll_until([&silent] { return !silent.commands().empty(); }));
  }
  const auto links = driver.links;
  driver.destroy_node();
  driver.lookups.results.emplace("never.answered", Error{"too late"});
  for (int i = 0; i < 3; ++i) driver.poll_once();
  CHECK(!driver.completed(request));
  CHECK(driver.links == links);
}

}  // namespace
}  // namespace redlock::test
