// Runs the documented and the installed systemd units on simulated hosts.
#include <doctest/doctest.h>

#include <ctime>
#include <filesystem>
#include <string>
#include <vector>

#include "e2e/manual/recipes_prefork.h"
#include "e2e/recipes_zone.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/manual/systemd_host.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Writes each file in a recipe's code block to the path given in its comment.
void write_files(const Sandbox& sandbox, const std::string& block) {
  for (const auto& [path, content] : files_in(block)) sandbox.write(path, content);
}

/// The output of systemd-analyze verify; empty if the unit is valid.
std::string unit_diagnostics(const SystemdHost& host, const std::string& unit) {
  const ProcessResult result = host.shell("systemd-analyze verify --man=no " + unit).run();
  return result.out + result.err + (result.termination == exit_with(0) ? "" : result.termination);
}

/// The timers of the manual are due 30 minutes past this hour.
constexpr int kTimerHour = 4;
const std::string kReportService = "redlock-run@report.service";
const std::string kReportTimer = "redlock-run@report.timer";

std::string drop_in_path(const std::string& unit, const std::string& name) {
  return "/etc/systemd/system/" + unit + ".d/" + name + ".conf";
}

/// The code blocks of the timer recipe.
struct TimerRecipe {
  std::string install = recipe("systemd timer", "install -D report");
  std::string drop_ins = recipe("systemd timer", "when.conf");
  std::string enable = recipe("systemd timer", "enable --now");
};

/// The code blocks of the recipe for an existing timer.
struct ExistingTimerRecipe {
  std::string units = conversion("Convert a systemd timer", "# /usr/lib/systemd/system/");
  std::string drop_in = conversion("Convert a systemd timer", "one-host.conf");
  std::string several_commands = conversion("Units with several Exec lines", "ExecStartPre=");
  std::string retries = recipe("Retries with systemd", "Restart=on-failure");
};

/// `units` with `options` at the end of REDLOCK_OPTIONS.
std::string with_unit_options(std::string units, const std::string& options) {
  const std::string line = line_in(units, "REDLOCK_OPTIONS=");
  return units.insert(units.find(line) + line.rfind('"'), " " + options);
}

/// `units` without their line User=app if the sandbox runs its jobs as root.
std::string for_user_of(const Sandbox& sandbox, std::string units) {
  const std::string user_line = "User=" + kGroupMember + "\n";
  REQUIRE(contains(units, user_line));
  if (sandbox.user() == "root") units.erase(units.find(user_line), user_line.size());
  return units;
}

/// Follows the first step of the timer recipe.
void install_template_units(const Sandbox& sandbox) {
  for (const std::string unit : {"redlock-run@.service", "redlock-run@.timer"})
    sandbox.write("/srv/" + unit, source_text("scripts/packaging/" + unit));
  const std::string command = recipe("systemd timer", "redlock-run@.service");
  CHECK_EXIT(Launch({"sh", "-c", command}).under(sandbox.command_prefix()).run(), exit_with(0));
}

/// Follows the timer recipe up to the systemctl commands, with `script` as the job.
void install_report(const Sandbox& sandbox, const std::string& script) {
  const TimerRecipe timer;
  install_template_units(sandbox);
  sandbox.write("/srv/report", script);
  CHECK_EXIT(Launch({"sh", "-ec", timer.install}).under(sandbox.command_prefix()).run(),
             exit_with(0));
  for (const auto& [path, content] : files_in(timer.drop_ins)) {
    CHECK_MESSAGE(sandbox.exists(std::filesystem::path(path).parent_path()), path);
  }
  write_files(sandbox, for_user_of(sandbox, timer.drop_ins));
}

void set_zone(const Sandbox& sandbox, const std::string& unit, const std::string& zone) {
  sandbox.write(drop_in_path(unit, "zone"), "[Service]\nEnvironment=CRON_TZ=" + zone + "\n");
}

void set_report_zone(const Sandbox& sandbox, const std::string& zone) {
  set_zone(sandbox, kReportService, zone);
}

/// Gives the host private Persistent= state, in which `timer` last triggered a week ago.
void simulate_downtime(const SystemdHost& host, const std::string& timer) {
  const ProcessResult result =
      host.shell(
              "mount -t tmpfs tmpfs /var/lib/systemd && mkdir /var/lib/systemd/timers && "
              "touch -d '7 days ago' /var/lib/systemd/timers/stamp-" +
              timer)
          .run();
  REQUIRE_MESSAGE(result.termination == exit_with(0), result.err);
}

/// Waits until the service has ended `count` times on all hosts together, each time successfully.
void wait_for_report_results(const Sandbox& sandbox, int count) {
  std::string expected;
  for (int i = 0; i < count; ++i) expected += "success\n";
  REQUIRE_MESSAGE(wait_until([&] { return sandbox.read("/srv/results").starts_with(expected); }),
                  sandbox.read("/srv/results"));
}

