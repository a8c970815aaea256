// With --ttl auto, the default, a scheduled job survives an outage that a TTL of 30 s does not.
#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "e2e/once_job.h"
#include "e2e/recipes_zone.h"
#include "support/network/proxy.h"
#include "support/processes/process.h"
#include "support/runner/test_size.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test::auto_ttl {
namespace {

using Args = std::vector<std::string>;

/// The README's nightly job, at its scheduled time.
class NightlyJob {
 public:
  explicit NightlyJob(const std::string& url, const Args& options = {})
      : job({"-r", url}), url_(url), options_(options) {}

  Launch launch(const std::string& script = "true") const {
    Args options = options_;
    options.insert(options.end(), {"-q", "--schedule", "30 2 * * *"});
    return job.launch(options, script).env("TZ", zones_.first_night());
  }

  /// Returns once COMMAND has started. It ends after `job.finish()`.
  Run hold(const std::string& script = OnceJob::kBlock) const {
    Run run = launch(script).env("REDLOCK_RUN_REDIS", url_).start();
    run.run_until([this] { return !job.starts().empty(); });
    return run;
  }

  /// Checks that `run` ends silently, and that its success keeps another host from repeating it.
  void check_success(Run& run) const {
    job.finish();
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.err() == "");
    CHECK_EXIT(launch().run(), exit_with(0));
    CHECK_SAFETY(std::ranges::count(job.starts(), ';') <= 1);
    CHECK(std::ranges::count(job.starts(), ';') == 1);
  }

  const OnceJob job;

 private:
  const std::string url_;
  const Args options_;
  const NightlyZones zones_;
};

