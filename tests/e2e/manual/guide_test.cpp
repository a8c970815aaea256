// Runs the commands of redlock-run-guide(7) verbatim. convert_crontab_test.cpp,
// recipes_cron_test.cpp and recipes_monitoring_test.cpp run its crontabs, and
// guide_side_effects_test.cpp checks what its procedures leave behind.
#include <doctest/doctest.h>
#include <signal.h>

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/manual/transcript_hosts.h"
#include "e2e/recipes_zone.h"
#include "e2e/virtual_time.h"
#include "support/manual/document.h"
#include "support/manual/markdown.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Runs a block of commands that must all succeed, and returns its output.
std::string run_procedure(const Sandbox& sandbox, const std::string& block) {
  const ProcessResult result = sandbox.launch({"sh", "-ec", block}).run();
  CAPTURE(block);
  CHECK_EXIT(result, exit_with(0));
  return result.out;
}

/// A run of the guide's job that continues until it is stopped.
Run start_nightly(Sandbox& sandbox, const std::string& options = "") {
  Run run = sandbox.shell("exec redlock-run " + options + " nightly -c 'touch in; exec sleep 600'")
                .start();
  REQUIRE_MESSAGE(wait_until([&sandbox] { return sandbox.exists("/srv/in"); }), run.err());
  return run;
}

std::string acknowledge_command() {
  return value_in(transcript(kGuidePage, "Acknowledge an alarm", "--acknowledge"), "$ ");
}

TEST_CASE("guide: the pipeline of a first job keeps the backup after a failure and a skip") {
  RedisServer server;
  const TempDir dir;
  const std::string command = code_span(kGuidePage, "A first job", "-o pipefail");
  const auto dump = [&](const std::string& id, const std::string& script) {
    dir.write("dump-db", "#!/bin/sh\n" + script + "\n", 0755);
    return Launch({"sh", "-c", "\"$0\" --once-for " + id + " dump " + command, binary()})
        .env("REDLOCK_RUN_REDIS", server.url())
        .env("PATH", dir.path() + ":/usr/bin:/bin")
        .cwd(dir.path())
        .run();
  };

  CHECK_EXIT(dump("1", "echo rows"), exit_with(0));
  CHECK_EXIT(dump("1", "echo again"), exit_with(0));
  CHECK_EXIT(dump("2", "echo part; exit 3"), exit_with(3));
  CHECK(Launch({"gunzip", "-c", dir.file("db.gz")}).run().out == "rows\n");
}

TEST_CASE("guide: a failed job is acknowledged") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  const std::string zone = "TZ=" + NightlyZones().first_morning();
  CHECK_EXIT(sandbox.shell(zone + " redlock-run --schedule '30 2 * * *' nightly false").run(),
             exit_with(1));
  const Launch monitor = sandbox.shell("redlock-run -q --history --overdue 15m");
  CHECK_EXIT(monitor.run(), exit_with(1));
  run_procedure(sandbox, acknowledge_command());
  CHECK_EXIT(monitor.run(), exit_with(0));
}

TEST_CASE("guide: a job that keeps failing is silent only after an acknowledgment and a pause") {
  RedisServer server;
  VirtualTime time(server);
  const auto fails_and_is_reported = [&time](std::int64_t hour) {
    time.advance_to(hour * VirtualTime::kHour);
    time.run({"--schedule", "30 * * * *", "nightly", "false"});
    time.advance_to(hour * VirtualTime::kHour + 20 * VirtualTime::kMinute);
    return contains(time.run({"-q", "--history", "--overdue", "15m", "--remind", "12h"}).out,
                    "nightly: overdue");
  };
  CHECK(fails_and_is_reported(0));
  CHECK(!fails_and_is_reported(1));

  CHECK_EXIT(time.run({"--acknowledge", "nightly"}), exit_with(0));
  CHECK(fails_and_is_reported(2));

  CHECK(contains(source_text(kGuidePage), "`--pause 2d nightly`"));
  CHECK_EXIT(time.run({"--acknowledge", "nightly"}), exit_with(0));
  CHECK_EXIT(time.run({"--pause", "2d", "nightly"}), exit_with(0));
  for (const int hour : {3, 20, 40}) CHECK(!fails_and_is_reported(hour));
}

