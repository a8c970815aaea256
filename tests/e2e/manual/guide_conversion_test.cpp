// Runs the forms of "Convert a crontab" under cron, on several hosts and over several nights. A
// host that cannot do the work always starts first.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdint>
#include <initializer_list>
#include <string>

#include "e2e/manual/cron_daemon.h"
#include "e2e/virtual_time.h"
#include "support/document.h"
#include "support/lock_run.h"
#include "support/process.h"
#include "support/requirements.h"
#include "support/sandbox.h"

namespace redlock::test {
namespace {

/// Hosts with cron, the README's monitor and a common clock, which starts on January 7, 2030, at
/// 02:30. The jobs in /srv log the day of the month and their host; see Sandbox::ran().
class CronFleet {
 public:
  CronFleet() {
    sandbox.write("/srv/ahead.so", read_file(RR_CLOCK_AHEAD));
    sandbox.write("/usr/local/bin/is-primary", "#!/bin/sh\ngrep -qw $(hostname) /srv/primary\n",
                  0755);
    for (const char* job : {"backup", "bill", "report", "vacuum"}) write_job(job);
  }

  /// Writes /srv/`name`, with further commands before and after its log entry.
  void write_job(const std::string& name, const std::string& before = "",
                 const std::string& after = "") const {
    sandbox.write("/srv/" + name,
                  fmt::format("#!/bin/sh\n{}\necho $(date +%-d) $(hostname) >> /srv/ran\n{}\n",
                              before, after),
                  0755);
  }

  /// `hosts` are separated by spaces.
  void set_primary(const std::string& hosts) const { sandbox.write("/srv/primary", hosts + "\n"); }

  /// Advances to 02:30 on `day` of January.
  void begin_night(int day) { advance_to((day - 7) * VirtualTime::kDay); }
  void advance_minutes(int minutes) { advance_to(seconds_ + minutes * VirtualTime::kMinute); }

  /// Starts cron on `host`, and returns when it has started all of `lines`.
  Run start(const std::string& host, const std::string& lines) const {
    // Cron starts the lines in forward or reverse order, so one of the two marks comes last.
    const std::string mark = "* * * * * printf x >> /srv/marks\n";
    sandbox.write("/srv/marks", "", 0666);
    Run cron = start_cron(sandbox, clock_variables() + mark + with_path(lines) + mark, "UTC", host);
    cron.run_until([this] { return sandbox.read("/srv/marks") == "xx"; });
    return cron;
  }

  /// Runs `lines` to their end on one host after another.
  void run(std::initializer_list<const char*> hosts, const std::string& lines) const {
    for (const char* host : hosts) {
      Run cron = start(host, lines);
      cron.run_until([&cron] { return children_of(cron.pid()).empty(); });
    }
  }

  /// Runs a command that must succeed, and returns its messages.
  std::string administer(const std::string& command) const {
    const ProcessResult result =
        sandbox.shell("set -a\nTZ=UTC\n" + clock_variables() + command).run();
    CHECK_EXIT(result, exit_with(0));
    return result.err;
  }

  /// Runs the monitor half an hour later, and returns the messages in all mail so far. The notice
  /// of the monitor's first check is required, but omitted.
  std::string alarms() {
    advance_minutes(30);
    run({"monitor"}, readme_block("--overdue"));

    const std::string notice = "this check has no earlier state";
    CHECK(contains(sandbox.mail(), notice));

    std::string messages;
    bool in_header = false;
    for (const std::string& line : lines_of(sandbox.mail())) {
      if (line.starts_with("From: ")) in_header = true;
      if (!in_header && !contains(line, notice)) messages += line + '\n';
      if (line.empty()) in_header = false;
    }
    return messages;
  }

  Sandbox sandbox{kGroupMember};

 private:
  void advance_to(std::int64_t seconds) {
    seconds_ = seconds;
    time_.advance_to(seconds);
  }

  /// Assignments for a crontab or a shell.
  std::string clock_variables() const {
    return fmt::format("RR_AHEAD={}\nLD_PRELOAD=/srv/ahead.so\n", time_.offset_seconds());
  }

  VirtualTime time_{{}, {&sandbox.server()}};
  std::int64_t seconds_ = 0;
};

std::string primary_line() {
  return guide("Can every host do the work?", "is-primary");
}

/// Returns `code`, which the guide must quote in its prose.
std::string quoted_in_guide(const std::string& code) {
  CHECK_MESSAGE(contains(source_text(kGuidePage), "`" + code + "`"), code);
  return code;
}

TEST_CASE("conversion: one primary does the work across failovers, and none causes an alarm") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.set_primary("db1");
  fleet.run({"db3", "db2", "db1"}, primary_line());

  fleet.begin_night(8);
  fleet.set_primary("db2");
  fleet.run({"db1", "db2", "db3"}, primary_line());

  fleet.begin_night(9);
  fleet.set_primary("db2 db3");
  fleet.run({"db1", "db3", "db2"}, primary_line());
  CHECK(fleet.alarms() == "");

  fleet.begin_night(10);
  fleet.set_primary("");
  fleet.run({"db1", "db2", "db3"}, primary_line());
  CHECK(fleet.alarms().starts_with("backup: overdue by"));
  CHECK_SAFETY(fleet.sandbox.ran() == "7 db1\n8 db2\n9 db3\n");
}

TEST_CASE("conversion: a script that tests the host loses no run unnoticed after both changes") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.set_primary("db1");
  const std::string without_host_test = replace_all(primary_line(), "is-primary && ", "");

  // Without either change, the run is lost silently.
  fleet.write_job("backup", quoted_in_guide("is-primary || exit 0"));
  fleet.run({"db2", "db1"}, without_host_test);
  CHECK(fleet.alarms() == "");