TEST_CASE("systemd timer: three hosts run each night's job once, despite catch-up and delays") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox(root_and_group_member());
  install_report(sandbox, "#!/bin/sh\necho \"$REDLOCK_NAME: $(id -un)\" >> /srv/ran\n");
  const std::string one_run = "report: " + sandbox.user() + "\n";
  const std::string enable = TimerRecipe().enable;
  sandbox.write(drop_in_path(kReportTimer, "z-delay"),
                "[Timer]\nRandomizedDelaySec=500ms\nAccuracySec=1ms\n");
  sandbox.write(drop_in_path(kReportService, "results"),
                "[Service]\nExecStopPost=sh -c 'printenv SERVICE_RESULT >> /srv/results'\n");
  const NightlyZones zones(kTimerHour);
  set_report_zone(sandbox, zones.first_night());
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  const SystemdHost late(sandbox);
  CHECK(unit_diagnostics(first, kReportService) == "");
  CHECK(unit_diagnostics(first, kReportTimer) == "");
  for (const SystemdHost* host : {&first, &second, &late}) simulate_downtime(*host, kReportTimer);

  // All hosts have missed the trigger. Two catch up together.
  for (const SystemdHost* host : {&first, &second}) {
    CHECK_EXIT(host->shell(enable).run(), exit_with(0));
  }
  wait_for_report_results(sandbox, 2);
  CHECK(sandbox.ran() == one_run);

  // The lock is free when the third catches up, so only the record prevents a repeat.
  CHECK(!sandbox.server().exists("lock:report"));
  CHECK_EXIT(late.shell(enable).run(), exit_with(0));
  wait_for_report_results(sandbox, 3);
  CHECK(sandbox.ran() == one_run);
  CHECK(wait_until([&] {
    return contains(late.property(kReportTimer, "NextElapseUSecRealtime"), " 04:30:00 ");
  }));

  // The next night's trigger, moved to two seconds from now.
  allow_repeats(1);
  set_report_zone(sandbox, zones.second_night());
  sandbox.write(drop_in_path(kReportTimer, "z-soon"),
                "[Timer]\nOnCalendar=@" + std::to_string(std::time(nullptr) + 2) + "\n");
  for (const SystemdHost* host : {&first, &second, &late}) host->systemctl("daemon-reload");
  wait_for_report_results(sandbox, 6);
  CHECK(sandbox.ran() == one_run + one_run);
}

TEST_CASE("systemd timer: a pause keeps the move to a later hour from repeating the day's work") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox("root");
  install_report(sandbox, "#!/bin/sh\necho report >> /srv/ran\n");
  sandbox.write(drop_in_path(kReportTimer, "z-exact"), "[Timer]\nAccuracySec=1ms\n");
  sandbox.write(drop_in_path(kReportService, "results"),
                "[Service]\nExecStopPost=sh -c 'printenv SERVICE_RESULT >> /srv/results'\n");
  const std::time_t hour = std::time(nullptr) / 3600;
  const auto schedule_hours_ago = [&](int hours) {
    const std::string time = std::to_string((hour - hours) % 24) + ":00 UTC";
    write_files(sandbox, replace_all(for_user_of(sandbox, TimerRecipe().drop_ins), "04:30", time));
  };
  const auto follow_guide = [&sandbox](const char* option) {
    const std::string command = code_span(kGuidePage, "Change a schedule", option);
    CHECK_EXIT(sandbox.shell(replace_all(command, "nightly", "report")).run(), exit_with(0));
  };

  // The timer last triggered between the old time and the new one.
  schedule_hours_ago(4);
  const SystemdHost host(sandbox);
  simulate_downtime(host, kReportTimer);
  CHECK_EXIT(host.shell("touch -d '3 hours ago' /var/lib/systemd/timers/stamp-*").run(),
             exit_with(0));
  CHECK_EXIT(host.shell(TimerRecipe().enable).run(), exit_with(0));
  host.systemctl("start " + kReportService);

  follow_guide("--pause");
  schedule_hours_ago(1);
  host.systemctl("daemon-reload");
  wait_for_report_results(sandbox, 2);
  follow_guide("--resume");

  CHECK(sandbox.ran() == "report\n");
  CHECK_EXIT(sandbox.shell("redlock-run --history --overdue 15m").run(), exit_with(0));
}