TEST_CASE("guide: a time is listed as missed only after 15 minutes") {
  RedisServer server;
  VirtualTime time(server);
  CHECK_EXIT(time.run({"--schedule", "30 2 * * *", "nightly", "true"}), exit_with(0));
  for (const int minutes : {14, 16}) {
    time.advance_to(VirtualTime::kDay + minutes * VirtualTime::kMinute);
    CHECK(contains(time.run({"--history", "nightly"}).out, "missed ") == (minutes > 15));
  }
}

TEST_CASE("guide: a rerun with the job's own line is not repeated, unlike an extra run") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/report", "#!/bin/sh\necho ${REDLOCK_OCCURRENCE:+scheduled} run >> ran\n",
                0755);
  const std::string zone = "export TZ=" + NightlyZones().first_morning() + "\n";
  const std::string rerun = zone + guide("Rerun a job", "*' nightly -c");
  const std::string late_host = zone + "redlock-run --schedule '30 2 * * *' nightly ./report";
  run_procedure(sandbox, rerun);
  run_procedure(sandbox, late_host);
  CHECK(sandbox.ran() == "scheduled run\n");

  run_procedure(sandbox, "redlock-run --forget nightly --yes; rm ran");
  run_procedure(sandbox, "redlock-run nightly ./report");
  run_procedure(sandbox, late_host);
  CHECK(sandbox.ran() == "run\nscheduled run\n");
}

TEST_CASE("guide: a rerun from zsh splits the crontab's variables as cron does") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  const std::string variables =
      "export SHELL=$(command -v zsh) SITES='a b' TZ=" + NightlyZones().first_morning() + "\n";
  const std::string line = replace_all(guide("Rerun a job", "*' nightly -c"), "./report",
                                       "for s in $SITES; do ./report $s; done");
  const std::string advice = code_span(kGuidePage, "Rerun a job", "SHELL=") + " ";

  std::string prefix;
  std::string expected = "nightly: report [a]\nnightly: report [b]\n";
  SUBCASE("with the advice") {
    prefix = advice;
  }
  SUBCASE("after a test at the start of the line") {
    prefix = "test -d /srv && " + advice;
  }
  SUBCASE("without the advice") {
    expected = "nightly: report [a b]\n";
  }

  CHECK_EXIT(sandbox.launch({"zsh", "-fc", variables + prefix + line}).run(), exit_with(0));
  CHECK(sandbox.ran() == expected);
}

TEST_CASE("guide: a job is rerun after a failure, after a success and during a cooldown") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  const std::string zone = "export TZ=" + NightlyZones().first_night() + "\n";
  const Launch rerun = sandbox.shell(zone + guide("Rerun a job", "*' nightly -c"));
  const std::string forget = zone + guide("Rerun a job", "--forget nightly");
  CHECK_EXIT(sandbox.shell(zone + "redlock-run --schedule '30 2 * * *' nightly false").run(),
             exit_with(1));
  const ProcessResult exhausted = rerun.run();
  CHECK_REFUSED(exhausted);
  CHECK(contains(exhausted.err, "no attempts left"));
  run_procedure(sandbox, forget);
  CHECK_EXIT(rerun.run(), exit_with(0));
  CHECK(contains(rerun.run().err, phrase::kAlreadyDone));
  CHECK(sandbox.ran() == "nightly: report\n");

  run_procedure(sandbox, forget + "redlock-run --once-per 1h nightly true");
  CHECK(contains(sandbox.shell("redlock-run --status nightly").run().out, "free again in"));
  CHECK_EXIT(rerun.run(), exit_with(75));
  const std::string end_cooldown = recipe("Jobs without a fixed schedule", "--break");
  CHECK_EXIT(sandbox.shell(replace_all(end_cooldown, "refresh", "nightly")).run(), exit_with(64));
  run_procedure(sandbox, replace_all(end_cooldown, "refresh", "nightly --yes"));
  allow_repeats(1);
  CHECK_EXIT(rerun.run(), exit_with(0));
  CHECK(sandbox.ran() == "nightly: report\nnightly: report\n");
}

