// Node against a real redis-server: transient errors, permissions, databases and sockets.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/drivers/node_driver.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

using core::Outcome;
using core::ReplyCode;
using core::RequestId;

// --- transient server errors ---------------------------------------------------------------------

TEST_CASE("an out-of-memory server rejects acquire but allows renew and release") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  server.command({"CONFIG", "SET", "maxmemory-policy", "noeviction"});
  server.command({"CONFIG", "SET", "maxmemory", "1"});
  server.command({"PEXPIRE", kJobKey, "5000"});
  CHECK(driver.outcome(driver.renew(1, 1'000)).raised);
  CHECK(server.pttl(kJobKey) > 29'000);
  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::granted);
  const Outcome acquired = driver.outcome(driver.acquire(2));
  CHECK(acquired.reply_code == ReplyCode::failed);
  CHECK_MESSAGE(acquired.reason.starts_with("OOM command not allowed"), acquired.reason);
  CHECK(only_records_left(server));
}

TEST_CASE("a replica rejects requests, and a token mismatch on it does not count as a lost lock") {
  RedisServer server;
  const ReservedPort closed_port;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  server.command({"REPLICAOF", "127.0.0.1", std::to_string(closed_port.number())});
  const Outcome renewed = driver.outcome(driver.renew());
  CHECK(renewed.reply_code == ReplyCode::failed);
  CHECK_MESSAGE(renewed.reason.starts_with("READONLY"), renewed.reason);
  CHECK(driver.outcome(driver.release()).reason.starts_with("READONLY"));
  for (const auto kind : {core::RequestKind::renew, core::RequestKind::release}) {
    const Outcome outcome = driver.outcome(driver.send(kind, 7));  // a different token
    CHECK(outcome.reply_code == ReplyCode::failed);
    CHECK_MESSAGE(contains(outcome.reason, "replica"), outcome.reason);
  }
  CHECK(driver.outcome(driver.acquire(2)).reply_code == ReplyCode::failed);
  server.command({"REPLICAOF", "NO", "ONE"});
  CHECK(driver.outcome(driver.renew(2)).reply_code == ReplyCode::foreign);
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::granted);
}

TEST_CASE("a transient server error fails the request and is reported as the reason") {
  RedisServer::Options options;
  options.arguments = {"--enable-protected-configs", "yes"};  // for CONFIG SET dir
  RedisServer server(options);
  const ReservedPort closed_port;
  const TempDir directory;
  NodeDriver driver(server.url());
  std::string code;
  SUBCASE("a replica without its master") {
    server.command({"CONFIG", "SET", "replica-serve-stale-data", "no"});
    server.command({"REPLICAOF", "127.0.0.1", std::to_string(closed_port.number())});
    code = "MASTERDOWN";
  }
  SUBCASE("too few replicas") {
    server.command({"CONFIG", "SET", "min-replicas-to-write", "1"});
    code = "NOREPLICAS";
  }
  SUBCASE("a failed snapshot") {
    const std::string gone = directory.file("gone");
    std::filesystem::create_directory(gone);
    server.command({"CONFIG", "SET", "dir", gone});
    server.command({"CONFIG", "SET", "save", "3600 1000"});
    std::filesystem::remove_all(gone);
    server.command({"BGSAVE"});
    REQUIRE(wait_until(
        [&server] { return server.info("persistence", "rdb_last_bgsave_status") == "err"; }));
    code = "MISCONF";
  }
  SUBCASE("too many clients") {
    server.command({"CONFIG", "SET", "maxclients", "1"});
    code = "ERR max number of clients";
  }
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::failed);
  CHECK_MESSAGE(outcome.reason.starts_with(code), outcome.reason);
  CHECK(!server.exists(kJobKey));
}