TEST_CASE("systemd timer: after a failure, starting the unit runs nothing, but the retry does") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox(root_and_group_member());
  install_report(sandbox, "#!/bin/sh\necho attempt >> /srv/ran\n[ -e /srv/repaired ]\n");
  const std::string zone = NightlyZones(kTimerHour).first_night();
  set_report_zone(sandbox, zone);
  const SystemdHost host(sandbox);
  CHECK_EXIT(host.shell("systemctl start " + kReportService).run(), exit_with(1));
  sandbox.write("/srv/repaired", "");
  host.systemctl("start " + kReportService);
  CHECK(sandbox.ran() == "attempt\n");
  allow_repeats(1);
  const std::string forget = "redlock-run --forget report --schedule '*-*-* 04:30' --yes";
  Launch retry = host.shell(forget + " && systemctl start " + kReportService);
  CHECK_EXIT(retry.without_env("REDLOCK_RUN_CONFIG").env("CRON_TZ", zone).run(), exit_with(0));
  CHECK(sandbox.ran() == "attempt\nattempt\n");
}

TEST_CASE("systemd service: without a drop-in, a second host skips the job during --min-hold") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox("root");
  install_template_units(sandbox);
  sandbox.install_stub("/etc/redlock-run/report");
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  first.systemctl("start " + kReportService);
  second.systemctl("start " + kReportService);
  CHECK(sandbox.ran() == "report: report\n");
  sandbox.server().del("lock:report");  // simulates the end of the hold
  allow_repeats(1);
  second.systemctl("start " + kReportService);
  CHECK(sandbox.ran() == "report: report\nreport: report\n");
}

TEST_CASE("systemd service: with --attempts and -w in the drop-in, a waiting host takes over") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox("root");
  install_template_units(sandbox);
  write_files(sandbox, with_unit_options(for_user_of(sandbox, TimerRecipe().drop_ins),
                                         "--attempts 3 -w 2h"));
  set_report_zone(sandbox, NightlyZones(kTimerHour).first_night());
  sandbox.write("/etc/redlock-run/report",
                "#!/bin/sh\n[ ! -e /srv/ran ] || exec echo retry >> /srv/ran\n"
                "echo first > /srv/ran\nuntil [ -e /srv/go ]; do sleep 0.02; done\nexit 1\n",
                0755);
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  Run failing = first.shell("systemctl start " + kReportService).start();
  REQUIRE(wait_until([&] { return sandbox.ran() == "first\n"; }));
  Run waiting = second.shell("systemctl start " + kReportService).start();
  REQUIRE(wait_until([&] { return sandbox.server().exists("{lock:report}:waiters"); }));
  sandbox.write("/srv/go", "");
  CHECK_EXIT(failing.wait(), exit_with(1));
  CHECK_EXIT(waiting.wait(), exit_with(0));
  CHECK(sandbox.ran() == "first\nretry\n");
}

TEST_CASE("Type=notify: the unit succeeds if its occurrence is done, and fails if exhausted") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox("root");
  sandbox.install_stub("/srv/migrate");
  sandbox.write("/etc/systemd/system/migrate@.service",
                "[Service]\nType=notify\nRemainAfterExit=yes\n"
                "ExecStart=redlock-run --once-for %i --attempts 1 migrate /srv/migrate\n");
  CHECK_EXIT(sandbox.shell("redlock-run --once-for v1 migrate -- true").run(), exit_with(0));
  CHECK_EXIT(sandbox.shell("redlock-run --once-for v2 migrate -- false").run(), exit_with(1));
  const SystemdHost host(sandbox);
  host.systemctl("start migrate@v1");
  host.wait_for("migrate@v1", "SubState", "exited");
  CHECK_SAFETY(host.property("migrate@v1", "StatusText") == "already done");
  CHECK_EXIT(host.shell("systemctl start migrate@v2").run(), exit_with(1));
  CHECK(host.property("migrate@v2", "ExecMainStatus") == "75");
  CHECK(sandbox.ran() == "");
}

TEST_CASE("with --notify off, --max-run in an optional ExecStartPre= lets the service start") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const Sandbox sandbox("root");
  const std::string option = code_span(kReferencePage, "systemd notifications", "--notify off");
  sandbox.write("/etc/systemd/system/app.service",
                "[Service]\nType=exec\nNotifyAccess=all\nExecStart=sleep 900\n"
                "ExecStartPre=-redlock-run " +
                    option + " --max-run 100ms job sleep 900\n");
  const SystemdHost host(sandbox);
  host.systemctl("start app");

  CHECK(contains(host.property("app", "ExecStartPre"), "status=124"));
  CHECK(host.property("app", "SubState") == "running");
  CHECK(host.property("app", "StatusText") == "");
}

