// The state of a real systemd unit whose run continues after COMMAND has exited.
#include <doctest/doctest.h>

#include <string>

#include "support/manual/sandbox.h"
#include "support/manual/systemd_host.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// A host with the unit app.service, whose section [Service] consists of `settings`. The job
/// /srv/work runs until delay_release() ends it.
struct NotifyingUnit {
  explicit NotifyingUnit(const std::string& settings) {
    // No lease or request may time out during a test.
    sandbox.write("/etc/redlock-run.conf",
                  "redis = redis://lock-server\nttl = 1h\nnode-timeout = 1m\n");
    sandbox.write("/srv/work",
                  "#!/bin/sh\ntouch /srv/started\nuntil [ -e /srv/go ]; do sleep 0.02; done\n",
                  0755);
    sandbox.write("/etc/systemd/system/app.service", "[Service]\n" + settings);
    host.systemctl("daemon-reload");
  }

  void wait_for_exit_report() const { host.wait_for("app", "StatusText", "COMMAND has ended"); }

  /// Ends /srv/work, and blocks the release until systemd has been notified of that exit.
  void delay_release() {
    REQUIRE(wait_until([this] { return sandbox.exists("/srv/started"); }));
    sandbox.server().pause();
    sandbox.write("/srv/go", "");
    wait_for_exit_report();
    sandbox.server().resume();
  }

  Sandbox sandbox;
  const SystemdHost host{sandbox};
};

TEST_CASE("systemctl stop ends a leftover process and frees the lock") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  NotifyingUnit unit(
      "Type=notify\nTimeoutStopSec=1h\nExecStart=redlock-run job -c 'sleep 900 & exit 3'\n");
  unit.host.systemctl("start app");
  unit.wait_for_exit_report();
  CHECK(unit.sandbox.server().exists(kJobKey));

  unit.host.systemctl("stop app");
  CHECK(unit.host.property("app", "ExecMainStatus") == "3");
  CHECK(!unit.sandbox.server().exists(kJobKey));
}

TEST_CASE("a slow release in a command other than ExecStart= leaves the service running") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  std::string setting;
  for (const char* const each : {"ExecCondition", "ExecStartPre", "ExecStartPost", "ExecReload"}) {
    SUBCASE(each) {
      setting = each;
    }
  }
  NotifyingUnit unit("Type=exec\nNotifyAccess=all\nExecStart=sleep 900\n" + setting +
                     "=redlock-run --notify self job /srv/work\n");
  const bool is_reload = setting == "ExecReload";
  if (is_reload) unit.host.systemctl("start app");

  Run request = unit.host.shell(is_reload ? "systemctl reload app" : "systemctl start app").start();
  unit.delay_release();
  CHECK_EXIT(request.wait(), exit_with(0));
  CHECK(unit.host.property("app", "SubState") == "running");
}

TEST_CASE("--max-run in ExecReload= leaves the service running") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  const NotifyingUnit unit(
      "Type=exec\nNotifyAccess=all\nExecStart=sleep 900\n"
      "ExecReload=redlock-run --max-run 100ms job sleep 900\n");
  unit.host.systemctl("start app");

  CHECK_EXIT(unit.host.shell("systemctl reload app").run(), exit_with(1));
  CHECK(contains(unit.host.property("app", "ExecReload"), "status=124"));
  CHECK(unit.host.property("app", "SubState") == "running");
  CHECK(unit.host.property("app", "StatusText") == "");
}

TEST_CASE("after a slow release, RemainAfterExit= keeps the unit active until ExecStop= runs") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  NotifyingUnit unit(
      "Type=notify\nRemainAfterExit=yes\nExecStart=redlock-run job /srv/work\n"
      "ExecStop=touch /srv/stopped\n");
  unit.host.systemctl("start app");
  unit.delay_release();
  unit.host.wait_for("app", "MainPID", "0");
  CHECK(unit.host.property("app", "ActiveState") == "active");
  CHECK(!unit.sandbox.exists("/srv/stopped"));

  unit.host.systemctl("stop app");
  CHECK(unit.sandbox.exists("/srv/stopped"));
}

}  // namespace
}  // namespace redlock::test
