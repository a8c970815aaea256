// Self-tests of the multi-server harness: fencing checker, restarts, proxies and partitions.
#include <doctest/doctest.h>
#include <signal.h>

#include "support/jobs/job_log.h"
#include "support/network/fault_proxy.h"
#include "support/network/network.h"
#include "support/network/proxy.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

JobLog log_with_fencing_tokens(std::int64_t first, std::int64_t second) {
  return {{"enter", "a", 1, 100, first},
          {"beat", "a", 1, 150, 0},
          {"enter", "b", 2, 200, second},
          {"leave", "b", 2, 300, 0}};
}

TEST_CASE("the fencing checker accepts increasing tokens in any order of log lines") {
  CHECK(fencing_violation({}).empty());
  CHECK(fencing_violation(log_with_fencing_tokens(5, 6)).empty());
  JobLog log = log_with_fencing_tokens(5, 6);
  std::swap(log[0], log[2]);
  CHECK(fencing_violation(log).empty());
}

TEST_CASE("the fencing checker detects a repeated, decreasing or missing token") {
  CHECK(!fencing_violation(log_with_fencing_tokens(5, 5)).empty());
  CHECK(!fencing_violation(log_with_fencing_tokens(6, 5)).empty());
  CHECK(!fencing_violation(log_with_fencing_tokens(5, 0)).empty());
  CHECK(!fencing_violation(log_with_fencing_tokens(0, 5)).empty());
}

TEST_CASE("the fencing checker orders entries by timestamp, not by position") {
  JobLog log = log_with_fencing_tokens(5, 6);
  std::swap(log[0].fence, log[2].fence);
  std::swap(log[0], log[2]);
  CHECK(!fencing_violation(log).empty());
}

TEST_CASE("the probe's enter action logs the fencing token from its environment") {
  const TempDir dir;
  const std::string log = dir.file("log");
  CHECK_EXIT(
      Launch({probe(), "enter", log, "a", "leave", log, "a"}).env("REDLOCK_FENCE", "77").run(),
      exit_with(0));
  CHECK_EXIT(Launch({probe(), "enter", log, "b"}).run(), exit_with(0));
  REQUIRE(read_log(log).size() == 3);
  CHECK(read_log(log)[0].fence == 77);
  CHECK(read_log(log)[1].fence == 0);
  CHECK(fencing_violation(read_log(log)) == "run b entered with 0 after run a with 77");
}

TEST_CASE("the probe's gather action waits for daemonized and orphaned processes") {
  const TempDir dir;
  const std::string log = dir.file("log");
  CHECK_EXIT(Launch({probe(), "children-live", "100", "spawn", "daemon", log, "a", "spawn",
                     "orphan", log, "a", "gather", "leave", log, "b"})
                 .run(),
             exit_with(0));
  CHECK(count(read_log(log), "beat", "a") > 0);
  CHECK(last_activity_time(read_log(log), "a") < last_activity_time(read_log(log), "b"));
}

TEST_CASE("a persistent test server keeps its data across kill -9 unless restarted empty") {
  RedisServer server({.persistent = true});
  server.set("k", "v");
  server.kill9();
  server.restart();
  CHECK(server.get("k") == "v");
  server.kill9();
  server.restart_empty();
  CHECK(server.keys().empty());
}

TEST_CASE("a test server listens on the given addresses and on a Unix socket") {
  RedisServer server({.addresses = {"127.0.0.2", "127.0.0.3"}});
  CHECK(server.url() == "redis://127.0.0.2:" + std::to_string(server.port()));
  for (const std::string host : {"127.0.0.2", "127.0.0.3"}) {
    const Launch ping({"redis-cli", "-h", host, "-p", std::to_string(server.port()), "ping"});
    CHECK(ping.run().out == "PONG\n");
  }
  const std::string path = server.socket_url().substr(7);
  CHECK(Launch({"redis-cli", "-s", path, "ping"}).run().out == "PONG\n");
}

TEST_CASE("a test server can pause its clients for a given time and disconnect them") {
  RedisServer server;
  server.pause_clients(milliseconds(300));
  const Stopwatch watch;
  CHECK(server.get("k") == std::nullopt);
  CHECK(watch.elapsed() >= milliseconds(200));
  Run other = Launch({"redis-cli", "-p", std::to_string(server.port()), "blpop", "x", "0"}).start();
  REQUIRE(
      wait_until([&server] { return server.calls("blpop") > 0 || server.other_clients() > 0; }));
  server.disconnect_clients();
  CHECK(wait_until([&server] { return server.other_clients() == 0; }));
}

