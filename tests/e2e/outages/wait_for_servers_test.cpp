// A scheduled run, or one with --connect-timeout, waits for servers that are unavailable.
#include <doctest/doctest.h>

#include <algorithm>
#include <list>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/recipes_zone.h"
#include "support/processes/terminal.h"
#include "support/program/phrases.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::outage {
namespace {

using Args = std::vector<std::string>;

/// Longer than the retries of a run that does not wait for its servers.
constexpr milliseconds kOutage{2500};

/// A run at its scheduled time.
Launch nightly(const OnceJob& job, Args options, const NightlyZones& zones) {
  options.insert(options.end(), {"--schedule", "30 2 * * *"});
  return job.launch(options).env("TZ", zones.first_night());
}

/// Three runs with -q, and one that shows its messages.
class Fleet {
 public:
  Fleet(const OnceJob& job, const Args& options) : job_(job) {
    const NightlyZones zones;
    Args quiet = options;
    quiet.insert(quiet.end(), {"-q", "-E", "0"});
    for (int i = 0; i < 3; ++i) runs_.push_back(nightly(job, quiet, zones).start());
    runs_.push_back(nightly(job, options, zones).start());
  }

  void wait_for_message(const std::string& text) {
    Run& verbose = runs_.back();
    verbose.run_until([&] { return contains(verbose.err(), text); });
    CHECK(contains(verbose.err(), phrase::kWaitingUpTo));
  }

  void check_one_silent_start() {
    runs_.back().wait();
    runs_.pop_back();
    for (Run& run : runs_) {
      CHECK_EXIT(run.wait(), exit_with(0));
      CHECK(run.err() == "");
    }
    CHECK_SAFETY(std::ranges::count(job_.starts(), ';') <= 1);
    CHECK(std::ranges::count(job_.starts(), ';') == 1);
  }