struct FreezeSteps {
  std::string pause = guide("Freeze for a deployment", "--pause 30m");
  std::string list = value_in(transcript(kGuidePage, "Freeze for a deployment", "--list"), "$ ");
  std::string resume =
      value_in(transcript(kGuidePage, "Freeze for a deployment", "--resume"), "$ ") + "\n";
};

TEST_CASE("guide: a freeze lists the running job, and only a job with -w runs afterwards") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  const FreezeSteps freeze;
  run_procedure(sandbox, "redlock-run lost true; redlock-run delayed true");
  run_procedure(sandbox, "redlock-run --once-for 4.1 migrate -- true");
  Run running = start_nightly(sandbox);
  const ProcessResult pause = sandbox.shell(freeze.pause).run();
  CHECK_EXIT(pause, exit_with(0));
  CHECK(contains(pause.err, "nightly"));
  const std::string pid = " " + std::to_string(running.pid()) + " ";
  CHECK(contains(run_procedure(sandbox, freeze.list), pid));
  running.signal(SIGTERM);
  running.wait();
  CHECK(lines_of(run_procedure(sandbox, freeze.list)).size() == 1);  // only the header

  CHECK_EXIT(sandbox.shell("redlock-run lost ./report").run(), exit_with(75));
  Run waiter = sandbox.shell("redlock-run -w 1h delayed ./report").start();
  REQUIRE(wait_until([&sandbox] { return sandbox.server().exists("{lock:delayed}:waiters"); }));
  CHECK(sandbox.ran() == "");
  run_procedure(sandbox, freeze.resume);
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(sandbox.ran() == "delayed: report\n");
}

TEST_CASE("guide: a job with a space in its name is listed only while it is running") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  run_procedure(sandbox, "redlock-run --pause inf 'Daily report'");
  run_procedure(sandbox, "redlock-run --once-per 1h 'Hourly report' true");

  for (const std::string& list :
       {FreezeSteps().list, code_block(kServersPage, "Move to other servers", "--list")}) {
    const std::string out =
        sandbox.launch({"redlock-run", "--ttl", "5m", "Mark as done", "-c", list}).run().out;
    CHECK_MESSAGE(contains(out, "Mark as done"), out);
    CHECK_MESSAGE(!contains(out, " report "), out);
  }
}

TEST_CASE("guide: stopping and acknowledging a job ends neither a freeze nor another alarm") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  const FreezeSteps freeze;
  const std::string monitor = "redlock-run -q --overdue 15m --history ";
  hosts.runner.run("web1", "redlock-run --schedule '30 2 7 * *' monthly false", 1);
  hosts.runner.start("web2", "redlock-run --ttl 6s --schedule '30 2 * * *' nightly sleep 600");
  hosts.time.advance_to(VirtualTime::kHour);
  hosts.runner.run("web1", freeze.pause);

  hosts.runner.run("web1", guide("Stop a hung job", "--break nightly"));
  hosts.time.advance_to(VirtualTime::kHour + 6 * VirtualTime::kMinute);
  hosts.runner.run("web1", "redlock-run nightly true", 75);
  hosts.runner.run("web1", monitor + "nightly", 1);
  hosts.runner.run("web1", acknowledge_command());
  hosts.runner.run("web1", "redlock-run nightly true", 75);

  hosts.runner.run("web1", freeze.resume);
  hosts.runner.run("web1", monitor + "nightly");
  hosts.runner.run("web1", monitor + "monthly", 1);
  hosts.runner.run("web1", "redlock-run nightly true");
}