TEST_CASE("in a unit, --max-run leaves a process of another user to systemd, which kills it") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox(kGroupMember);
  sandbox.write("/usr/local/bin/as-root", read_file(probe()), 04755);
  sandbox.write("/etc/systemd/system/hung.service",
                "[Service]\nType=oneshot\nUser=" + kGroupMember +
                    "\nKillMode=mixed\nExecStart=redlock-run --max-run 2s -k 0 hung -- "
                    "as-root become-root await /srv/never\n");
  const SystemdHost host(sandbox);

  CHECK_EXIT(host.shell("systemctl start hung").run(), exit_with(1));
  CHECK(host.property("hung", "ExecMainStatus") == "123");
  CHECK(wait_until([&host] { return host.shell("pgrep -x as-root").run().out.empty(); }));
}

TEST_CASE("systemd timer: the unit fails if the job exits 75 or the server is down") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox("root");
  install_report(sandbox, "#!/bin/sh\nexit 75\n");
  const SystemdHost host(sandbox);
  CHECK(host.shell("systemctl start " + kReportService).run().termination == exit_with(1));
  CHECK(host.property(kReportService, "ExecMainStatus") == "75");
  sandbox.server().stop();
  sandbox.write(
      drop_in_path(kReportService, "z-timeout"),
      "[Service]\nEnvironment=\"REDLOCK_OPTIONS=--schedule daily --connect-timeout 1s\"\n");
  host.systemctl("daemon-reload");
  CHECK(host.shell("systemctl start " + kReportService).run().termination == exit_with(1));
  CHECK(host.property(kReportService, "ExecMainStatus") == "69");
}

TEST_CASE("systemd timer: the job does not run if the server setting is malformed or missing") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox;
  install_template_units(sandbox);
  sandbox.install_stub("/etc/redlock-run/report");
  const SystemdHost host(sandbox);
  for (const char* setting :
       {"export REDLOCK_RUN_REDIS=redis://lock-server", "redis = redis://x", ""}) {
    CAPTURE(std::string(setting));
    sandbox.write("/etc/default/redlock-run", std::string(setting) + "\n");
    CHECK(host.shell("systemctl start " + kReportService).run().termination == exit_with(1));
    CHECK(host.property(kReportService, "ExecMainStatus") == "78");
  }
  CHECK(sandbox.ran() == "");
}

const std::string kCleanupService = "app-cleanup.service";

/// The units of the recipe for an existing timer, with its drop-in. The job fails while /srv/broken
/// exists.
class CleanupTimer {
 public:
  CleanupTimer() {
    set_zone(sandbox, kCleanupService, NightlyZones(kTimerHour).first_morning());
    for (const auto& [path, content] : files_in(blocks.units))
      sandbox.write("/usr/local" + path.substr(std::string("/usr").size()), content);
    write_files(sandbox, blocks.drop_in);
    for (const std::string program : {"prepare", "cleanup", "notify"}) {
      sandbox.write("/usr/local/bin/" + program,
                    "#!/bin/sh\necho $(id -un): ${0##*/} $* >> /srv/log\n[ ! -e /srv/broken ]\n",
                    0755);
    }
  }

  /// Adds `lines` to the section [Service] of the drop-in.
  void add(const std::string& lines) const { write_files(sandbox, blocks.drop_in + "\n" + lines); }

  const ExistingTimerRecipe blocks;
  Sandbox sandbox{"root"};
};

TEST_CASE("existing timer: three hosts catch up once, after the server has returned") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  CleanupTimer timer;
  Sandbox& sandbox = timer.sandbox;
  timer.add("ExecStopPost=sh -c 'printenv SERVICE_RESULT >> /srv/results'\n");
  sandbox.write(drop_in_path("app-cleanup.timer", "delay"),
                "[Timer]\nRandomizedDelaySec=500ms\nAccuracySec=1ms\n");
  const SystemdHost hosts[] = {SystemdHost(sandbox), SystemdHost(sandbox), SystemdHost(sandbox)};
  CHECK(unit_diagnostics(hosts[0], kCleanupService) == "");
  sandbox.server().stop();
  for (const SystemdHost& host : hosts) {
    simulate_downtime(host, "app-cleanup.timer");
    host.systemctl("start app-cleanup.timer");
    host.wait_for(kCleanupService, "ActiveState", "activating");
  }
  sleep_for(milliseconds(2000));
  sandbox.server().restart();
  wait_for_report_results(sandbox, 3);
  CHECK_SAFETY(sandbox.read("/srv/log") == "daemon: cleanup --expired\n");
}

TEST_CASE("existing timer: one host runs the job, even if override.conf sets ExecStart=") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const CleanupTimer timer;
  timer.sandbox.write(drop_in_path(kCleanupService, "override"),
                      "[Service]\nExecStart=\nExecStart=/usr/local/bin/cleanup --expired\n");
  const SystemdHost hosts[] = {SystemdHost(timer.sandbox), SystemdHost(timer.sandbox)};

  for (const SystemdHost& host : hosts) host.systemctl("start app-cleanup");
  CHECK_SAFETY(timer.sandbox.read("/srv/log") == "daemon: cleanup --expired\n");
}

