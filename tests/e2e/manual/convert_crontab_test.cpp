// Runs the forms of "Convert a crontab" under cron, on several hosts and over several nights. A
// host that cannot do the work always starts first.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>

#include "e2e/manual/cron_daemon.h"
#include "e2e/virtual_time.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Hosts with cron, a monitor in a crontab, and a common clock, which starts on January 7, 2030, at
/// 02:30. The jobs in /srv log the day of the month and their host; see Sandbox::ran().
class CronFleet {
 public:
  CronFleet() {
    sandbox.write("/srv/ahead.so", read_file(RR_CLOCK_AHEAD));
    write_test("is-primary", "grep -qw $(hostname) /srv/primary");
    for (const char* job : {"backup", "bill", "report", "vacuum", "import"}) write_job(job);
  }

  /// Writes /srv/`name`, with further commands before and after its log entry.
  void write_job(const std::string& name, const std::string& before = "",
                 const std::string& after = "") const {
    sandbox.write("/srv/" + name,
                  fmt::format("#!/bin/sh\n{}\necho $(date +%-d) $(hostname) >> /srv/ran\n{}\n",
                              before, after),
                  0755);
  }

  /// Installs a test that runs `command`, but fails silently on the host "broken".
  void write_test(const std::string& name, const std::string& command) const {
    sandbox.write("/usr/local/bin/" + name,
                  "#!/bin/sh\n[ $(hostname) != broken ] || exit 1\n" + command + "\n", 0755);
  }

  /// `hosts` are separated by spaces.
  void set_primary(const std::string& hosts) const { sandbox.write("/srv/primary", hosts + "\n"); }

  /// Advances to 30 minutes past `hour`, in UTC, on `day` of January; 32 is February 1.
  void begin_night(int day, int hour = 2) {
    advance_to((day - 7) * VirtualTime::kDay + (hour - 2) * VirtualTime::kHour);
  }
  void advance_minutes(int minutes) { advance_to(seconds_ + minutes * VirtualTime::kMinute); }

  /// Starts cron on `host`, and returns when it has started all of `lines`.
  Run start(const std::string& host, const std::string& lines) const {
    // Cron starts the lines in forward or reverse order, so one of the two marks comes last.
    const std::string mark = "* * * * * printf x >> /srv/marks\n";
    sandbox.write("/srv/marks", "", 0666);
    Run cron = start_cron(sandbox, clock_variables() + mark + with_path(lines) + mark, zone, host);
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
    run({"monitor"}, code_block(kInstallPage, "Without root access", "--overdue"));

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
  /// The time zone of the jobs.
  std::string zone = "UTC";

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
  return conversion("Can a test skip the work?", "is-primary");
}

/// The command of the line for the last day of the month, which cron starts daily at 04:30.
std::string month_end_command() {
  return value_in(conversion("Can a test skip the work?", "/srv/bill"), "30 4 * * * ");
}

/// The clock of cron itself is always at 02:30, so this line has other time fields.
std::string month_end_line() {
  return "30 2 * * * " + month_end_command() + "\n";
}

/// Returns `code`, which `page` must quote in its prose.
std::string quoted_in(const std::string& page, const std::string& code) {
  CHECK_MESSAGE(contains(source_text(page), "`" + code + "`"), code);
  return code;
}

/// Checks that `messages` are a run's report that the job `name` has failed, and then its alarm.
void check_failure_and_alarm(const std::string& messages, const std::string& name) {
  CAPTURE(messages);
  const std::vector<std::string> lines = lines_of(messages);
  REQUIRE(lines.size() == 2);
  CHECK(lines[0].starts_with("redlock-run: " + name + ": occurrence "));
  CHECK(contains(lines[0], phrase::kHasFailed));
  CHECK(lines[1].starts_with(name + ": " + phrase::kOverdueBy));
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
  fleet.write_job("backup", quoted_in(kConvertPage, "is-primary || exit 0"));
  fleet.run({"db2", "db1"}, without_host_test);
  CHECK(fleet.alarms() == "");

  fleet.begin_night(8);
  fleet.write_job("backup", quoted_in(kConvertPage, "is-primary || exit 1"));
  fleet.run({"db2", "db1"}, primary_line());
  CHECK(fleet.alarms() == "");

  // A standby gets the run, as after a failover between the two tests.
  fleet.begin_night(9);
  fleet.run({"db2", "db1"}, without_host_test);
  check_failure_and_alarm(fleet.alarms(), "backup");
  CHECK_SAFETY(fleet.sandbox.ran() == "8 db1\n");
}

TEST_CASE("conversion: a host that is out of service leaves the run to another, and returns") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const std::string line = guide("Take a host out of service", "redlock-run ");
  const std::string flag = quoted_in(kGuidePage, "/etc/no-jobs");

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

TEST_CASE("conversion: a standby with a broken test takes the run only if the test is negated") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.set_primary("db1");
  fleet.write_test("is-standby", "! is-primary");
  fleet.write_job("backup", "is-primary || exit 1");