  fleet.begin_night(8);
  fleet.write_job("backup", quoted_in_guide("is-primary || exit 1"));
  fleet.run({"db2", "db1"}, primary_line());
  CHECK(fleet.alarms() == "");

  // A standby gets the run, as after a failover between the two tests.
  fleet.begin_night(9);
  fleet.run({"db2", "db1"}, without_host_test);
  CHECK(fleet.alarms().starts_with("backup: overdue by"));
  CHECK_SAFETY(fleet.sandbox.ran() == "8 db1\n");
}

TEST_CASE("conversion: a host that is out of service leaves the run to another, and returns") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const std::string line = guide("Take a host out of service", "redlock-run ");
  const std::string flag = quoted_in_guide("/etc/no-jobs");

  // The hosts share their files, so the flag exists only while web1 runs.
  fleet.sandbox.write(flag, "");
  fleet.run({"web1"}, line);
  fleet.sandbox.remove(flag);
  fleet.run({"web2"}, line);

  fleet.begin_night(8);
  fleet.run({"web1", "web2"}, line);
  CHECK(fleet.alarms() == "");
  CHECK_SAFETY(fleet.sandbox.ran() == "7 web2\n8 web1\n");
}

TEST_CASE("conversion: an idle day causes no alarm, but a failure on the day with work does") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.write_job("bill", "", "exit 1");
  const std::string line = guide("Does status 0 mean that the work is done?", "/srv/bill");

  for (const int day : {29, 30}) {
    fleet.begin_night(day);
    fleet.run({"web1", "web2"}, line);
    CHECK(fleet.alarms() == "");
  }

  fleet.begin_night(31);
  fleet.run({"web2", "web1"}, line);
  CHECK(fleet.alarms().starts_with("bill: overdue by"));
  CHECK_SAFETY(fleet.sandbox.ran() == "31 web2\n");
}

TEST_CASE("conversion: with its own prefix, staging does not take the run from production") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const std::string line = guide("Convert a crontab", "redlock-run ");
  fleet.sandbox.write("/srv/staging.conf",
                      recipe_config() + quoted_in_guide("prefix = staging:") + "\n");

  fleet.run({"staging1", "staging2"}, "REDLOCK_RUN_CONFIG=/srv/staging.conf\n" + line);
  fleet.run({"web1", "web2"}, line);
  CHECK(fleet.alarms() == "");
  CHECK_SAFETY(fleet.sandbox.ran() == "7 staging1\n7 web1\n");
}

TEST_CASE("conversion: a paused rollout runs each night's job once, without an alarm") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const std::string heading = "Are all hosts switched together?";
  // Every host can do the work, but only db1 has the old line.
  fleet.set_primary("db1 db2");
  CHECK(contains(fleet.administer(guide(heading, "--pause")), "no job has this name"));

  for (const int day : {8, 9}) {
    fleet.begin_night(day);
    fleet.run({"db2"}, primary_line());
    fleet.run({"db1"}, "30 2 * * * /srv/backup\n");
    CHECK(fleet.alarms() == "");
  }

  CHECK(contains(fleet.administer(guide(heading, "--resume")), "skipped by a pause"));
  CHECK(fleet.alarms() == "");

  fleet.begin_night(10);
  fleet.run({"db2", "db1"}, primary_line());
  CHECK(fleet.alarms() == "");
  CHECK_SAFETY(fleet.sandbox.ran() == "8 db1\n9 db1\n10 db2\n");
}

TEST_CASE("conversion: a job that may be skipped causes no alarm while its shared lock is held") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const std::string waiting =
      line_in(guide("Jobs that share a lock file", "redlock-run "), "vacuum") + "\n";
  const std::string line = replace_all(waiting, "-w inf", quoted_in_guide("-E 0"));

  fleet.sandbox.server().set_px("lock:db", "another job", 600'000);
  fleet.run({"web1", "web2"}, line);
  CHECK(fleet.alarms() == "");

  fleet.sandbox.server().del("lock:db");
  fleet.advance_minutes(30);
  fleet.run({"web2", "web1"}, line);
  CHECK_SAFETY(fleet.sandbox.ran() == "7 web2\n");
}

TEST_CASE("conversion: a worker has one copy, is replaced after it exits, and causes no mail") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const Sandbox& sandbox = fleet.sandbox;
  // The worker leaves a child behind, which must not keep the lock.
  fleet.write_job("worker", "echo started; sleep 600 &",
                  "until [ -e crash-$(hostname) ]; do sleep 0.05; done; exit 1");
  const std::string line = guide("Keep a worker alive", "redlock-run ");
  const auto crash = [&sandbox](const std::string& host, Run& cron) {
    sandbox.write("/srv/crash-" + host, "");
    cron.run_until([&cron] { return children_of(cron.pid()).empty(); });
  };

  Run first = fleet.start("web1", line);
  first.run_until([&] { return !sandbox.ran().empty(); });
  for (const int day : {8, 9}) {
    fleet.begin_night(day);
    fleet.run({"web2", "web1"}, line);
  }
  CHECK_SAFETY(sandbox.ran() == "7 web1\n");

  crash("web1", first);
  fleet.advance_minutes(1);
  Run second = fleet.start("web2", line);
  second.run_until([&] { return lines_of(sandbox.ran()).size() > 1; });
  fleet.run({"web1"}, line);

  // The monitor requires at least one scheduled job.
  fleet.administer("redlock-run --schedule @daily other true");
  CHECK(fleet.alarms() == "");
  CHECK_SAFETY(sandbox.ran() == "7 web1\n9 web2\n");
  crash("web2", second);
}

}  // namespace
}  // namespace redlock::test