TEST_CASE("existing timer: several Exec lines run on one host, and a failure is overdue") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  CleanupTimer timer;
  Sandbox& sandbox = timer.sandbox;
  sandbox.write(drop_in_path(kCleanupService, "hooks"),
                "[Service]\nExecStartPre=prepare\nExecStartPost=notify\n");
  timer.add(timer.blocks.several_commands);
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  first.systemctl("start app-cleanup");
  second.systemctl("start app-cleanup");
  CHECK_SAFETY(sandbox.read("/srv/log") ==
               "daemon: prepare\ndaemon: cleanup --expired\ndaemon: notify\n");
  const Launch monitor = sandbox.shell("redlock-run --history --overdue 0");
  CHECK_EXIT(monitor.run(), exit_with(0));

  CHECK_EXIT(sandbox.shell("redlock-run --yes --forget app-cleanup").run(), exit_with(0));
  sandbox.write("/srv/broken", "");
  CHECK_EXIT(first.shell("systemctl start app-cleanup").run(), exit_with(1));
  CHECK(contains(monitor.run().out, "app-cleanup: overdue"));
}

TEST_CASE("existing timer: several Exec lines run for a user whose login shell is git-shell") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  SKIP_UNLESS(has_program("git-shell", "git"));
  const CleanupTimer timer;
  const Sandbox& sandbox = timer.sandbox;
  sandbox.write("/etc/passwd", replace_all(sandbox.read("/etc/passwd"), ":/srv:/bin/sh\n",
                                           ":/srv:/usr/bin/git-shell\n"));
  const std::string lines = "User=" + kGroupMember + "\n" + timer.blocks.several_commands;
  timer.add(lines);
  const SystemdHost host(sandbox);
  CHECK_EXIT(host.shell("systemctl start app-cleanup").run(), exit_with(1));
  CHECK(!sandbox.exists("/srv/log"));

  const std::string advice = code_span(kConvertPage, "Units with several Exec lines", "-- sh");
  timer.add(replace_all(lines, " -c ", " " + advice + " "));
  CHECK_EXIT(sandbox.shell("redlock-run --yes --forget app-cleanup").run(), exit_with(0));
  host.systemctl("daemon-reload");
  host.systemctl("start app-cleanup");
  CHECK(sandbox.read("/srv/log") == "app: prepare\napp: cleanup --expired\napp: notify\n");
}

TEST_CASE("existing timer: a variable in the -c string gives the same arguments as before") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const CleanupTimer timer;
  const Sandbox& sandbox = timer.sandbox;
  sandbox.write("/usr/local/bin/cleanup", "#!/bin/sh\nprintf '[%s]' \"$@\" > /srv/arguments\n",
                0755);
  const std::string advice = code_span(kConvertPage, "Units with several Exec lines", "\"$");
  timer.add("EnvironmentFile=/srv/variables\n" +
            replace_all(timer.blocks.several_commands, "--expired", advice + " a" + advice + "b"));
  const SystemdHost host(sandbox);

  for (const std::string value : {"ab$cd-x", R"({"keep": ["a  b", "*"]})", "`id` \\\\", ""}) {
    sandbox.write("/srv/variables", "VAR='" + value + "'\n");
    host.systemctl("start app-cleanup");
    CHECK(sandbox.read("/srv/arguments") == "[" + value + "][a" + value + "b]");
    CHECK_EXIT(sandbox.shell("redlock-run --yes --forget app-cleanup").run(), exit_with(0));
  }
}

TEST_CASE("existing timer: a cleanup from ExecStopPost= runs once, however the job ends") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const CleanupTimer timer;
  const Sandbox& sandbox = timer.sandbox;
  const std::string command = code_span(kConvertPage, "Units with several Exec lines", "-c 'undo");
  write_files(sandbox, replace_all(timer.blocks.drop_in, "-- /usr/local/bin/cleanup --expired",
                                   replace_all(command, "command", "unmount --all")));
  sandbox.install_stub("/usr/local/bin/unmount");
  sandbox.write("/usr/local/bin/job",
                "#!/bin/sh\ncd /srv\ntouch started\n"
                "until [ -s status ]; do sleep 0.02; done\nexit $(cat status)\n",
                0755);
  const SystemdHost host(sandbox);
  Run start = host.shell("systemctl start app-cleanup").start();
  start.run_until([&] { return sandbox.exists("/srv/started"); });
  CHECK(sandbox.ran() == "");

  SUBCASE("success") {
    sandbox.write("/srv/status", "0");
    CHECK_EXIT(start.wait(), exit_with(0));
  }
  SUBCASE("failure") {
    sandbox.write("/srv/status", "3");
    CHECK_EXIT(start.wait(), exit_with(1));
    CHECK(host.property(kCleanupService, "ExecMainStatus") == "3");
  }
  SUBCASE("timeout") {
    // The timeout is set only now, so that it cannot expire before the job has started.
    const std::string drop_in = drop_in_path(kCleanupService, "timeout");
    sandbox.write(drop_in, "[Service]\nTimeoutStartSec=1ms\n");
    host.systemctl("daemon-reload");
    CHECK_EXIT(start.wait(), exit_with(1));
    CHECK(host.property(kCleanupService, "Result") == "timeout");
    sandbox.remove(drop_in);
  }
  SUBCASE("stop") {
    host.systemctl("stop app-cleanup");
  }
  for (const std::string signal : {"SIGINT", "SIGQUIT"}) {
    SUBCASE(signal.c_str()) {
      sandbox.write(drop_in_path(kCleanupService, "signal"),
                    "[Service]\nKillSignal=" + signal + "\n");
      host.systemctl("daemon-reload");
      host.systemctl("stop app-cleanup");
    }
  }

  const SystemdHost second(sandbox);
  second.systemctl("start app-cleanup");
  CHECK(sandbox.ran() == "app-cleanup: unmount [--all]\n");
}