TEST_CASE("guide: repeating the commands of a freeze extends it") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  const FreezeSteps freeze;
  hosts.runner.run("web1", "redlock-run nightly true && redlock-run migrate -- true");
  hosts.runner.run("web1", freeze.pause);
  hosts.time.advance_to(25 * VirtualTime::kMinute);
  hosts.runner.run("web1", freeze.pause);
  hosts.time.advance_to(50 * VirtualTime::kMinute);
  hosts.runner.run("web2", "redlock-run nightly true", 75);
  hosts.runner.run("web2", "redlock-run migrate -- true");
  hosts.time.advance_to(56 * VirtualTime::kMinute);
  hosts.runner.run("web2", "redlock-run nightly true");
}

TEST_CASE("guide: a freeze does not block the deployment's own migration") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/migrate", "#!/bin/sh\necho migrate $VERSION >> ran\n", 0755);
  sandbox.write("/srv/serve", "#!/bin/sh\n", 0755);
  Launch deployment = sandbox.shell(recipe("Database migration", "exec ./serve"));
  CHECK_EXIT(deployment.env("VERSION", "4.1").run(), exit_with(0));
  run_procedure(sandbox, "redlock-run nightly true");

  const FreezeSteps freeze;
  run_procedure(sandbox, line_in(freeze.pause, "--pause 30m"));
  CHECK_EXIT(sandbox.shell("redlock-run migrate -- true").run(), exit_with(75));
  run_procedure(sandbox, line_in(freeze.pause, "--resume migrate"));
  CHECK_EXIT(deployment.env("VERSION", "4.2").run(), exit_with(0));
  CHECK(sandbox.ran() == "migrate 4.1\nmigrate 4.2\n");
  CHECK_EXIT(sandbox.shell("redlock-run nightly true").run(), exit_with(75));
  run_procedure(sandbox, freeze.resume + "redlock-run nightly true");
}

TEST_CASE("guide: a freeze from a script leaves the pause of a colleague's restore in force") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  const FreezeSteps freeze;
  hosts.runner.run("web1", "redlock-run nightly true && redlock-run migrate -- true");
  hosts.runner.run("web2", "SUDO_USER=carol redlock-run --pause inf migrate");

  const std::string trap = code_span(kGuidePage, "Freeze for a deployment", "trap ");
  hosts.runner.run("web1", "set -e\n" + trap + "\n" + freeze.pause + "redlock-run migrate -- true",
                   75);
  hosts.runner.run("web1", "redlock-run migrate -- true", 75);
  hosts.runner.run("web1", "redlock-run nightly true");
}

TEST_CASE("guide: a shell under the lock keeps pipelines out, and can deploy during a freeze") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/deploy.sh");
  const std::string deploy = "redlock-run deploy-production ./deploy.sh ";
  const std::string typed = "env -u REDLOCK_TOKEN " + deploy + "pipeline\n" + FreezeSteps().pause +
                            deploy + "fix\nexit\n";

  CHECK_EXIT(sandbox.shell(recipe("Deploy a fix during a freeze", "bash")).stdin_text(typed).run(),
             exit_with(0));
  CHECK_SAFETY(sandbox.ran() == "deploy-production: deploy.sh [fix]\n");
}

TEST_CASE("guide: a hung job is stopped from another host, and restarts only without a pause") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  const std::string status =
      value_in(transcript(kGuidePage, "Stop a hung job", "--status nightly"), "$ ");
  Run hung = start_nightly(sandbox, "--ttl 6s");
  CHECK(contains(sandbox.shell(status).run().out, "pid " + std::to_string(hung.pid())));

  int status_of_next_run = 0;
  SUBCASE("without a pause") {}
  SUBCASE("with a pause") {
    run_procedure(sandbox, code_span(kGuidePage, "Stop a hung job", "--pause "));
    status_of_next_run = 75;
  }
  run_procedure(sandbox, guide("Stop a hung job", "--break nightly"));
  CHECK_EXIT(sandbox.shell("redlock-run nightly true").run(), exit_with(status_of_next_run));
  CHECK_EXIT(hung.wait(), exit_with(122));
}