  fleet.run({"broken", "db1"}, primary_line());
  CHECK(fleet.alarms() == "");

  fleet.begin_night(8);
  fleet.run({"broken", "db1"}, replace_all(primary_line(), quoted_in(kConvertPage, "is-primary &&"),
                                           "! is-standby &&"));
  check_failure_and_alarm(fleet.alarms(), "backup");
  CHECK_SAFETY(fleet.sandbox.ran() == "7 db1\n");
}

TEST_CASE("conversion: a broken test for work before redlock-run leaves the run to another host") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.write_test("has-work", "test -e /srv/flag");
  const std::string line = replace_all(primary_line(), "is-primary", "has-work");

  fleet.sandbox.write("/srv/flag", "");
  fleet.run({"broken", "web1", "web2"}, line);
  CHECK(fleet.alarms() == "");

  // An idle day causes the documented false alarm.
  fleet.begin_night(8);
  fleet.sandbox.remove("/srv/flag");
  fleet.run({"broken", "web1", "web2"}, line);
  CHECK(fleet.alarms().starts_with("backup: overdue by"));
  CHECK_SAFETY(fleet.sandbox.ran() == "7 web1\n");
}

TEST_CASE("conversion: a test for work inside -c causes no alarm when idle, but one when broken") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.write_test("count-orders", "cat /srv/count");
  const std::string line = conversion("Can a test skip the work?", "count-orders");

  fleet.sandbox.write("/srv/count", "0\n");
  fleet.run({"web1", "web2"}, line);
  CHECK(fleet.alarms() == "");

  fleet.begin_night(8);
  fleet.sandbox.write("/srv/count", "3\n");
  fleet.run({"web1", "web2"}, line);
  CHECK(fleet.alarms() == "");

  fleet.begin_night(9);
  fleet.run({"broken", "web1"}, line);
  check_failure_and_alarm(fleet.alarms(), "orders");
  CHECK_SAFETY(fleet.sandbox.ran() == "8 web1\n");
}

TEST_CASE("conversion: a job for the month's last day stays failed until its rerun") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.write_job("bill", "[ $(hostname) != broken ] || exit 1");
  const auto run_nights = [&fleet](std::initializer_list<int> days, const char* first_host) {
    for (const int day : days) {
      fleet.begin_night(day, 4);
      fleet.run({first_host, "web2"}, month_end_line());
    }
  };

  run_nights({28, 29, 30}, "web1");
  const std::string first_report = fleet.alarms();
  CHECK(contains(first_report, "did not start within"));
  CHECK_MESSAGE(lines_of(first_report).size() == 1, first_report);

  run_nights({31, 32, 33}, "broken");
  const std::string reports = fleet.alarms();
  REQUIRE(reports.starts_with(first_report));
  check_failure_and_alarm(reports.substr(first_report.size()), "bill");
  CHECK(fleet.sandbox.ran() == "");

  fleet.write_job("bill");
  fleet.administer(replace_all(replace_all(guide("Rerun a job", "--forget"), "nightly", "bill"),
                               "30 2 * * *", "*-*~1 04:30"));
  fleet.administer(replace_all(month_end_command(), "--max-delay 1h ", ""));
  const std::string rerun = fleet.sandbox.ran();
  CHECK(rerun.starts_with("2 "));

  run_nights({34, 58, 59, 60}, "web1");
  CHECK(fleet.alarms() == reports);
  CHECK_SAFETY(fleet.sandbox.ran() == rerun + "28 web1\n");
}

TEST_CASE("conversion: the line for the month's last day replaces a daily one with one report") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  for (const int day : {31, 32}) {
    fleet.begin_night(day, 4);
    fleet.run({"web1"}, "30 2 * * * redlock-run -q --schedule '30 4 * * *' bill true\n");
  }

  for (const int day : {33, 34, 35, 59, 60}) {
    fleet.begin_night(day, 4);
    fleet.run({"web1", "web2"}, month_end_line());
    const std::string reports = fleet.alarms();
    CHECK(contains(reports, "under a different schedule"));
    CHECK_MESSAGE(lines_of(reports).size() == 1, reports);
  }
  CHECK_SAFETY(fleet.sandbox.ran() == "28 web1\n");
}