TEST_CASE("existing timer: a host that fails its condition leaves the run to the primary") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const CleanupTimer timer;
  const std::string condition = "ExecCondition=is-primary";
  CHECK(contains(source_text(kConvertPage), "`" + condition + "`"));
  timer.add(condition + "\n");
  timer.sandbox.write("/usr/local/bin/is-primary", "#!/bin/sh\n[ -e /run/primary ]\n", 0755);
  const SystemdHost standby(timer.sandbox);
  const SystemdHost primary(timer.sandbox);
  CHECK_EXIT(primary.shell("touch /run/primary").run(), exit_with(0));

  standby.systemctl("start app-cleanup");
  CHECK(timer.sandbox.read("/srv/log") == "");
  primary.systemctl("start app-cleanup");
  CHECK(timer.sandbox.read("/srv/log") == "daemon: cleanup --expired\n");
}

/// The only code span that contains `text` in the instructions for an existing timer.
std::string timer_advice(const std::string& text) {
  return code_span(kConvertPage, "Convert a systemd timer", text);
}

TEST_CASE("existing timer: dependent work inside the job runs once, and only after a success") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const CleanupTimer timer;
  const Sandbox& sandbox = timer.sandbox;
  write_files(sandbox, replace_all(timer.blocks.drop_in, "-- /usr/local/bin/cleanup --expired",
                                   timer_advice("prune")));
  sandbox.write("/usr/local/bin/backup", "#!/bin/sh\n[ -e /srv/repaired ]\n", 0755);
  sandbox.install_stub("/usr/local/bin/prune");
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);

  CHECK_EXIT(first.shell("systemctl start app-cleanup").run(), exit_with(1));
  second.systemctl("start app-cleanup");
  CHECK(sandbox.ran() == "");

  sandbox.write("/srv/repaired", "");
  CHECK_EXIT(sandbox.shell("redlock-run --yes --forget app-cleanup").run(), exit_with(0));
  first.systemctl("start app-cleanup");
  second.systemctl("start app-cleanup");
  CHECK(sandbox.ran() == "app-cleanup: prune\n");
}

/// Gives the original unit KillMode=process, and adapts the drop-in as the manual says.
void keep_kill_mode_process(const CleanupTimer& timer) {
  const std::string unit = "/usr/local/lib/systemd/system/" + kCleanupService;
  timer.sandbox.write(unit, timer.sandbox.read(unit) + "KillMode=process\n");

  const std::string options = timer_advice("--leftover");
  const std::string drop_in = replace_all(timer.blocks.drop_in, timer_advice("=mixed"), "");
  write_files(timer.sandbox, replace_all(drop_in, "-E 0", "-E 0 " + options));
}

TEST_CASE("existing timer: with KillMode=process, background processes finish without the lock") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  CleanupTimer timer;
  Sandbox& sandbox = timer.sandbox;
  keep_kill_mode_process(timer);
  sandbox.write("/usr/local/bin/cleanup", "#!/bin/sh\nsetsid worker &\nnohup worker &\n", 0755);
  sandbox.write("/usr/local/bin/worker",
                "#!/bin/sh\nuntil [ -e /srv/go ]; do sleep 0.02; done\necho done >> /srv/log\n",
                0755);
  const SystemdHost host(sandbox);

  host.systemctl("start app-cleanup");
  CHECK(!sandbox.server().exists("lock:app-cleanup"));

  sandbox.write("/srv/go", "");
  CHECK(wait_until([&] { return sandbox.read("/srv/log") == "done\ndone\n"; }));
}