/// The output of `redis-cli ping` with a timeout of `seconds`.
std::string ping(std::uint16_t port, const std::string& seconds = "20") {
  return Launch({"timeout", seconds, "redis-cli", "-p", std::to_string(port), "ping"}).run().out;
}

TEST_CASE("a proxy forwards traffic before, during and after a configured delay") {
  RedisServer server;
  Proxy proxy(server.port());
  CHECK(ping(proxy.port()) == "PONG\n");
  proxy.delay(milliseconds(150));
  const Stopwatch watch;
  CHECK(ping(proxy.port()) == "PONG\n");
  CHECK(watch.elapsed() >= milliseconds(300));
  proxy.pass();
  CHECK(ping(proxy.port()) == "PONG\n");
}

TEST_CASE("a frozen proxy delivers a request later, even if the client has disconnected") {
  RedisServer server;
  Proxy proxy(server.port());
  proxy.freeze();
  const std::string port = std::to_string(proxy.port());
  CHECK(Launch({"timeout", "0.5", "redis-cli", "-p", port, "set", "k", "v"}).run().out == "");
  CHECK(!server.exists("k"));
  proxy.pass();
  CHECK(wait_until([&server] { return server.exists("k"); }));
}

TEST_CASE("a proxy can drop requests, or forward them and drop only the replies") {
  RedisServer server;
  Proxy proxy(server.port());
  const std::string port = std::to_string(proxy.port());
  proxy.drop_all();
  CHECK(Launch({"timeout", "0.5", "redis-cli", "-p", port, "set", "a", "v"}).run().out == "");
  proxy.drop_replies();
  CHECK(Launch({"timeout", "0.5", "redis-cli", "-p", port, "set", "b", "v"}).run().out == "");
  proxy.pass();
  CHECK(ping(proxy.port()) == "PONG\n");
  CHECK(server.keys() == std::vector<std::string>{"b"});
}

TEST_CASE("a refusing proxy resets both established and new connections") {
  RedisServer server;
  Proxy proxy(server.port());
  const std::string port = std::to_string(proxy.port());
  Run established = Launch({"redis-cli", "-p", port, "blpop", "x", "0"}).start();
  REQUIRE(wait_until([&server] { return server.info("clients", "blocked_clients") == "1"; }));
  proxy.refuse();
  CHECK_EXIT(established.wait(), exit_with(1));
  CHECK(ping(proxy.port()) == "");
  proxy.pass();
  CHECK(ping(proxy.port()) == "PONG\n");
}

TEST_CASE("a test network can partition one host from one server and then heal") {
  SKIP_UNLESS(can_unshare());
  Network network;
  RedisServer server(
      {.port = 6379, .addresses = {Network::address(2)}, .under = network.on_server_host()});
  const auto set_from = [&network](std::size_t host, const std::string& key) {
    return Launch({"timeout", "0.5", "redis-cli", "-h", Network::address(2), "set", key, "v"})
        .under(network.on_host(host))
        .run()
        .out;
  };
  CHECK(set_from(0, "a") == "OK\n");
  network.cut(0, 2);
  network.cut(1, 3);
  CHECK(set_from(0, "b") == "");
  CHECK(set_from(1, "c") == "OK\n");
  network.heal();
  CHECK(set_from(0, "d") == "OK\n");
  CHECK(server.keys() == std::vector<std::string>{"a", "c", "d"});
}

TEST_CASE("a test network leaves no processes when it goes out of scope") {
  SKIP_UNLESS(can_unshare());
  std::vector<pid_t> machines;
  {
    const Network network;
    machines = children_of(::getpid());
    CHECK(machines.size() == 1 + Network::kHosts);
  }
  for (const pid_t pid : machines) CHECK(!is_running(pid));
}

TEST_CASE("the fault proxy does not take a Pub/Sub message for a reply") {
  RedisServer server;
  FaultProxy proxy({&server});
  const std::string script = R"(
    exec 3<> "/dev/tcp/${1/://}"
    printf '*2\r\n$9\r\nSUBSCRIBE\r\n$4\r\nnews\r\n' >&3
    grep -q subscribe <&3
    redis-cli -u "$2" PUBLISH news hello
    printf '*1\r\n$11\r\nUNSUBSCRIBE\r\n' >&3
    sed /unsubscribe/q <&3)";

  const ProcessResult result = proxy.run(
      Launch({"bash", "-c", script, "bash", proxy.with_proxy_ports(server.name()), server.url()}));
  CHECK(contains(result.out, "hello"));
  CHECK(contains(result.out, "unsubscribe"));
}

}  // namespace
}  // namespace redlock::test
