// Runs the monitor's file in /etc/cron.d under Debian's cron, with the checks that the manual adds
// to it. They must send their mail although whatever they check has stopped.
#include <doctest/doctest.h>

#include <functional>
#include <string>

#include "e2e/manual/cron_daemon.h"
#include "e2e/recipes_zone.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/manual/systemd_host.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test::monitor_file {
namespace {

const std::string kFile = "/etc/cron.d/redlock-run-monitor";
const std::string kRecipient = "\nTo: ops@example.com\n";
/// A crontab that discards its mail, with a job that leaves a trace.
const std::string kCrontab = "MAILTO=\"\"\n30 2 * * * touch /srv/started; echo routine\n";

/// A host on which the job `nightly` has been overdue for two hours.
struct Host {
  Host() {
    Launch job = sandbox.shell("redlock-run --schedule '30 2 * * *' nightly false");
    CHECK_EXIT(job.env("TZ", zone).run(), exit_with(1));
  }

  /// Runs `commands` as root, with a strict umask.
  void follow(const std::string& commands) const {
    const Launch shell = Launch({"sh", "-ec", "sudo() { \"$@\"; }\n" + commands})
                             .umask(077)
                             .under(sandbox.command_prefix());
    CHECK_EXIT(shell.run(), exit_with(0));
  }

  void install_monitor() const { follow(readme_block(kFile)); }

  /// Adds the line of a further check, and lets it run at 02:30.
  void add_check(const std::string& line) const {
    sandbox.write(kFile, sandbox.read(kFile) + "30 2 * * *" + line.substr(line.find(" root ")));
  }

  /// The mail of one minute of cron, with `crontab` as that of the jobs' user. Waits for the
  /// monitor, and until `has_run` confirms any other line.
  std::string mail_of_cron(const std::string& crontab = "",
                           const std::function<bool()>& has_run = {}) {
    sandbox.write("/srv/mail", "", 0666);
    sandbox.server().reset_counters();
    Run cron = start_cron(sandbox, crontab, zone);
    if (has_run) CHECK_MESSAGE(wait_until(has_run), sandbox.mail());
    wait_for_jobs(sandbox, cron, 1);
    return sandbox.mail();
  }

  /// Checks that a line of the monitor's file mails `text` to its recipient.
  void check_mails(const std::string& text) {
    CHECK(contains(mail_of_cron("", [&] { return contains(sandbox.mail(), text); }), kRecipient));
  }

  Sandbox sandbox{kGroupMember};
  const std::string zone = NightlyZones().first_morning();
};

void check_monitor_mail(const std::string& mail) {
  CAPTURE(mail);
  CHECK(contains(mail, kRecipient));
  CHECK(contains(mail, phrase::kNoEarlierState));
  CHECK(contains(mail, "nightly: " + phrase::kOverdueBy));
  CHECK(!contains(mail, "routine"));
}

TEST_CASE("the README, the guide and the crontab without root access have the same monitor") {
  CHECK(readme_block(kFile) == guide("Monitor the jobs", kFile));
  const std::string crontab = code_block(kInstallPage, "Without root access", "--remind");
  CHECK(value_in(crontab, "*/15 * * * * ") == value_in(readme_block(kFile), "*/15 * * * * root "));
}

TEST_CASE("the monitor's file sends mail, whatever happens to the crontab of the jobs") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Host host;
  host.install_monitor();

  std::string crontab = kCrontab;
  bool starts_job = false;
  SUBCASE("it discards its mail") {
    starts_job = true;
  }
  SUBCASE("it has been replaced") {
    crontab = "";
  }
  SUBCASE("the password of its owner has expired") {
    // In the sandbox, this is a link to the host's file.
    host.sandbox.remove("/etc/shadow");
    host.sandbox.write("/etc/shadow", "app:*:1:0:90:7:::\nroot:*:20000:0:99999:7:::\n", 0600);
    host.sandbox.write("/etc/passwd",
                       replace_all(host.sandbox.read("/etc/passwd"), "app:*:", "app:x:"));
  }
  SUBCASE("the jobs are in another file, which has a bad line") {
    crontab = "";
    host.sandbox.write("/etc/cron.d/jobs", "30 2 * * * root touch /srv/started\n30 2 * report\n");
  }

