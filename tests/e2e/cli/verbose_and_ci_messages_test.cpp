// Messages that appear in CI or with -v, but must not cause cron mail.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <string>

#include "support/base/text.h"
#include "support/processes/process.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

TEST_CASE("a short wait logs one line if CI is set, and nothing otherwise") {
  RedisServer server;
  const TempDir dir;
  Run holder = probe_job(server, {}, {"await", dir.file("go")}).start();
  holder.run_until([&] { return server.exists(kJobKey); });
  const auto waiter = [&] { return redlock(server, {"-w", "10m", "job", "true"}); };
  std::array silent{waiter().start(), waiter().env("CI", "").start(),
                    waiter().env("CI", "false").start(), waiter().env("CI", "0").start(),
                    redlock(server, {"-q", "-w", "10m", "job", "true"}).env("CI", "true").start()};
  REQUIRE(wait_until([&] { return server.command({"ZCARD", "{lock:job}:waiters"}).integer == 5; }));

  Run piped = waiter().env("CI", "true").start();
  piped.run_until([&] {
    return contains(piped.err(), " of 10m00s (at most 5 runs ahead): " + phrase::kHeldBy);
  });
  // This takes another second, in which `piped` must not repeat its line.
  const Terminal terminal;
  Run on_terminal =
      waiter().env("CI", "1").env("TERM", "xterm").on_terminal(terminal.path()).start();
  std::string shown;
  on_terminal.run_until([&] { return contains(shown += terminal.shown(), "\n"); });
  CHECK(contains(shown, phrase::kWaitingFor));

  touch(dir.file("go"));
  CHECK_EXIT(piped.wait(), exit_with(0));
  CHECK(std::ranges::count(piped.err(), '\n') == 1);
  for (Run& run : silent) {
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.err() == "");
  }
}

TEST_CASE("a pipeline's log has the holder's note in the first message and in the refusal") {
  RedisServer server;
  const TempDir dir;
  const std::string url = "https://ci.example.com/shop/-/jobs/17";
  Run holder = probe_job(server, {"--note", url}, {"await", dir.file("go")}).start();
  holder.run_until([&] { return server.exists(kJobKey); });
  const auto waiter = [&] { return redlock(server, {"-w", "3s"}).env("CI", "true"); };
  const auto check_log = [&url](Run& run, const std::string& ahead) {
    CHECK_EXIT(run.wait(), exit_with(75));
    const std::vector<std::string> lines = lines_of(run.err());
    REQUIRE(lines.size() >= 2);
    CHECK(contains(lines[0], " of 3.0s" + ahead + ": " + phrase::kHeldBy));
    CHECK(lines[0].ends_with("; note: " + url));
    CHECK_FALSE(contains(lines[0], "lease ends"));
    CHECK(contains(lines[1], "gave up after "));
    CHECK(contains(lines[1], ", lease ends in "));
    CHECK(lines[1].ends_with("; note: " + url));
  };
  Run first = waiter().args({"job", "true"}).start();
  first.run_until([&] { return server.exists("{lock:job}:waiters"); });
  // Only one of the runs that drop an occurrence reports the incident, which names the holder too.
  Run second = waiter().args({"--once-for", "v1", "job", "true"}).start();
  check_log(first, "");
  check_log(second, " (at most 1 run ahead)");
  touch(dir.file("go"));
  CHECK_EXIT(holder.wait(), exit_with(0));
}

TEST_CASE("a run far back in the queue still names the holder between its polls") {
  RedisServer server;
  const TempDir dir;
  Run holder = probe_job(server, {"--ttl", "3s"}, {"await", dir.file("go")}).start();
  holder.run_until([&] { return server.exists(kJobKey); });
  const Launch waiter = redlock(server, {"-w", "10m", "job", "true"});
  const std::array ahead{waiter.start(), waiter.start(), waiter.start(), waiter.start()};
  REQUIRE(wait_until([&] { return server.command({"ZCARD", "{lock:job}:waiters"}).integer == 4; }));
  const Terminal terminal;
  terminal.resize(24, 200);
  const Run last = Launch(waiter).env("TERM", "xterm").on_terminal(terminal.path()).start();
  std::string shown;
  CHECK(
      wait_until([&] { return contains(shown += terminal.shown(), " ago, " + phrase::kHeldBy); }));
  CHECK_MESSAGE(!contains(shown, "another client"), shown);
}

TEST_CASE("a daemon that outlives the job is reported only with -v") {
  RedisServer server;
  for (const bool verbose : {true, false}) {
    CAPTURE(verbose);
    Launch launch = redlock(server, {});
    if (verbose) launch.args({"-v"});
    const ProcessResult result =
        launch.args({"job", "sh", "-c", "setsid sleep 60 & echo $!"}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(only_records_left(server));
    const pid_t daemon = std::stoi(result.out);
    REQUIRE(is_running(daemon));
    ::kill(daemon, SIGKILL);
    const std::string message = "keep running without the lock: pid " + std::to_string(daemon);
    CHECK_MESSAGE((verbose ? contains(result.err, message) : result.err.empty()), result.err);
  }
}

TEST_CASE("a background process that the run waits for is not reported as a daemon") {
  const RedisServer server;
  const ProcessResult result = redlock(server, {"-v", "job", "sh", "-c", "sleep 0.05 &"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(!contains(result.err, "daemonized"));
}

}  // namespace
}  // namespace redlock::test