TEST_CASE("existing timer: with KillMode=process, a stopped job cleans up under its lock") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  CleanupTimer timer;
  Sandbox& sandbox = timer.sandbox;
  keep_kill_mode_process(timer);
  // TERM ends only the shell, so its foreground command becomes a leftover process.
  sandbox.write("/usr/local/bin/cleanup", "#!/bin/sh\nworker && notify\n", 0755);
  sandbox.write("/usr/local/bin/worker",
                "#!/bin/sh\ntrap 'sleep 1; exit' TERM\necho $$ > /srv/pid\nsleep 900\n", 0755);
  const SystemdHost host(sandbox);
  const Launch find_worker = host.shell("kill -0 $(cat /srv/pid)");
  host.systemctl("start --no-block app-cleanup");
  REQUIRE(wait_until([&] { return find_worker.run().termination == exit_with(0); }));

  host.systemctl("stop app-cleanup");
  CHECK(!sandbox.server().exists("lock:app-cleanup"));
  CHECK_EXIT(find_worker.run(), exit_with(1));
}

TEST_CASE("existing timer: each instance of a template unit runs on one host") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const Sandbox sandbox("root");
  const std::string unit = "backup@.service";
  sandbox.write("/etc/systemd/system/" + unit, "[Service]\nType=oneshot\nExecStart=cleanup\n");
  const std::string drop_in = replace_all(ExistingTimerRecipe().drop_in, kCleanupService, unit);
  write_files(sandbox, replace_all(drop_in, "app-cleanup", timer_advice("-%i")));
  set_zone(sandbox, unit, NightlyZones(kTimerHour).first_morning());
  sandbox.install_stub("/usr/local/bin/cleanup");
  const SystemdHost hosts[] = {SystemdHost(sandbox), SystemdHost(sandbox)};

  for (const SystemdHost& host : hosts) {
    host.systemctl("start backup@db");
    host.systemctl("start backup@mail");
  }
  CHECK(sandbox.ran() == "backup-db: cleanup [--expired]\nbackup-mail: cleanup [--expired]\n");
}

/// Waits until `unit` has failed for good, after three attempts and no others.
void check_failed_after_retries(const Sandbox& sandbox, const std::string& unit) {
  sandbox.write(drop_in_path(unit, "zzz-quick"), "[Service]\nRestartSec=100ms\n");
  const SystemdHost hosts[] = {SystemdHost(sandbox), SystemdHost(sandbox)};
  for (const SystemdHost& host : hosts) host.systemctl("start --no-block " + unit);
  for (const SystemdHost& host : hosts) {
    host.wait_for(unit, "ExecMainStatus", "75");
    host.wait_for(unit, "ActiveState", "failed");
  }
  CHECK_SAFETY(lines_of(sandbox.read("/srv/log")).size() <= 3);
  CHECK(lines_of(sandbox.read("/srv/log")).size() == 3);
}

TEST_CASE("existing timer: with retries, the units stay failed after the last attempt") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const CleanupTimer timer;
  timer.add(timer.blocks.retries);
  timer.sandbox.write("/srv/broken", "");
  check_failed_after_retries(timer.sandbox, kCleanupService);
}

TEST_CASE("existing timer: with retries, a late start waits for the server") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  CleanupTimer timer;
  timer.add(timer.blocks.retries);
  const SystemdHost host(timer.sandbox);

  timer.sandbox.server().stop();
  Run start = host.shell("systemctl start " + kCleanupService).start();
  host.wait_for(kCleanupService, "ActiveState", "activating");
  sleep_for(milliseconds(2000));
  timer.sandbox.server().restart();

  CHECK_EXIT(start.wait(), exit_with(0));
  CHECK(timer.sandbox.read("/srv/log") == "daemon: cleanup --expired\n");
}

TEST_CASE("existing timer: with retries, the unit fails if the job cannot be started at all") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const CleanupTimer timer;
  const SystemdHost host(timer.sandbox);
  struct Mistake {
    std::string correct;
    std::string wrong;
    std::string status;
  };
  for (const Mistake& mistake :
       std::vector<Mistake>{{"/usr/local/bin/cleanup", "/usr/local/bin/missing", "127"},
                            {"/usr/local/bin/cleanup", "/etc/hosts", "126"},
                            {"--attempts", "-r redis://:old-password@lock-server --attempts", "77"},
                            {"Mon..Fri", "Mon..Fry", "64"},
                            {"--attempts", "--config /etc/missing --attempts", "78"},
                            {"-w 2h", "-w 1s -r redis://lock-1", "69"},
                            {"=redlock-run", "=/usr/bin/missing", "203"},
                            {"Restart=", "SupplementaryGroups=missing\nRestart=", "216"},
                            {"Restart=", "User=missing\nRestart=", "217"}}) {
    CAPTURE(mistake.wrong);
    std::string lines = timer.blocks.retries;
    timer.add(lines.replace(lines.find(mistake.correct), mistake.correct.size(), mistake.wrong));
    host.systemctl("daemon-reload");
    host.systemctl("start --no-block " + kCleanupService);
    host.wait_for(kCleanupService, "ExecMainStatus", mistake.status);
    host.wait_for(kCleanupService, "ActiveState", "failed");
    host.systemctl("reset-failed");
  }
  CHECK(timer.sandbox.read("/srv/log") == "");
}