  const auto has_started = [&host] { return host.sandbox.exists("/srv/started"); };
  check_monitor_mail(host.mail_of_cron(crontab, [&] { return !starts_job || has_started(); }));
  CHECK(has_started() == starts_job);
}

TEST_CASE("a monitor in a crontab sends mail, and its move to the file causes none") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Host host;
  const std::string lines = code_block(kInstallPage, "Without root access", "--remind");
  check_monitor_mail(host.mail_of_cron(with_path(kCrontab + lines)));

  host.install_monitor();
  CHECK(host.mail_of_cron() == "");
}

TEST_CASE("the check of a job without a schedule sends mail from the monitor's file") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Host host;
  host.install_monitor();
  check_monitor_mail(host.mail_of_cron());

  host.add_check(guide("Monitor the jobs", "--within"));
  host.check_mails("\nrefresh: " + phrase::kNoSuccessRecorded);
}

TEST_CASE("the commands to uninstall the program also delete the monitor's file") {
  SKIP_UNLESS(is_privileged());
  const Host host;
  host.install_monitor();
  REQUIRE(host.sandbox.exists(kFile));
  host.follow("groupdel() { :; }\n" + code_block(kInstallPage, "Uninstall", "groupdel"));
  CHECK(!host.sandbox.exists(kFile));
}

TEST_CASE("leader election: the check reports each time without a leader once, even in a freeze") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  Sandbox sandbox(kGroupMember);
  const std::string unit = "/etc/systemd/system/scheduler.service";
  sandbox.write(unit, file_in(recipe("Leader election", unit), unit));
  sandbox.write("/usr/local/bin/scheduler", "#!/bin/sh\n[ ! -e /srv/broken ] && exec sleep 600\n",
                0755);
  const std::string command = value_in(recipe("Leader election", "--status"), "*/15 * * * * root ");
  const auto mail_of = [&command](const SystemdHost& host) {
    const ProcessResult result = host.shell("unset REDLOCK_RUN_CONFIG; " + command).run();
    return result.out + result.err;
  };

  const SystemdHost first(sandbox);
  const SystemdHost second(sandbox);
  first.systemctl("start scheduler");
  first.wait_for("scheduler", "StatusText", "holding the lock");
  second.systemctl("start scheduler");
  second.wait_for("scheduler", "StatusText", "waiting for the lock");
  CHECK(mail_of(first) + mail_of(second) == "");

  // A check misses the moments in which a host tries the program.
  const std::string no_leader = "scheduler: no leader found\n";
  CHECK_EXIT(sandbox.shell("redlock-run --pause 1h '*' && redlock-run --resume scheduler").run(),
             exit_with(0));
  sandbox.write("/srv/broken", "");
  first.systemctl("restart scheduler");
  std::string mail;
  CHECK(wait_until([&] { return !(mail = mail_of(first)).empty(); }));
  CHECK(mail == no_leader);

  for (const SystemdHost* const host : {&first, &second}) host->systemctl("stop scheduler");
  CHECK(mail_of(first) == "");

  sandbox.remove("/srv/broken");
  first.systemctl("start scheduler");
  first.wait_for("scheduler", "StatusText", "holding the lock");
  CHECK(mail_of(first) == "");
  sandbox.server().stop();
  CHECK(mail_of(first) == no_leader);
}

TEST_CASE("leader election: cron mails the output of the check") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Host host;
  host.install_monitor();
  check_monitor_mail(host.mail_of_cron());

  host.add_check(recipe("Leader election", "--status"));
  host.check_mails("\nscheduler: no leader found\n");
}

TEST_CASE("leader election: without root access, the check works with another directory") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  const std::string command = replace_all(
      value_in(recipe("Leader election", "--status"), "*/15 * * * * root "), "/run/", "/srv/");
  const auto mail_of = [](const Launch& check) {
    const ProcessResult result = check.run();
    return result.out + result.err;
  };
  const Launch without_leader = sandbox.shell(command);
  const Launch with_leader = sandbox.launch({"redlock-run", "scheduler", "sh", "-c", command});

  const std::string no_leader = "scheduler: no leader found\n";
  CHECK(mail_of(without_leader) == no_leader);
  CHECK(mail_of(without_leader) == "");
  CHECK(mail_of(with_leader) == "");
  CHECK(mail_of(without_leader) == no_leader);
}

}  // namespace
}  // namespace redlock::test::monitor_file
