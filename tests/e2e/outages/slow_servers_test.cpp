// The job runs although the servers are slow, restarting or distant when it starts.
#include <doctest/doctest.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <atomic>
#include <cerrno>
#include <deque>
#include <string>
#include <vector>

#include "base/unique_fd.h"
#include "support/jobs/job_log.h"
#include "support/network/proxy.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// The hosts that cron starts for one occurrence of a job.
class Fleet {
 public:
  void start(Launch launch) {
    launch.args({"-q", "-E", "0", "--min-hold", "30s", dir_.path(), probe(), "enter", log_, "run"});
    runs_.push_back(launch.start());
  }
  void check_ran_once() {
    for (Run& run : runs_) CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(read_log(log_).size() == 1);
  }

 private:
  TempDir dir_;
  std::string log_ = dir_.file("log");
  std::vector<Run> runs_;
};

TEST_CASE("exactly one of three hosts runs the job after a server stall, with any TTL") {
  for (const int stall : {2'500, 6'000}) {
    CAPTURE(stall);
    RedisServer server;
    server.pause();
    std::deque<Fleet> fleets;
    for (const char* ttl : {"3s", "30s"}) {
      Fleet& fleet = fleets.emplace_back();
      for (int host = 0; host < 3; ++host) fleet.start(redlock(server, {"--ttl", ttl}));
    }
    sleep_for(milliseconds(stall));
    server.resume();
    for (Fleet& fleet : fleets) fleet.check_ran_once();
  }
}

