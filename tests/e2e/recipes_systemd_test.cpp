// Runs the documented and the installed systemd units on two simulated hosts.
#include <doctest/doctest.h>

#include <string>

#include "support/document.h"
#include "support/lock_run.h"
#include "support/sandbox.h"
#include "support/systemd_host.h"

TEST_SUITE_BEGIN("recipes");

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

TEST_CASE("systemd timer: the job runs on one of two hosts, and the unit succeeds on both") {
  Sandbox sandbox;
  sandbox.install_stub("/etc/redlock-run/report");
  const auto blocks = recipe("A systemd timer");
  REQUIRE(blocks.size() == 2);
  write_files(sandbox, blocks[0]);
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  CHECK(unit_diagnostics(first, "redlock-run@report.service") == "");
  CHECK(unit_diagnostics(first, "redlock-run@report.timer") == "");
  for (const SystemdHost* host : {&first, &second}) {
    CHECK_EXIT(host->shell(blocks[1]).run(), exit_with(0));
    CHECK(contains(host->property("redlock-run@report.timer", "NextElapseUSecRealtime"),
                   " 02:30:00 "));
  }
  CHECK(sandbox.ran() == "");

  // Trigger the timer now instead of at 02:30.
  sandbox.write("/etc/systemd/system/redlock-run@report.timer.d/now.conf",
                "[Timer]\nOnActiveSec=0\n");
  const std::string service = "redlock-run@report.service";
  for (const SystemdHost* host : {&first, &second}) {
    host->systemctl("daemon-reload");
    host->systemctl("restart redlock-run@report.timer");
  }
  for (const SystemdHost* host : {&first, &second}) {
    CHECK(wait_until([&] { return !host->property(service, "ExecMainExitTimestamp").empty(); }));
    host->wait_for(service, "ActiveState", "inactive");
    CHECK(host->property(service, "Result") == "success");
    CHECK(host->property(service, "ExecMainStatus") == "0");
  }
  CHECK(sandbox.ran() == "report: report\n");
}

TEST_CASE("systemd timer: the unit fails if the job exits 75 or the server is down") {
  Sandbox sandbox;
  write_files(sandbox, recipe("A systemd timer")[0]);
  sandbox.write("/etc/redlock-run/report", "#!/bin/sh\nexit 75\n", 0755);
  const SystemdHost host(sandbox);
  const std::string unit = "redlock-run@report.service";
  CHECK(host.shell("systemctl start " + unit).run().termination == exit_with(1));
  CHECK(host.property(unit, "ExecMainStatus") == "75");
  sandbox.server().stop();
  CHECK(host.shell("systemctl start " + unit).run().termination == exit_with(1));
  CHECK(host.property(unit, "ExecMainStatus") == "69");
}

TEST_CASE("systemd timer: the job does not run if the server setting is malformed or missing") {
  Sandbox sandbox;
  sandbox.install_stub("/etc/redlock-run/report");
  const SystemdHost host(sandbox);
  const std::string unit = "redlock-run@report.service";
  for (const char* setting :
       {"export REDLOCK_RUN_REDIS=redis://lock-server", "redis = redis://x", ""}) {
    CAPTURE(std::string(setting));
    sandbox.write("/etc/default/redlock-run", std::string(setting) + "\n");
    CHECK(host.shell("systemctl start " + unit).run().termination == exit_with(1));
    CHECK(host.property(unit, "ExecMainStatus") == "64");
  }
  CHECK(sandbox.ran() == "");
}

TEST_CASE("ExecCondition: a third-party unit runs on one host and is skipped on the other") {
  Sandbox sandbox;
  sandbox.install_stub("/usr/local/bin/cleanup");
  sandbox.write("/usr/local/lib/systemd/system/app-cleanup.service",
                "[Service]\nType=oneshot\nExecStart=/usr/local/bin/cleanup\n");
  write_files(sandbox, recipe("A systemd timer")[0]);
  write_files(sandbox, recipe("A unit that came with a package")[0]);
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

TEST_CASE("leader election: the standby takes over, and the former leader becomes the standby") {
  Sandbox sandbox;
  write_files(sandbox, recipe("A systemd timer")[0]);
  write_files(sandbox, recipe("One leader")[0]);
  sandbox.write("/usr/local/bin/scheduler",
                "#!/bin/sh\necho \"$REDLOCK_NAME\" >> /srv/ran\nexec sleep 60\n", 0755);
  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  CHECK(unit_diagnostics(first, "scheduler.service") == "");
  // Neither call waits for the lock.
  first.systemctl("enable --now scheduler");
  first.wait_for("scheduler", "StatusText", "holding the lock scheduler");
  second.systemctl("start scheduler");
  second.wait_for("scheduler", "StatusText", "waiting for the lock scheduler");
  CHECK(second.property("scheduler", "ActiveState") == "active");
  CHECK(sandbox.ran() == "scheduler\n");

  first.systemctl("kill --kill-who=main scheduler");
  second.wait_for("scheduler", "StatusText", "holding the lock scheduler");
  CHECK(wait_until([&] { return sandbox.ran() == "scheduler\nscheduler\n"; }));
  first.wait_for("scheduler", "NRestarts", "1");
  first.wait_for("scheduler", "StatusText", "waiting for the lock scheduler");
  second.systemctl("stop scheduler");
  CHECK(second.property("scheduler", "Result") == "success");
  first.wait_for("scheduler", "StatusText", "holding the lock scheduler");
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