TEST_CASE("README: a hung job is stopped without a terminal, and its pause is kept") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  Run hung = start_nightly(sandbox, "--ttl 5m");
  const std::string pid = std::to_string(hung.pid());
  run_procedure(sandbox, "redlock-run --pause inf '*'");

  const MarkdownSection row{.prose = line_in(source_text(kReadme), "[hung job]")};
  std::string out;
  for (const std::string& command : row.code_spans())
    out += sandbox.shell(replace_all(command, "PID", pid)).run().out;
  CHECK(contains(out, "pid " + pid));
  CHECK_EXIT(hung.wait(), killed_by(SIGTERM));

  const auto job =
      nlohmann::json::parse(sandbox.shell("redlock-run --json --status nightly").run().out);
  CHECK(job.at("pause").at("until").is_null());
}

TEST_CASE("guide: a changed schedule causes a false alarm only if it postpones the next run") {
  constexpr std::int64_t kHour = VirtualTime::kHour;
  constexpr std::int64_t kDay = VirtualTime::kDay;
  constexpr std::int64_t kMinute = VirtualTime::kMinute;
  // All times are in seconds after Monday 02:30.
  constexpr std::int64_t kEndOfTolerance = kDay + 15 * kMinute;
  struct Example {
    std::string schedule;
    std::int64_t next_run;
  };
  const std::vector<Example> examples{{"0 1 * * *", kDay - kHour - 30 * kMinute},
                                      {"0 4 * * *", kDay + kHour + 30 * kMinute},
                                      {"30 2 * * 0", 6 * kDay}};
  for (const Example& example : examples) {
    CAPTURE(example.schedule);
    RedisServer server;
    VirtualTime time(server);
    const auto monitor_at = [&time](std::int64_t seconds) {
      time.advance_to(seconds);
      return time.monitor();
    };
    CHECK_EXIT(time.run({"--schedule", "30 2 * * *", "nightly", "true"}), exit_with(0));
    if (example.next_run > kEndOfTolerance) {
      CHECK(monitor_at(kEndOfTolerance - kMinute) == exit_with(0));
      CHECK(monitor_at(kEndOfTolerance + kMinute) == exit_with(1));
      CHECK(monitor_at(example.next_run - kMinute) == exit_with(1));
    }
    time.advance_to(example.next_run);
    CHECK(time.run({"--schedule", example.schedule, "nightly", "echo", "ran"}).out == "ran\n");
    CHECK(monitor_at(example.next_run + 3 * kHour) == exit_with(0));
  }
}

TEST_CASE("guide: a changed schedule is stored without running the job") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  const std::string zone = "export TZ=" + NightlyZones().first_morning() + "\n";
  run_procedure(sandbox, zone + "redlock-run --schedule '30 2 * * *' nightly true");
  const ProcessResult stored =
      sandbox.shell(zone + guide("Change a schedule", "--max-delay 1s")).run();
  CHECK_EXIT(stored, exit_with(75));
  CHECK(contains(stored.err, phrase::kWasSkipped));
  CHECK(sandbox.ran() == "");
  CHECK(contains(run_procedure(sandbox, "redlock-run --status nightly"), "schedule '0 4 * * *'"));
  const auto job =
      nlohmann::json::parse(run_procedure(sandbox, "redlock-run --json --status nightly"));
  CHECK(job.at("due") == job.at("next"));
  run_procedure(sandbox, "redlock-run --history --overdue 1s");
}