TEST_CASE("a cluster node without slots reports CLUSTERDOWN and rejects a database number") {
  const ReservedPort bus_port;
  RedisServer server({.arguments = {"--cluster-enabled", "yes", "--cluster-port",
                                    std::to_string(bus_port.number())}});
  NodeDriver driver(server.url());
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::failed);
  CHECK_MESSAGE(outcome.reason.starts_with("CLUSTERDOWN"), outcome.reason);
  NodeDriver with_db(server.url("", "/1"));
  CHECK(with_db.outcome(with_db.acquire()).reply_code == ReplyCode::misconfigured);
}

// --- permissions and databases -------------------------------------------------------------------

TEST_CASE("valid credentials are accepted, and invalid ones are rejected without being printed") {
  RedisServer::Options options;
  options.password = "s3cr:t@/+ %";
  RedisServer server(options);
  const std::string encoded = "s3cr%3At%40%2F+%20%25";
  for (const std::string& userinfo : {":" + encoded, "default:" + encoded}) {
    NodeDriver driver(server.url(userinfo));
    CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
    driver.outcome(driver.release());
  }
  struct Row {
    std::string userinfo;
    std::string code;
  };
  for (const Row& row : {Row{"", "NOAUTH"}, Row{":n0pe", "WRONGPASS"}, Row{"ann:n0pe", "WRONGPASS"},
                         Row{"default", "WRONGPASS"}, Row{"default:", "WRONGPASS"}}) {
    CAPTURE(row.userinfo);
    NodeDriver driver(server.url(row.userinfo));
    const Outcome outcome = driver.outcome(driver.acquire());
    CHECK(outcome.reply_code == ReplyCode::refused);
    CHECK_MESSAGE(outcome.reason.starts_with(row.code), outcome.reason);
    CHECK(!contains(outcome.reason, "n0pe"));
  }
  CHECK(only_records_left(server));
}

TEST_CASE("sending a password to a server that has none is an error and acquires no lock") {
  RedisServer server;
  NodeDriver driver(server.url(":s3cret"));
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::refused);
  CHECK(contains(outcome.reason, "without any password configured"));
  CHECK(!contains(outcome.reason, "s3cret"));
  CHECK(server.keys().empty());
}

void add_user(RedisServer& server, const std::vector<std::string>& rules) {
  std::vector<std::string> command = {"ACL", "SETUSER", "ann", "on", ">pw"};
  command.append_range(rules);
  REQUIRE(server.command(command).text == "OK");
}

TEST_CASE("the minimum permissions are EVAL and five commands; ROLE is not required") {
  RedisServer server;
  add_user(server, {"~lock:*", "~{lock:*", "+eval", "+get", "+set", "+pttl", "+pexpire", "+del"});
  NodeDriver driver(server.url("ann:pw"));
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(driver.renew(1, 5'000)).raised);
  CHECK(driver.outcome(driver.renew(2)).reply_code == ReplyCode::foreign);
  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::granted);
  CHECK(driver.outcome(driver.renew()).reply_code == ReplyCode::gone);
  server.command({"HSET", kJobKey, "field", "1"});
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::held);
}