TEST_CASE("conversion: the line for the month's last day replaces one at 02:30 with one report") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.begin_night(31);
  fleet.run({"web1"}, replace_all(month_end_line(), "04:30", "02:30"));

  for (const int day : {32, 33, 59}) {
    fleet.begin_night(day, 4);
    fleet.run({"web1", "web2"}, month_end_line());
    const std::string reports = fleet.alarms();
    CHECK(contains(reports, "did not start within"));
    CHECK(contains(reports, "bill: a start was skipped"));
    // The run's report, and the monitor's repetition of it.
    CHECK_MESSAGE(lines_of(reports).size() == 2, reports);
  }
  CHECK_SAFETY(fleet.sandbox.ran() == "31 web1\n28 web1\n");
}

TEST_CASE("conversion: the month's last day is not lost if daylight saving time begins on it") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.zone = "Europe/Berlin";

  // 04:30 in Berlin is 03:30 UTC on February 28 and March 30, and 02:30 UTC from March 31, 2030.
  for (const auto& [day, hour] : {std::pair{59, 3}, {89, 3}, {90, 2}, {91, 2}}) {
    fleet.begin_night(day, hour);
    fleet.run({"web1", "web2"}, month_end_line());
  }
  CHECK(fleet.alarms() == "");
  CHECK_SAFETY(fleet.sandbox.ran() == "28 web1\n31 web1\n");
}

TEST_CASE("conversion: a line with flock -n runs once on two hosts that start in turn") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  CHECK(conversion("Convert a crontab", "flock -n").ends_with(" /srv/backup\n"));
  const std::string line = conversion("Convert a crontab", "-c '/srv/backup'");

  fleet.run({"web1", "web2"}, line);
  fleet.begin_night(8);
  fleet.run({"web2", "web1"}, line);
  CHECK(fleet.alarms() == "");
  CHECK_SAFETY(fleet.sandbox.ran() == "7 web1\n8 web2\n");
}

TEST_CASE("conversion: with --, a host that lacks the program leaves the run to another") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const std::string line =
      replace_all(conversion("Convert a crontab", "-c '/srv/backup'"), "-c '/srv/backup'",
                  quoted_in(kConvertPage, "-- /srv/backup"));

  fleet.sandbox.remove("/srv/backup");
  fleet.run({"web1"}, line);
  fleet.write_job("backup");
  fleet.run({"web2", "web3"}, line);
  CHECK_SAFETY(fleet.sandbox.ran() == "7 web2\n");
}

TEST_CASE("conversion: if SHELL always exits with 0, only -- sh -c records the job's failure") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  fleet.write_job("backup", "", "exit 3");
  fleet.sandbox.write("/usr/local/bin/crabsh", "#!/bin/sh\n/bin/sh \"$@\"\nexit 0\n", 0755);
  const std::string lines =
      "SHELL=/usr/local/bin/crabsh\n" + conversion("Convert a crontab", " backup -c ");
  const std::string advice =
      code_span(kConvertPage, "Does status 0 mean that the work is done?", "sh -c");

  fleet.run({"web1"}, lines);
  CHECK(fleet.alarms() == "");

  fleet.begin_night(8);
  fleet.run({"web1"}, replace_all(lines, "backup -c", replace_all(advice, "NAME", "backup")));
  const std::string alarms = fleet.alarms();
  check_failure_and_alarm(alarms, "backup");
  CHECK_MESSAGE(contains(alarms, "exit status 3"), alarms);
  CHECK_SAFETY(fleet.sandbox.ran() == "7 web1\n8 web1\n");
}

TEST_CASE("conversion: with its own prefix, staging does not take the run from production") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  CronFleet fleet;
  const std::string line = conversion("Convert a crontab", "nightly");
  fleet.sandbox.write(
      "/srv/staging.conf",
      recipe_config() + quoted_in(kTroubleshootingPage, "prefix = staging:") + "\n");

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
  CHECK(contains(fleet.administer(conversion(heading, "--pause")), "no job has this name"));

  for (const int day : {8, 9}) {
    fleet.begin_night(day);
    fleet.run({"db2"}, primary_line());
    fleet.run({"db1"}, "30 2 * * * /srv/backup\n");
    CHECK(fleet.alarms() == "");
  }

  CHECK(contains(fleet.administer(conversion(heading, "--resume")), "skipped by a pause"));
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
      line_in(conversion("Jobs that share a lock file", "redlock-run "), "vacuum") + "\n";
  const std::string line = replace_all(waiting, "-w inf", quoted_in(kConvertPage, "-E 0"));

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
  const std::string line = conversion("Keep a worker alive", "redlock-run ");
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