TEST_CASE("systemd timer: with retries, the units stay failed after the last attempt") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox("root");
  install_report(sandbox, "#!/bin/sh\necho attempt >> /srv/log\nexit 1\n");
  const std::string path = drop_in_path(kReportService, "schedule");
  const std::string retries = ExistingTimerRecipe().retries;
  sandbox.write(path, replace_all(sandbox.read(path), "--min-hold 0",
                                  "--min-hold 0 -E 75 --attempts 3 -w 2h") +
                          retries.substr(retries.find("Restart=")));
  set_report_zone(sandbox, NightlyZones(kTimerHour).first_night());
  check_failed_after_retries(sandbox, kReportService);
}

TEST_CASE("ExecCondition: a third-party unit with its own user runs on only one of two hosts") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox("root");
  sandbox.install_stub("/usr/local/bin/cleanup");
  sandbox.write("/usr/local/lib/systemd/system/app-cleanup.service",
                "[Service]\nType=oneshot\nUser=daemon\nExecStart=/usr/local/bin/cleanup\n");
  sandbox.write(drop_in_path("app-cleanup.service", "one-host"),
                "[Service]\nSupplementaryGroups=redlock\n"
                "ExecCondition=redlock-run --once-per 1h app-cleanup -- true\n");
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  CHECK(unit_diagnostics(first, "app-cleanup.service") == "");
  first.systemctl("start app-cleanup");
  CHECK(sandbox.ran() == "no lock: cleanup\n");
  CHECK(sandbox.server().pttl("lock:app-cleanup") > 53 * 60'000);
  second.systemctl("start app-cleanup");
  CHECK(second.property("app-cleanup", "ActiveState") == "inactive");
  sandbox.server().stop();
  first.systemctl("start app-cleanup");
  CHECK(first.property("app-cleanup", "ActiveState") == "inactive");
  CHECK(sandbox.ran() == "no lock: cleanup\n");
}

TEST_CASE("leader election: the unit fails if its program is missing or the password is wrong") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const Sandbox sandbox(kGroupMember);
  write_files(sandbox, recipe("Leader election", "scheduler.service"));
  const SystemdHost host(sandbox);
  const auto check_fails_with = [&host](const char* status) {
    host.systemctl("start scheduler");
    host.wait_for("scheduler", "ExecMainStatus", status);
    host.wait_for("scheduler", "ActiveState", "failed");
  };
  check_fails_with("127");
  sandbox.install_stub("/usr/local/bin/scheduler");
  sandbox.write("/etc/redlock-run.conf", "redis = redis://:old-password@lock-server\n");
  check_fails_with("77");
}

TEST_CASE("leader election: the standby takes over, and the former leader becomes the standby") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox(root_and_group_member());
  write_files(sandbox, for_user_of(sandbox, recipe("Leader election", "scheduler.service")));
  sandbox.write("/usr/local/bin/scheduler", prefork_script("$REDLOCK_NAME"), 0755);
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  CHECK(unit_diagnostics(first, "scheduler.service") == "");
  // Neither call waits for the lock.
  first.systemctl("enable --now scheduler");
  first.wait_for("scheduler", "StatusText", "holding the lock scheduler");
  second.systemctl("start scheduler");
  second.wait_for("scheduler", "StatusText", "waiting for the lock scheduler");
  CHECK(second.property("scheduler", "ActiveState") == "active");
  CHECK(wait_until([&] { return sandbox.ran() == "scheduler\n"; }));

  allow_repeats(1);
  first.systemctl("kill --kill-who=main scheduler");
  second.wait_for("scheduler", "StatusText", "holding the lock scheduler");
  CHECK(wait_until([&] { return sandbox.ran() == "scheduler\nscheduler\n"; }));
  first.wait_for("scheduler", "NRestarts", "1");
  first.wait_for("scheduler", "StatusText", "waiting for the lock scheduler");
  allow_repeats(2);
  second.systemctl("stop scheduler");
  CHECK(second.property("scheduler", "Result") == "success");
  CHECK(sandbox.read("/srv/tasks") == "finished\nfinished\n");
  first.wait_for("scheduler", "StatusText", "holding the lock scheduler");
}

}  // namespace
}  // namespace redlock::test