TEST_CASE("a renewal succeeds without permission to raise the fencing counter") {
  RedisServer server;
  NodeDriver owner(server.url());
  owner.outcome(owner.acquire());
  add_user(server, {"~*", "+eval", "+get", "+pexpire"});
  server.command({"PEXPIRE", kJobKey, "5000"});
  NodeDriver driver(server.url("ann:pw"));
  const Outcome renewed = driver.outcome(driver.renew(1, 5'000));
  CHECK(renewed.reply_code == ReplyCode::granted);
  CHECK(!renewed.raised);
  CHECK(server.pttl(kJobKey) > 29'000);
  CHECK(server.get(kJobFence) == "1000");
}

TEST_CASE("a missing permission is reported as refused, including inside a script") {
  RedisServer server;
  SUBCASE("EVAL itself") {
    add_user(server, {"~*", "+@all", "-eval"});
  }
  SUBCASE("a command of the script") {
    add_user(server, {"~*", "+@all", "-get"});
  }
  SUBCASE("writing") {
    add_user(server, {"~*", "+@all", "-set"});
  }
  SUBCASE("the key") {
    add_user(server, {"~other:*", "+@all"});
  }
  SUBCASE("the counter's key") {
    add_user(server, {"~lock:*", "+@all"});
  }
  NodeDriver driver(server.url("ann:pw"));
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK_MESSAGE(outcome.reply_code == ReplyCode::refused, outcome.reason);
  CHECK_MESSAGE((contains(outcome.reason, "permission") || contains(outcome.reason, "can't")),
                outcome.reason);
  CHECK(!server.exists(kJobKey));
}

TEST_CASE("a server with EVAL disabled is reported as refused, with a rename-command hint") {
  RedisServer::Options options;
  options.arguments = {"--rename-command", "EVAL", ""};
  RedisServer server(options);
  NodeDriver driver(server.url());
  const Outcome outcome = driver.outcome(driver.acquire());
  CHECK(outcome.reply_code == ReplyCode::refused);
  CHECK(contains(outcome.reason, "rename-command"));
  CHECK(!contains(outcome.reason, kRunId));
}

TEST_CASE("databases have separate locks, and an invalid index is a configuration error") {
  RedisServer server;
  NodeDriver third(server.url("", "/3"));
  NodeDriver first(server.url());
  CHECK(third.outcome(third.acquire()).reply_code == ReplyCode::granted);
  CHECK(server.keys().empty());
  CHECK(first.outcome(first.acquire()).reply_code == ReplyCode::granted);
  NodeDriver missing(server.url("", "/99"));
  const Outcome outcome = missing.outcome(missing.acquire());
  CHECK(outcome.reply_code == ReplyCode::misconfigured);
  CHECK_MESSAGE(contains(outcome.reason, "DB index is out of range"), outcome.reason);
}

// --- sockets -------------------------------------------------------------------------------------

TEST_CASE("a Unix socket URL supports percent-encoding and a database number") {
  const TempDir directory;
  const std::string path = directory.file("redis socket");
  RedisServer server;
  const std::string socket = server.socket_url().substr(std::string("unix://").size());
  REQUIRE(::symlink(socket.c_str(), path.c_str()) == 0);
  NodeDriver driver("unix://" + directory.file("redis%20socket") + "?db=2");
  CHECK(driver.outcome(driver.acquire()).reply_code == ReplyCode::granted);
  server.command({"SELECT", "2"});
  CHECK(server.exists(kJobKey));
  CHECK(driver.outcome(driver.release()).reply_code == ReplyCode::granted);
}

std::set<int> open_descriptors() {
  std::set<int> result;
  for (int fd = 0; fd < 1024; ++fd) {
    if (::fcntl(fd, F_GETFD) >= 0) result.insert(fd);
  }
  return result;
}

TEST_CASE("sockets have FD_CLOEXEC and TCP_NODELAY set, and no descriptor is leaked") {
  RedisServer server;
  server.command({"PING"});
  const std::set<int> before = open_descriptors();
  {
    NodeDriver driver(server.url());
    const RequestId request = driver.acquire();
    std::size_t sockets = 0;
    const auto check = [&] {
      for (const int fd : open_descriptors()) {
        if (before.contains(fd)) continue;
        CHECK((::fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0);
        int on = 0;
        socklen_t size = sizeof on;
        if (::getsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, &size) != 0) continue;
        CHECK(on != 0);
        ++sockets;
      }
    };
    check();  // while connecting
    driver.outcome(request);
    check();
    CHECK(sockets == 2);
  }
  CHECK(open_descriptors() == before);
}

TEST_CASE("a renewal takes two event loop iterations: one to send and one to receive") {
  RedisServer server;
  NodeDriver driver(server.url());
  driver.outcome(driver.acquire());
  server.reset_counters();
  const RequestId renew = driver.renew();
  const std::size_t before = driver.turns;
  server.command({"PING"});  // ensures that the server has replied to the renewal
  driver.poll_once();
  CHECK(driver.completed(renew));
  CHECK(driver.turns == before + 1);
  CHECK(server.script_calls() == 1);
}

}  // namespace
}  // namespace redlock::test