 private:
  const OnceJob& job_;
  std::list<Run> runs_;
};

TEST_CASE("a scheduled job runs once and silently after a restart, even with a shorter -w") {
  for (const Args& options : {Args{}, Args{"-w", "0.5"}}) {
    RedisServer server({.persistent = true});
    const OnceJob job(server);
    server.stop();
    Fleet fleet(job, options);
    fleet.wait_for_message(server.name() + ": connection refused");
    sleep_for(kOutage);
    server.restart();
    fleet.check_one_silent_start();
  }
}

TEST_CASE("a run that starts late survives a restart, and with -q says so only on a terminal") {
  RedisServer server({.persistent = true});
  const OnceJob job(server);
  server.stop();
  const NightlyZones zones;
  const Launch late = nightly(job, {"-q", "-E", "0"}, zones).env("TZ", zones.first_morning());
  Run timer = late.start();
  const Terminal terminal;
  Run person = Launch(late).on_terminal(terminal.path()).start();
  std::string shown;
  CHECK(
      wait_until([&] { return contains(shown += terminal.shown(), phrase::kWaitingUpTo + "5m"); }));

  sleep_for(kOutage);
  server.restart();
  CHECK_EXIT(timer.wait(), exit_with(0));
  CHECK_EXIT(person.wait(), exit_with(0));
  CHECK(timer.err() == "");
  CHECK(std::ranges::count(job.starts(), ';') == 1);
}

TEST_CASE("a scheduled job waits until restarted servers have reached --min-uptime") {
  Quorum quorum(3);
  quorum.use_default_min_uptime();
  const OnceJob job(quorum.arguments());
  Fleet fleet(job, {"--min-uptime", "6s"});
  fleet.wait_for_message("--min-uptime excludes it");
  fleet.check_one_silent_start();
}

TEST_CASE("a scheduled job runs after a Sentinel failover, and the Sentinels are not flooded") {
  SentinelGroup group;
  const OnceJob job({"-r", group.url()});
  RedisServer& old = group.master();
  old.kill9();
  Fleet fleet(job, {});
  fleet.wait_for_message("connection refused");
  sleep_for(kOutage);
  RedisServer& sentinel = group.sentinel(0);
  const auto connections = [&] {
    return std::stoll(sentinel.info("stats", "total_connections_received"));
  };
  const long long before = connections();
  const auto start = std::chrono::steady_clock::now();
  sleep_for(kOutage);
  const long long count = connections() - before;
  // Each of the four runs waits at least 250 ms between its attempts.
  CHECK(count <= 4 * ((std::chrono::steady_clock::now() - start) / milliseconds(250) + 2));
  group.next_master(old);
  fleet.check_one_silent_start();
}

TEST_CASE("--connect-timeout covers a refused connection for any run") {
  RedisServer server;
  const OnceJob job(server);
  server.stop();
  const ProcessResult expired = job.launch({"-q", "--connect-timeout", "2s"}).run();
  CHECK_EXIT(expired, exit_with(69));
  CHECK(expired.elapsed >= milliseconds(2000));
  CHECK(contains(expired.err, "(--connect-timeout): cannot get the lock"));

  Run plain = job.launch({"--connect-timeout", "1m"}).start();
  Run late = job.launch({"--connect-timeout", "1m", "-w", "1", "--schedule", "30 2 * * *"})
                 .env("TZ", NightlyZones().first_morning())
                 .start();
  sleep_for(kOutage);
  CHECK_FALSE(late.ended());
  late.signal(SIGTERM);
  CHECK_EXIT(late.wait(), killed_by(SIGTERM));
  server.restart();
  CHECK_EXIT(plain.wait(), exit_with(0));
  CHECK(plain.err() == "redlock-run: job: " + phrase::kWaitingUpTo +
                           "1m00s for the server: " + server.name() + ": connection refused\n");
}

TEST_CASE("the wait for the servers ends at --max-delay with an error") {
  const ReservedPort port;
  const OnceJob job({"-r", "redis://127.0.0.1:" + std::to_string(port.number())});
  const ProcessResult result = nightly(job, {"-q", "--max-delay", "4s"}, NightlyZones()).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK(contains(result.err, " (--max-delay): cannot get the lock"));
  CHECK(contains(result.err, "connection refused"));
}

TEST_CASE("--on-error run starts COMMAND before --max-delay, in spite of longer limits") {
  RedisServer hanging;
  hanging.pause();
  const ReservedPort port;
  for (const std::string& url :
       {hanging.url(), "redis://127.0.0.1:" + std::to_string(port.number())}) {
    for (const char* limit : {"--connect-timeout", "-w"}) {
      const OnceJob job({"-r", url, "--on-error", "run", limit, "1h"});
      const ProcessResult result = nightly(job, {"-q", "--max-delay", "4s"}, NightlyZones()).run();
      CHECK_EXIT(result, exit_with(0));
      CHECK(contains(result.err, " (--max-delay): cannot get the lock"));
      CHECK(job.starts() != "");
    }
  }
}

TEST_CASE("with an unlimited timeout, a run answers soon after its servers return") {
  Quorum quorum(3, [](std::size_t) { return Quorum::Options{.persistent = true}; });
  const OnceJob job(quorum.arguments());
  Run holder = job.hold({"--ttl", "1h"});
  REQUIRE(wait_until([&] { return quorum[0].exists(kJobKey) && quorum[1].exists(kJobKey); }));
  for (const std::size_t i : {0U, 1U}) quorum[i].stop();
  Run run = job.launch({"-n", "--connect-timeout", "inf", "--once-for", "1"}).start();
  run.run_until([&run] { return contains(run.err(), "waiting for a quorum of the servers"); });
  for (const std::size_t i : {0U, 1U}) quorum[i].restart();
  CHECK_EXIT(run.wait(), exit_with(75));
}

// Launch::run() fails the test long before five minutes have passed.
TEST_CASE("a late poll and --on-error do not wait for the servers") {
  const ReservedPort port;
  const OnceJob job({"-r", "redis://127.0.0.1:" + std::to_string(port.number())});
  const NightlyZones zones;
  CHECK_EXIT(nightly(job, {"--attempts", "3"}, zones).env("TZ", zones.first_morning()).run(),
             exit_with(69));
  CHECK_EXIT(nightly(job, {"--on-error", "skip"}, zones).run(), exit_with(75));
  CHECK(job.starts() == "");
  CHECK_EXIT(nightly(job, {"--on-error", "run"}, zones).run(), exit_with(0));
  CHECK(job.starts() != "");
}

TEST_CASE("a scheduled run does not retry a wrong password, even if one server is down") {
  for (const std::size_t servers : {1U, 3U}) {
    Quorum quorum(servers, [](std::size_t) { return Quorum::Options{.password = "right"}; });
    if (servers > 1) quorum[0].stop();
    const OnceJob job(quorum.arguments());
    CHECK_EXIT(nightly(job, {}, NightlyZones()).env("REDLOCK_RUN_PASSWORD", "wrong").run(),
               exit_with(77));
  }
}

TEST_CASE("a scheduled run does not retry an invalid occurrence record") {
  RedisServer server;
  server.set(kJobRecord, "other data");
  const ProcessResult result = nightly(OnceJob(server), {}, NightlyZones()).run();
  CHECK_EXIT(result, exit_with(69));
  CHECK_FALSE(contains(result.err, "waiting"));
}

}  // namespace
}  // namespace redlock::test::outage