TEST_CASE("each explicit timeout ends the wait for a stalled server, which is named as the cause") {
  RedisServer server;
  server.pause();
  for (const char* option : {"--connect-timeout", "--node-timeout", "-w"}) {
    CAPTURE(option);
    const ProcessResult result =
        redlock(server, {"-q", "-E", "0", option, "500ms", "job", "true"}).run();
    CHECK_EXIT(result, exit_with(69));
    CHECK_MESSAGE(contains(result.err, server.name() + ": " + phrase::kNoReply), result.err);
    CHECK(contains(result.err, "may have left a lock"));
    CHECK(result.elapsed < milliseconds(10'000));
  }
  CHECK_EXIT(redlock(server, {"--connect-timeout", "0", "job", "true"}).run(), exit_with(64));
}

TEST_CASE("a request that the server has rejected is not said to have left a lock") {
  for (const std::string setting : {"maxclients", "maxmemory", "min-replicas-to-write"}) {
    RedisServer server;
    server.command({"CONFIG", "SET", setting, "1"});
    const ProcessResult result =
        redlock(server, {"-q", "--connect-timeout", "500ms", "job", "true"}).run();
    CHECK_EXIT(result, exit_with(69));
    CHECK_MESSAGE(!contains(result.err, "may have left a lock"), result.err);
  }
}

TEST_CASE("a request may have left a lock if the connection is lost before its reply") {
  RedisServer server;
  server.command({"CLIENT", "PAUSE", "60000", "WRITE"});
  Run run = redlock(server, {"-q", "job", "true"}).start();
  run.run_until([&] { return server.info("clients", "blocked_clients") != "0"; });

  server.kill9();
  CHECK_EXIT(run.wait(), exit_with(69));
  CHECK_MESSAGE(contains(run.err(), "may have left a lock"), run.err());
}

TEST_CASE("a request may have left a lock although the server rejects all later ones") {
  RedisServer server;
  std::atomic<bool> has_written = false;
  const Gateway gateway(server.port(), [&has_written](const Gateway::Command& command, bool) {
    if (has_written) return Gateway::failing_command("LOADING Redis is loading the dataset");
    has_written = command[0] == "EVAL";
    return command;
  });

  const ProcessResult result = redlock({"-r", gateway.url(), "--wait-replicas", "1",
                                        "--connect-timeout", "500ms", "job", "true"})
                                   .run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(server.exists(kJobKey));
  CHECK_MESSAGE(contains(result.err, "may have left a lock"), result.err);
}

TEST_CASE("--status does not wait the full connect timeout for an unresponsive minority") {
  Quorum quorum(3);
  quorum[0].pause();
  CHECK_EXIT(redlock(quorum, {"--ttl", "3s", "--connect-timeout", "inf", "--status", "job"}).run(),
             exit_with(0));
}

TEST_CASE("a refused connection is retried") {
  RedisServer server;
  server.stop();
  Run run = redlock(server, {"-vv", "job", "true"}).start();
  run.run_until([&] { return contains(run.err(), "connection refused"); });
  server.restart();
  CHECK_EXIT(run.wait(), exit_with(0));
}

/// Connects to the Unix socket of a paused server until its listen queue is full. A connection
/// stays in that queue after it is closed.
void fill_listen_queue(const RedisServer& server) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string path = replace_all(server.socket_url(), "unix://", "");
  path.copy(address.sun_path, sizeof address.sun_path - 1);

  REQUIRE(wait_until([&address] {
    const UniqueFd client(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0));
    return ::connect(client.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 &&
           errno == EAGAIN;
  }));
}

TEST_CASE("a Unix socket with a full listen queue is waited for, also with --on-error run") {
  RedisServer server({.arguments = {"--tcp-backlog", "8"}});
  const auto launch = [&server](const std::string& on_error, const std::string& option) {
    return redlock({"-r", server.socket_url(), option, "--on-error", on_error, on_error, "-c",
                    "echo ${REDLOCK_TOKEN:+locked}"});
  };
  server.pause();
  fill_listen_queue(server);

  // The stall outlasts the second for which a refused connection is retried.
  std::vector<Run> runs;
  for (const char* on_error : {"fail", "run"}) {
    Run& run = runs.emplace_back(launch(on_error, "-vv").start());
    run.run_until([&run] { return !run.err().empty(); });
  }
  sleep_for(milliseconds(2'000));

  const ProcessResult limited = launch("fail", "--connect-timeout=500ms").run();
  CHECK_EXIT(limited, exit_with(69));
  CHECK_MESSAGE(contains(limited.err, "the listen queue is full"), limited.err);

  server.resume();
  for (Run& run : runs) {
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.out() == "locked\n");
  }
}

TEST_CASE("a missing Unix socket is not waited for until the connect timeout") {
  const TempDir dir;
  const ProcessResult result = redlock({"-r", "unix://" + dir.file("none"), "job", "true"}).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(result.elapsed < milliseconds(10'000));
}

TEST_CASE("after a lost reply the job runs, and leaves neither a lock nor an open record") {
  RedisServer server;
  Proxy proxy(server.port());
  proxy.drop_replies();
  Run run = redlock({"-r", proxy.url(), "job", "true"}).start();
  run.run_until([&] { return server.exists(kJobKey); });
  proxy.refuse();
  sleep_for(milliseconds(2'000));
  proxy.pass();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(only_records_left(server));
  CHECK(!contains(server.get(kJobHistory).value_or("running"), "running"));
}

TEST_CASE("a server that is loading is waited for, also with --wait-replicas") {
  RedisServer server;
  std::atomic<bool> loading = true;
  const Gateway gateway(server.port(), [&](const Gateway::Command& command, bool) {
    if (loading) return Gateway::failing_command("LOADING Redis is loading the dataset in memory");
    return command.front() == "WAIT" ? Gateway::Command{"EVAL", "return 1", "0"} : command;
  });
  Run plain = redlock({"-r", gateway.url(), "one", "true"}).start();
  Run replicated = redlock({"-r", gateway.url(), "--wait-replicas", "1", "two", "true"}).start();
  sleep_for(milliseconds(2'000));
  loading = false;
  CHECK_EXIT(plain.wait(), exit_with(0));
  CHECK_EXIT(replicated.wait(), exit_with(0));
}

TEST_CASE("a replica that is about to be promoted is waited for") {
  const ReservedPort dead_master;
  RedisServer server;
  server.command({"REPLICAOF", "127.0.0.1", std::to_string(dead_master.number())});
  Run run = redlock(server, {"job", "true"}).start();
  sleep_for(milliseconds(2'000));
  server.command({"REPLICAOF", "NO", "ONE"});
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("three distant sites, each with a host and a server, miss no run") {
  Quorum servers(3);
  std::deque<Proxy> remote;
  for (std::size_t i = 0; i < servers.size(); ++i) remote.emplace_back(servers[i].port());
  for (const int round_trip : {80, 200, 400}) {
    CAPTURE(round_trip);
    for (Proxy& proxy : remote) proxy.delay(milliseconds(round_trip / 2));
    std::deque<Fleet> fleets(full_or_quick(50U, 10U));
    for (Fleet& fleet : fleets) {
      for (std::size_t site = 0; site < servers.size(); ++site) {
        for (std::size_t i = 0; i < servers.size(); ++i) {
          servers.set_url(i, i == site ? servers[i].url() : remote[i].url());
        }
        fleet.start(redlock(servers, {}));
      }
      sleep_for(milliseconds(30));
    }
    for (Fleet& fleet : fleets) fleet.check_ran_once();
  }
}

}  // namespace
}  // namespace redlock::test