TEST_CASE("guide: a changed schedule is also stored if its latest time is done") {
  SKIP_UNLESS(is_privileged());
  TranscriptHosts hosts;
  constexpr std::int64_t kSunday = 6 * VirtualTime::kDay;
  constexpr std::int64_t kMonday = 7 * VirtualTime::kDay;
  for (const std::int64_t night : {kSunday, kMonday}) {
    hosts.time.advance_to(night);
    hosts.runner.run("web1", "redlock-run --schedule '30 2 * * *' nightly true");
  }

  // The command would fail if it were started, because ./report does not exist.
  hosts.time.advance_to(kMonday + 9 * VirtualTime::kHour);
  const std::string command = guide("Change a schedule", "--max-delay 1s");
  hosts.runner.run("web1", replace_all(command, "0 4 * * *", "30 2 * * 0"));

  hosts.time.advance_to(kMonday + 2 * VirtualTime::kDay);
  hosts.runner.run("web1", "redlock-run --history --overdue 15m");
}

TEST_CASE("guide: a renamed job runs only under its new name, and the old one is retired") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  run_procedure(sandbox, "redlock-run --schedule @daily nightly true");
  run_procedure(sandbox, guide("Rename a job", "--pause inf"));
  CHECK_EXIT(sandbox.shell("redlock-run nightly true").run(), exit_with(75));
  run_procedure(sandbox, "redlock-run --schedule @daily renamed true");
  run_procedure(sandbox, guide("Retire a job", "--forget nightly"));
  CHECK_REFUSED(sandbox.shell("redlock-run nightly true").run());
  run_procedure(sandbox, code_span(kGuidePage, "Retire a job", "--resume"));
  const std::string jobs = run_procedure(sandbox, "redlock-run --history --overdue 15m");
  CHECK(contains(jobs, "renamed"));
  CHECK(!contains(jobs, "nightly"));
}

TEST_CASE("guide: jobs run at every step of a password rotation") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox("root");
  const Launch job = sandbox.shell("redlock-run -w 10s job true");
  const Launch job_with_old_password =
      Launch(job).env("REDLOCK_RUN_REDIS", "redis://:" + sandbox.password() + "@lock-server");
  CHECK_EXIT(job.run(), exit_with(0));
  for (const char* step : {"SETUSER default\n", "sed -i", "resetpass"}) {
    CHECK_EXIT(job_with_old_password.run(), exit_with(0));
    run_procedure(sandbox, code_block(kServersPage, "Rotate a password", step));
    CHECK_EXIT(job.run(), exit_with(0));
  }
  CHECK_EXIT(job_with_old_password.run(), exit_with(77));
}

TEST_CASE("guide: the commands that set a password accept a quote and a space, and report errors") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox("root");
  const std::string password = "a \"b";
  const auto command = [&](const std::string& heading, const std::string& text) {
    std::string line = line_in(code_block(kServersPage, heading, text), "| redis-cli");
    for (const char* example : {"a-new-password", "a-long-password"})
      line = replace_all(line, example, password);
    return sandbox.shell("set -- old \"$server\"\n" + line)
        .env("server", "lock-server")
        .env("REDISCLI_AUTH", password);
  };
  const Launch add = command("Rotate a password", "SETUSER default\n");
  const Launch reset = command("Rotate a password", "resetpass");
  const Launch replicate = command("Move to other servers", "masterauth");

  // The server does not have the new password yet, so it refuses the login.
  for (const Launch& step : {add, reset, replicate}) CHECK_EXIT(step.run(), exit_with(1));

  CHECK_EXIT(Launch(add).env("REDISCLI_AUTH", sandbox.password()).run(), exit_with(0));
  CHECK_EXIT(reset.run(), exit_with(0));
  CHECK_EXIT(replicate.run(), exit_with(0));
  CHECK(sandbox.shell("redis-cli CONFIG GET masterauth").env("REDISCLI_AUTH", password).run().out ==
        "masterauth\n" + password + "\n");

  sandbox.server().kill9();
  for (const Launch& step : {add, reset, replicate}) CHECK_EXIT(step.run(), exit_with(1));
}

}  // namespace
}  // namespace redlock::test