// The outages take half a minute, so they share one case.
TEST_CASE("jobs survive outages that last longer than a TTL of 30 s") {
  SKIP_UNLESS(full_size());
  RedisServer rebooting({.persistent = true});
  RedisServer healthy;
  Proxy network(healthy.port());
  SentinelGroup group;
  group.set_down_after(milliseconds(30'000));  // the default of Sentinel
  RedisServer& old_master = group.master();

  const NightlyJob running(rebooting.url());
  const NightlyJob ending(rebooting.url("", "/1"), {"--attempts", "3", "-w", "2h"});
  const NightlyJob nesting(rebooting.url("", "/2"));
  const NightlyJob signalled(rebooting.url("", "/4"));
  const NightlyJob with_short_ttl(rebooting.url("", "/3"), {"--ttl", "30s"});
  const NightlyJob locking(rebooting.url("", "/5"));
  const NightlyJob retried(rebooting.url("", "/6"), {"--attempts", "2"});
  const NightlyJob partitioned(network.url());
  const NightlyJob failing_over(group.url(), {"--wait-replicas", "1"});
  const TempDir directory;
  const std::string joined = directory.file("joined");
  const std::string nested_script = "touch " + joined + "; " + OnceJob::kBlock;

  Run running_run = running.hold();
  Run ending_run = ending.hold();
  Run waiter = ending.launch().start();
  Run nesting_run = nesting.hold(binary() + " -q job sh -c '" + nested_script + R"(' "$0")");
  nesting_run.run_until([&] { return exists(joined); });
  Run locking_run = locking.hold(binary() + " -q db sh -c 'touch " + directory.file("locked") +
                                 "; " + OnceJob::kBlock + R"(' "$0")");
  locking_run.run_until([&] { return exists(directory.file("locked")); });
  Run retried_run = retried.hold();
  Run partitioned_run = partitioned.hold();
  Run failover_run = failing_over.hold();
  Run signalled_run = signalled.hold();
  Run short_run = with_short_ttl.hold();
  REQUIRE(wait_until(
      [&] { return group.server(1).exists(kJobKey) && group.server(2).exists(kJobKey); }));

  rebooting.stop();
  network.drop_all();
  old_master.kill9();
  const auto short_expiry = std::chrono::steady_clock::now() + std::chrono::seconds(31);
  ending.job.finish();
  const pid_t command = signalled_run.command();
  signalled.job.finish();
  REQUIRE(wait_until([command] { return !is_running(command); }));
  sleep_for(milliseconds(1000));
  signalled_run.signal(SIGTERM);
  CHECK_EXIT(short_run.wait(milliseconds(60'000)), exit_with(122));
  sleep_for(
      std::chrono::duration_cast<milliseconds>(short_expiry - std::chrono::steady_clock::now()));
  CHECK_SAFETY(healthy.exists(kJobKey));
  CHECK_EXIT(signalled_run.wait(), exit_with(0));
  CHECK(contains(signalled_run.err(), "cannot record the success"));
  rebooting.restart();
  network.pass();
  REQUIRE(wait_until([&] { return &group.master() != &old_master; }));

  CHECK_EXIT(running.job.launch({}).run(), exit_with(75));
  running.check_success(running_run);
  ending.check_success(ending_run);
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(waiter.err() == "");
  nesting.check_success(nesting_run);
  locking.check_success(locking_run);
  retried.check_success(retried_run);
  partitioned.check_success(partitioned_run);
  failing_over.check_success(failover_run);
}

TEST_CASE("--break stops the job at the next renewal, and a healthy run sends no further request") {
  RedisServer server;
  const NightlyJob nightly(server.url());
  Run run = nightly.hold();
  CHECK(server.pttl(kJobKey) > 270'000);
  CHECK(server.script_calls() == 1);
  CHECK_EXIT(nightly.job.manage({"--break", "--yes"}), exit_with(0));
  CHECK_EXIT(run.wait(), exit_with(122));
}

TEST_CASE("the lock outlasts a crashed run by the TTL, but a finished one only by --min-hold") {
  RedisServer server;
  const NightlyJob crashing(server.url());
  Run run = crashing.hold();
  run.signal(SIGKILL);
  run.wait();
  CHECK(server.pttl(kJobKey) > 270'000);

  server.command({"FLUSHALL"});
  CHECK_EXIT(NightlyJob(server.url(), {"--min-hold", "1m"}).launch().run(), exit_with(0));
  CHECK(server.pttl(kJobKey) > 0);
  CHECK(server.pttl(kJobKey) <= 60'000);
}

TEST_CASE("a nested lock has the TTL of the scheduled job, unless it has its own") {
  RedisServer server;
  const std::string nested = binary() + " -r " + server.url();
  const std::string print = " db printenv REDLOCK_TTL_MS; ";
  const std::string script =
      nested + print + nested + " --ttl 40s" + print + nested + " --min-uptime 1ms -w 10s" + print;
  CHECK(NightlyJob(server.url()).launch(script).run().out == "300000\n40000\n30000\n");
}

TEST_CASE("only the processes of a job inherit its TTL, and not its daemons") {
  // The script `app` waits until $1, the shell that has started it, has exited.
  const std::pair<std::string, std::string> cases[] = {
      {"setsid -w $APP", "300000\n"},
      {"exec setsid $APP", "300000\n"},
      {"sh -c '$APP $$ &'", "300000\n"},
      {"$RR job -- $APP", "300000\n"},
      {"sh -c 'setsid $APP $$ &'", "30000\n"},
      {"sh -c 'setsid sh -c \"$APP $$; true\" &'", "30000\n"},
      {"$RR other -c 'sh -c \"setsid $APP \\$$ &\"; '\"$WAIT\"", "30000\n"}};
  for (const auto& [start, ttl] : cases) {
    CAPTURE(start);
    RedisServer server;
    const TempDir dir;
    dir.write("app",
              "#!/bin/sh\nwhile [ -e \"/proc/${1-none}\" ]; do sleep 0.02; done\n"
              "$RR leader printenv REDLOCK_TTL_MS\ntouch \"$0.done\"\n",
              0755);
    const NightlyJob nightly(server.url());
    const ProcessResult result = nightly.launch(start + "; eval \"$WAIT\"")
                                     .env("APP", dir.file("app"))
                                     .env("RR", binary() + " -r " + server.url())
                                     .env("WAIT", "until [ -e $APP.done ]; do sleep 0.02; done")
                                     .run();
    CHECK_MESSAGE(result.out == ttl, result.err);
  }
}

TEST_CASE("a run outside any job ignores the TTL in a copied environment") {
  RedisServer server;
  const Launch launch = redlock(server, {"leader", "printenv", "REDLOCK_TTL_MS"});
  CHECK(Launch(launch).env("REDLOCK_TTL_MS", "300000").run().out == "30000\n");
}

TEST_CASE("a retry with a short --max-delay does not find a dead holder's lock for five minutes") {
  RedisServer server;
  const NightlyJob retried(server.url(), {"--attempts", "2", "--max-delay", "10m"});
  Run run = retried.hold();
  run.signal(SIGKILL);
  run.wait();
  CHECK(server.pttl(kJobKey) <= 30'000);
}

TEST_CASE("--check shows the tolerated outage") {
  const RedisServer server;
  const auto check = [&server](const Args& options) {
    return redlock({"-r", server.url(), "--check", "--json"}).args(options).run().out;
  };
  const std::string plain = check({});
  CHECK(contains(plain, "a running job survives 13.1s without the server"));
  CHECK(contains(plain, "one with --schedule up to 4m40s"));
  CHECK_FALSE(contains(check({"--ttl", "70s"}), "one with --schedule"));
  CHECK_FALSE(contains(check({"--min-uptime", "30s"}), "one with --schedule"));
  CHECK(contains(check({"--schedule", "*/2 * * * *"}), "survives 42.8s"));
}

}  // namespace
}  // namespace redlock::test::auto_ttl
