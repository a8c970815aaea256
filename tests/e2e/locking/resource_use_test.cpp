// Resource use on the server and the host, measured by counters rather than by time.
#include <doctest/doctest.h>
#include <unistd.h>

#include <atomic>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

TEST_CASE("acquire and release take one request each") {
  RedisServer server;
  server.reset_counters();
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
  CHECK(server.script_calls() == 2);
  CHECK(server.calls("role") == 0);
  CHECK(server.calls("ping") == 0);
}

TEST_CASE("with 5 servers, acquire and release take one request per server in every run") {
  Quorum quorum(5);
  quorum.each(0, 5, [](RedisServer& server) { server.reset_counters(); });
  for (int run = 0; run < 3; ++run) {
    CHECK_EXIT(redlock(quorum, {"job", "sleep", "0.2"}).run(), exit_with(0));
  }
  quorum.each(0, 5, [](RedisServer& server) {
    // Agreeing on the fencing token takes no additional request.
    CHECK(server.script_calls() == 6);
    CHECK(server.calls("role") == 0);
  });
}

TEST_CASE("a run with --schedule sends no more commands than a run without") {
  const RedisServer server;
  std::atomic<int> commands = 0;
  const Gateway gateway(server.port(), [&commands](const Gateway::Command& command, bool) {
    ++commands;
    return command;
  });
  const auto commands_of = [&](const Launch& launch) {
    CHECK_EXIT(launch.run(), exit_with(0));
    return commands.exchange(0);
  };
  const auto yearly = [&gateway](const std::string& name) {
    return redlock({"-r", gateway.url(), "--schedule", "@yearly", name, "true"});
  };
  CHECK(commands_of(redlock({"-r", gateway.url(), "plain", "true"})) == 2);
  CHECK(commands_of(yearly("new")) == 2);
  // The run of the previous year is not counted, because it reports its clock as wrong.
  commands_of(yearly("old").env("LD_PRELOAD", RR_CLOCK_AHEAD).env("RR_AHEAD", "-31622400"));
  CHECK(commands_of(yearly("old")) == 2);
}

TEST_CASE("a run uses one connection") {
  RedisServer server;
  server.reset_counters();
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(0));
  // The test's own connection predates the reset and is not counted.
  CHECK(server.info("stats", "total_connections_received") == "1");
}

TEST_CASE("a lock is renewed every third of its TTL, with few wake-ups of runner and guard") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {"--ttl", "1500ms"}, {"await", dir.file("go")}).start();
  const pid_t guard = run.guard();
  REQUIRE(run.command() > 0);
  sleep_for(milliseconds(300));  // exclude startup from the measurement
  const char* switches = "voluntary_ctxt_switches";
  const long runner_before = status_number(run.pid(), switches);
  const long guard_before = status_number(guard, switches);
  server.reset_counters();
  const Stopwatch watch;
  REQUIRE(wait_until([&server] { return server.script_calls() >= 8; }));
  const auto intervals = watch.elapsed() / milliseconds(500);
  const long runner_switches = status_number(run.pid(), switches) - runner_before;
  const long guard_switches = status_number(guard, switches) - guard_before;
  CAPTURE(runner_switches);
  CAPTURE(guard_switches);
  CHECK(intervals >= 6);
  CHECK(intervals <= 12);
  CHECK(runner_switches <= 8 * 4);
  CHECK(guard_switches <= 8 * 2);
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("a run leaves no process or connection behind") {
  RedisServer server;
  Run run = redlock(server, {"job", "true"}).start();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(wait_until([&server] { return children_of(::getpid()) == std::vector{server.pid()}; }));
  CHECK(wait_until([&server] { return server.other_clients() == 0; }));
}

}  // namespace
}  // namespace redlock::test
