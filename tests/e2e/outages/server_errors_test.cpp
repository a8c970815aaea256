// Exit status, error message and cleanup when a server fails or rejects the request.
#include <doctest/doctest.h>
#include <signal.h>

#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/servers/fake_redis.h"

namespace redlock::test {
namespace {

std::string address(std::uint16_t port) {
  return "127.0.0.1:" + std::to_string(port);
}

/// Runs `launch` and checks that it exits with `code` without running COMMAND. Returns the result
/// for further checks.
ProcessResult check_exits_before_command(Launch launch, int code) {
  const TempDir dir;
  ProcessResult result = launch.args({"job", "touch", dir.file("ran")}).run();

  CHECK_EXIT(result, exit_with(code));
  CHECK(!exists(dir.file("ran")));
  CHECK(result.out == "");
  CHECK(result.err.find("redlock-run: ") == 0);
  return result;
}

TEST_CASE("a refused connection exits 69 promptly and reports the address and the reason") {
  const ReservedPort port;
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", "redis://" + address(port.number())}), 69);
  CHECK(contains(result.err, address(port.number())));
  CHECK(contains(result.err, "refused"));
  CHECK(result.elapsed < milliseconds(3'000));
}

TEST_CASE("a connection to itself counts as refused, and does not block the server's port") {
  SKIP_UNLESS(can_unshare());
  // The server's port is the only one for clients. After the run, no socket may be left.
  const std::string script = R"(
    ip link set lo up && echo 40000 40000 >/proc/sys/net/ipv4/ip_local_port_range || exit
    "$@"
    status=$?
    tail -n +2 /proc/net/tcp
    exit $status)";
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", "redis://" + address(40000)})
                                     .under(unshare_command({"--net", "sh", "-c", script, "sh"})),
                                 69);
  CHECK(contains(result.err, "connection refused"));
}

TEST_CASE("an unresolvable host name exits 69 and is reported") {
  SKIP_UNLESS(can_unshare());
  // The network namespace keeps the DNS query on this host.
  const ProcessResult result = check_exits_before_command(
      redlock({"-r", "redis://no-such-host.invalid", "--connect-timeout", "1s"})
          .under(unshare_command({"--net"})),
      69);
  CHECK(contains(result.err, "no-such-host.invalid"));
}

TEST_CASE("an unresponsive server times out with 69 and has no lock key after it resumes") {
  RedisServer server;
  server.pause();
  const ProcessResult result =
      check_exits_before_command(redlock(server, {"--connect-timeout", "1s"}), 69);
  CHECK(contains(result.err, address(server.port())));
  CHECK(result.elapsed < milliseconds(5'000));
  server.resume();
  // Once all other clients have disconnected, all their requests have been executed.
  CHECK(wait_until([&server] { return server.other_clients() == 0; }));
  CHECK(only_records_left(server));
}

TEST_CASE("a server that hangs during the wait has no lock key after it resumes") {
  RedisServer server;
  server.set_px(kJobKey, "holder", 2'000);
  server.reset_counters();
  Run waiter = redlock(server, {"--ttl", "60s", "-w", "3s", "job", "true"}).start();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  server.pause();  // the holder's lease expires during the pause
  CHECK(waiter.wait().termination != exit_with(0));
  server.resume();
  CHECK(wait_until([&server] { return server.other_clients() == 0; }));
  CHECK(wait_until([&server] { return server.get(kJobKey) != "holder"; }));
  CHECK(only_records_left(server));
}

TEST_CASE("a signal terminates the runner promptly while the server hangs, leaving no lock key") {
  RedisServer server;
  server.pause();
  Run run = redlock(server, {"--ttl", "60s", "-w", "60s", "job", "true"}).start();
  sleep_for(milliseconds(200));
  run.signal(SIGTERM);
  const Stopwatch since;
  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  CHECK(since.elapsed() < milliseconds(4'000));
  server.resume();
  CHECK(wait_until([&server] { return server.other_clients() == 0; }));
  CHECK(only_records_left(server));
}

TEST_CASE("a release timeout reports the server and when the lock will expire") {
  RedisServer server;
  const ProcessResult result =
      redlock(server, {"--ttl", "5s", "job", "sh", "-c",
                       "kill -STOP " + std::to_string(server.pid()) + "; exit 4"})
          .run();
  CHECK_EXIT(result, exit_with(4));
  CHECK(result.err.find("redlock-run: job: " + phrase::kNotReleased + ": " + server.name() + ": " +
                        phrase::kNoReply) == 0);
  CHECK(contains(result.err, "the lock expires automatically within 5"));
}

TEST_CASE("a wrong password exits 77 and is not printed") {
  RedisServer server({{}, "s3cret", 0});
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", server.url(":wr0ng")}), 77);
  CHECK(contains(result.err, address(server.port())));
  CHECK(contains(result.err, "access refused"));
  CHECK(!contains(result.err, "wr0ng"));
}

TEST_CASE("a wrong password exits 77 immediately, even with -w") {
  RedisServer server({{}, "s3cret", 0});
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", server.url(":wr0ng"), "-w", "60s"}), 77);
  CHECK(result.elapsed < milliseconds(5'000));
}

TEST_CASE("a missing password exits 77") {
  RedisServer server({{}, "s3cret", 0});
  const ProcessResult result = check_exits_before_command(redlock(server, {}), 77);
  CHECK(contains(result.err, "password"));
}

TEST_CASE("a missing password with --slots exits 77 without retrying") {
  RedisServer server({{}, "s3cret", 0});
  const std::string url = "redis://" + server.name();
  server.reset_counters();
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", url, "--slots", "2", "-w", "30s"}), 77);
  CHECK(contains(result.err, "use --password-file, or a URL in the configuration file)"));
  CHECK(result.elapsed < milliseconds(10'000));
  CHECK(std::stoi(server.info("stats", "total_connections_received")) < 10);
}

TEST_CASE("a maxclients error received before authentication exits 69 and is reported") {
  RedisServer server({.arguments = {"--maxclients", "1"}, .password = "s3cret"});
  const TempDir dir;
  const std::string file = dir.write("password", "s3cret");
  const std::string url = "redis://" + server.name();
  // The fixture uses the only allowed connection.
  REQUIRE(server.keys().empty());
  const ProcessResult result = check_exits_before_command(
      redlock({"-r", url, "--password-file", file, "--connect-timeout", "1s"}), 69);
  CHECK(contains(result.err, "max number of clients"));
}

TEST_CASE("an unknown user exits 77") {
  RedisServer server;
  check_exits_before_command(redlock({"-r", server.url("nobody:pw")}), 77);
}

TEST_CASE("a missing scripting permission exits 77 and is reported") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "-@scripting"});
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", server.url("app:pw")}), 77);
  CHECK(contains(result.err, "eval"));
}

TEST_CASE("a missing key permission exits 77") {
  RedisServer server;
  server.command({"ACL", "SETUSER", "app", "on", ">pw", "~other:*", "+@all"});
  check_exits_before_command(redlock({"-r", server.url("app:pw")}), 77);
}

TEST_CASE("a user with only the documented permissions can acquire, renew and release") {
  RedisServer server;
  const TempDir dir;
  const Reply reply =
      server.command({"ACL", "SETUSER", "app", "on", ">pw", "~lock:*", "~{lock:*", "+eval",
                      "+evalsha", "+set", "+get", "+del", "+pexpire", "+pttl", "+time", "+role"});
  REQUIRE(reply.text == "OK");
  Run run = redlock({"-r", server.url("app:pw"), "--ttl", "2s", "job", probe(), "await",
                     dir.file("go"), "exit", "7"})
                .start();
  REQUIRE(wait_until([&server] { return server.exists(kJobKey); }));
  CHECK(holds_for(milliseconds(4'000), [&server] { return server.exists(kJobKey); }));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(7));
  CHECK(run.err() == "");
  CHECK(only_records_left(server));
}

TEST_CASE("an out-of-range database number exits 78") {
  RedisServer server;
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", server.url("", "/99")}), 78);
  CHECK(contains(result.err, "database number"));
}

TEST_CASE("inspection reports a missing password and a wrong database like a run") {
  const RedisServer server({.password = "s3cret"});
  const std::vector<std::vector<std::string>> actions{{"--status", "job"},
                                                      {"--history", "job"},
                                                      {"--history"},
                                                      {"--list"},
                                                      {"--break", "job", "--yes"},
                                                      {"--forget", "job", "--yes"},
                                                      {"--pause", "1h", "job"},
                                                      {"--resume", "job"}};
  for (const std::vector<std::string>& action : actions) {
    CAPTURE(action);
    const ProcessResult denied = redlock({"-r", server.url()}).args(action).run();
    CHECK_EXIT(denied, exit_with(77));
    CHECK(contains(denied.out + denied.err, "the server " + phrase::kRequiresPassword));
    CHECK_EXIT(redlock({"-r", server.url(":s3cret", "/99")}).args(action).run(), exit_with(78));
  }
}

TEST_CASE("an out-of-memory error exits 69 and is reported") {
  RedisServer server({{"--maxmemory", "1"}, "", 0});
  const ProcessResult result = check_exits_before_command(redlock(server, {}), 69);
  CHECK(contains(result.err, "memory"));
  CHECK(server.keys().empty());
}

TEST_CASE("a read-only replica error exits 69 and is reported") {
  RedisServer master({{"--repl-diskless-sync-delay", "0"}});
  RedisServer replica({{"--replicaof", "127.0.0.1 " + std::to_string(master.port())}, "", 0});
  REQUIRE(
      wait_until([&replica] { return replica.info("replication", "master_link_status") == "up"; }));
  const ProcessResult result =
      check_exits_before_command(redlock(replica, {"--connect-timeout", "1s"}), 69);
  CHECK(contains(result.err, "replica"));
  CHECK(master.keys().empty());
}

TEST_CASE("a NOREPLICAS error exits 69 and is reported") {
  RedisServer server({{"--min-replicas-to-write", "1"}, "", 0});
  const ProcessResult result =
      check_exits_before_command(redlock(server, {"--connect-timeout", "1s"}), 69);
  CHECK(contains(result.err, "NOREPLICAS"));
}

TEST_CASE("a redis:// URL that points to a Sentinel exits 78 and is diagnosed") {
  RedisServer master;
  const TempDir dir;
  const std::string config = dir.write(
      "sentinel.conf", "sentinel monitor m 127.0.0.1 " + std::to_string(master.port()) + " 1\n");
  const ReservedPort port;
  const std::string number = std::to_string(port.number());
  const Run sentinel =
      Launch({"redis-server", config, "--sentinel", "--port", number, "--bind", "127.0.0.1"})
          .start();
  const std::string own = "process_id:" + std::to_string(sentinel.pid()) + "\r";
  REQUIRE(wait_until([&number, &own] {
    return contains(Launch({"redis-cli", "-p", number, "info", "server"}).run().out, own);
  }));
  const ProcessResult result =
      check_exits_before_command(redlock({"-r", "redis://127.0.0.1:" + number}), 78);
  CHECK(contains(result.err, "entinel"));
}

TEST_CASE("a server that does not use the Redis protocol is rejected and its address reported") {
  const FakeRedis http([](const FakeRedis::Command&) {
    return FakeResponse{.bytes = "HTTP/1.1 400 Bad Request\r\n\r\n", .close = true};
  });
  const ProcessResult result = redlock({"-r", http.url(), "job", "true"}).run();
  const bool refused = result.termination == exit_with(69) || result.termination == exit_with(78);
  CHECK_MESSAGE(refused, result.termination);
  CHECK(contains(result.err, "127.0.0.1:" + std::to_string(http.port())));
}

}  // namespace
}  // namespace redlock::test
