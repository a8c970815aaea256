// Runs the documented crontabs under Debian's cron. convert_crontab_test.cpp has those that depend
// on the host or the date.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <ctime>
#include <string>
#include <vector>

#include "e2e/manual/cron_daemon.h"
#include "e2e/recipes_zone.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Selects the crontab with which the README, the guide and the reference begin.
const std::string kNightlyLine = "30 2 * * * redlock-run -q --schedule '30 2 * * *' nightly ";

std::string recipe_crontab(const std::string& heading, const std::string& text) {
  return with_path(recipe(heading, text));
}

/// Checks that there is one mail, which reports only that the job `name` has failed.
void check_mailed_failure(const Sandbox& sandbox, const std::string& name) {
  const std::string mail = sandbox.mail();
  CAPTURE(mail);
  const std::string body = mail.substr(mail.find("\n\n") + 2);
  CHECK(body.starts_with("redlock-run: " + name + ": occurrence "));
  CHECK(contains(body, phrase::kHasFailed));
  CHECK(lines_of(body).size() == 1);
}

TEST_CASE("the introductory crontab runs once each night, and the other host leaves its output") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(root_and_group_member());
  sandbox.write("/srv/report", "#!/bin/sh\necho $REDLOCK_OCCURRENCE | tee -a /srv/ran\n", 0755);
  const std::string crontab = readme_block(kNightlyLine);
  CHECK(guide("A first job", kNightlyLine) == crontab);
  CHECK(conversion("Convert a crontab", kNightlyLine) == crontab);
  CHECK(code_block(kReferencePage, "Examples", kNightlyLine) == crontab);
  const NightlyZones zones;
  std::string expected;
  for (const std::string& zone : {zones.first_night(), zones.second_night()}) {
    const std::string output = Launch({"date", "+%FT02:30"}).env("TZ", zone).run().out;
    expected += output;
    for (const long long requests : {2, 1}) {
      run_cron(sandbox, crontab, zone, requests);
      CHECK(sandbox.ran() == expected);
      CHECK(sandbox.read("/srv/report.txt") == output);
    }
    // An extra manual run is not refused and does not suppress the next night's run.
    CHECK_EXIT(sandbox.shell("redlock-run nightly true").run(), exit_with(0));
  }
  CHECK(sandbox.mail() == "");
}

TEST_CASE("below the documented PATH, jobs with and without a lock find a program in /usr/sbin") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox("root");
  sandbox.install_stub("/usr/sbin/admin-tool");
  sandbox.write("/srv/report", "#!/bin/sh\nadmin-tool\n", 0755);
  const std::string crontab = readme_block(kNightlyLine) + "30 2 * * * admin-tool\n";

  run_cron(sandbox, crontab, NightlyZones().first_night(), 2);
  REQUIRE(sandbox.mail() == "");
  CHECK(contains(sandbox.ran(), "nightly: admin-tool\n"));
  CHECK(wait_until([&] { return contains(sandbox.ran(), "no lock: admin-tool\n"); }));
}

TEST_CASE("three hosts run the introductory job once and without mail after a restart of Redis") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  sandbox.server().stop();
  const std::string zone = NightlyZones().first_night();
  const auto start = [&] { return start_cron(sandbox, readme_block(kNightlyLine), zone); };
  std::array hosts{start(), start(), start()};
  for (Run& cron : hosts) REQUIRE(wait_until([&] { return !children_of(cron.pid()).empty(); }));
  sleep_for(milliseconds(3000));
  sandbox.server().restart();
  for (Run& cron : hosts) wait_for_jobs(sandbox, cron, 4);
  CHECK(sandbox.ran() == "nightly: report\n");
  CHECK(sandbox.mail() == "");
}

TEST_CASE("a copied line with the same name causes a mail in the second night") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  const std::string original = readme_block(kNightlyLine);
  const std::string crontab = original + line_in(original, kNightlyLine) + "\n";
  const NightlyZones zones;
  run_cron(sandbox, crontab, zones.first_night(), 4);
  CHECK(sandbox.mail() == "");
  allow_repeats(1);
  run_cron(sandbox, crontab, zones.second_night(), 5);
  CHECK(contains(sandbox.mail(), "two jobs share this NAME"));
}

TEST_CASE("converted lines keep their quotes, % and input, and record a failure in a pipeline") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/usr/local/bin/date");
  sandbox.write("/usr/local/bin/mail", "#!/bin/sh\necho \"$*: $(cat)\" >> /srv/sent\n", 0755);
  sandbox.write("/usr/local/bin/dump-db", "#!/bin/sh\nexit 3\n", 0755);
  const std::string zone = NightlyZones().first_night();
  const std::string crontab =
      with_path(conversion("Quoting", "stamp") +
                conversion("Does status 0 mean that the work is done?", "pipefail"));
  for (const long long requests : {6, 3}) {
    run_cron(sandbox, crontab, zone, requests);
    CHECK(sandbox.ran() == "stamp: date [+%F %R]\n");
    CHECK(sandbox.read("/srv/sent") == "-s Tapes ops: Change them.\n");
  }
  CHECK(
      contains(sandbox.shell("redlock-run --history dump --json").run().out, "\"exit_status\":3"));
  check_mailed_failure(sandbox, "dump");
}

TEST_CASE("a private dump stays private when it is replaced, and the job keeps its umask") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox("root");
  sandbox.write("/usr/local/bin/dump-db", "#!/bin/sh\numask\n", 0755);
  const std::string crontab = conversion("Does status 0 mean that the work is done?", "pipefail");
  sandbox.write("/srv/db.gz", "", 0600);

  CHECK_EXIT(sandbox.shell("umask 022; " + value_in(crontab, "30 2 * * * ")).run(), exit_with(0));
  CHECK(sandbox.shell("zcat db.gz; stat -c %a db.gz").run().out == "0022\n600\n");
}

TEST_CASE("jobs that shared a lock file run one after the other on two hosts, even in a freeze") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.write(
      "/srv/dump",
      "#!/bin/sh\necho begin >> ran\nuntil [ -e go ]; do sleep 0.02; done\necho end >> ran\n",
      0755);
  sandbox.install_stub("/srv/vacuum");
  const std::string crontab = with_path(conversion("Jobs that share a lock file", "redlock-run "));
  const std::string zone = NightlyZones().first_night();

  // Without its second line, the first host cannot get both jobs.
  Run first = start_cron(sandbox, replace_all(crontab, line_in(crontab, "vacuum"), ""), zone);
  first.run_until([&] { return !sandbox.ran().empty(); });
  Run second = start_cron(sandbox, crontab, zone);
  second.run_until([&] { return sandbox.server().exists("{lock:db}:waiters"); });

  const std::string freeze = guide("Freeze for a deployment", "--pause 30m");
  CHECK_EXIT(sandbox.shell(replace_all(freeze, "migrate", "db")).run(), exit_with(0));
  sandbox.write("/srv/go", "");
  for (Run* cron : {&first, &second}) wait_for_jobs(sandbox, *cron, 0);

  CHECK_SAFETY(sandbox.ran() == "begin\nend\ndb: vacuum\n");
  CHECK(sandbox.mail() == "");
}

TEST_CASE("the forms that the manual warns about hide a failure, and their replacements do not") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("dash", "dash"));
  const Sandbox sandbox(kGroupMember);
  sandbox.write("/usr/local/bin/job", "#!/bin/sh\nexit 1\n", 0755);
  sandbox.write("/usr/local/bin/cleanup", "#!/bin/sh\n", 0755);
  const auto check_status = [&sandbox](const std::string& command, int status) {
    CAPTURE(command);
    CHECK(contains(source_text(kConvertPage), "`" + command + "`"));
    CHECK_EXIT(
        sandbox.launch({"redlock-run", "job", "-c", command}).env("SHELL", "/bin/dash").run(),
        exit_with(status));
  };
  for (const char* hiding : {"job; cleanup", "job || echo failed", "job &", "job &> /dev/null"})
    check_status(hiding, 0);
  for (const char* replacement : {"job; s=$?; cleanup; exit $s", "job || { echo failed; exit 1; }",
                                  "job", "job > /dev/null 2>&1"})
    check_status(replacement, 1);
}

TEST_CASE("the documented output filter keeps the job's status, even if it removes every line") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  const std::string pipeline =
      replace_all(code_span(kConvertPage, "Does status 0 mean that the work is done?", "job | "),
                  "PATTERN", "routine");
  const auto run_filtered = [&](const std::string& script) {
    sandbox.write("/usr/local/bin/job", "#!/bin/sh\n" + script, 0755);
    return sandbox.shell("redlock-run job -- bash -c 'set -o pipefail; " + pipeline + "'").run();
  };

  const ProcessResult success = run_filtered("echo routine\n");
  CHECK_EXIT(success, exit_with(0));
  CHECK(success.out == "");

  const ProcessResult failure = run_filtered("echo routine\necho disk full\nexit 3\n");
  CHECK_EXIT(failure, exit_with(3));
  CHECK(failure.out == "disk full\n");
}

TEST_CASE("dispatcher: one host starts it each minute, although an earlier task still runs") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.write("/usr/local/bin/php",
                "#!/bin/sh\necho $REDLOCK_OCCURRENCE >> /srv/ran\n"
                "until [ -e /srv/go ]; do sleep 0.02; done\necho >> /srv/ended\nexit 1\n",
                0755);
  sandbox.write("/srv/ahead.so", read_file(RR_CLOCK_AHEAD));
  // The server's clock cannot advance, and a run would report the difference.
  sandbox.server().command({"ACL", "SETUSER", "default", "-time"});
  const std::string line =
      line_in(conversion("A dispatcher that runs every minute", "schedule:run"), "redlock-run ");
  const std::string command = line.substr(line.find("redlock-run "));
  // The output goes to a file, because the tasks would keep a pipe open until they end.
  const auto dispatch_at = [&](long time) {
    const std::string clock =
        "LD_PRELOAD=/srv/ahead.so RR_AHEAD=" + std::to_string(time - std::time(nullptr));
    return sandbox.shell("exec >> output 2>&1; TZ=UTC " + clock + " " + command).run();
  };
  CHECK_EXIT(dispatch_at(kHalfPastTwo), exit_with(0));
  CHECK_EXIT(dispatch_at(kHalfPastTwo + 1), exit_with(0));
  CHECK(wait_until([&] { return !sandbox.ran().empty(); }));
  CHECK_EXIT(dispatch_at(kHalfPastTwo + 60), exit_with(0));
  CHECK(wait_until([&] { return lines_of(sandbox.ran()).size() >= 2; }));
  CHECK(!sandbox.exists("/srv/ended"));

  sandbox.write("/srv/go", "");
  CHECK(wait_until([&] { return sandbox.read("/srv/ended") == "\n\n"; }));
  CHECK(sandbox.ran() == "2026-12-17T02:30Z\n2026-12-17T02:31Z\n");
  CHECK(sandbox.read("/srv/output") == "");
  const std::string history = sandbox.shell("redlock-run --history dispatch --json").run().out;
  CHECK(contains(history, R"("outcome":"success")"));
  CHECK(!contains(history, R"("outcome":"failure")"));
}

/// Checks that two hosts run the job of `crontab` once. `placeholder` is replaced by a command with
/// quotes, a % and a pipe, in single quotes as a generator writes it.
void check_generated_crontab(std::string crontab, const std::string& placeholder) {
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/profile");  // a login shell must not read the profile of this machine
  crontab.replace(crontab.find(placeholder), placeholder.size(),
                  R"('echo '\''100\% done'\'' | tr a-z A-Z >> /srv/ran')");
  const std::string zone = NightlyZones().first_night();
  for (const long long requests : {2, 1}) {
    run_cron(sandbox, crontab + "\n", zone, requests);
    CHECK(sandbox.ran() == "100% DONE\n");
  }
  CHECK(sandbox.mail() == "");
}

TEST_CASE("Ansible: the task's line runs the job on only one of two hosts") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  const std::string tasks = conversion("Ansible and whenever", "ansible.builtin.cron");
  const std::string path = string_in(tasks, "- ansible.builtin.cron: ");
  const std::string times =
      string_in(tasks, "minute: ") + " " + string_in(tasks, "hour: ") + " * * *";
  const std::string job = value_in(tasks, "job: ");
  CHECK(contains(job, "--schedule '" + times + "'"));
  check_generated_crontab("PATH=" + path + "\n" + times + " " + job, "{{ job | quote }}");
}

TEST_CASE("whenever: the template's line runs the job on only one of two hosts") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  const std::string file = conversion("Ansible and whenever", "set :job_template");
  const auto quoted_after = [&file](const std::string& key) {
    const std::string line = line_in(file, key + " '");
    const std::size_t begin = line.find(key + " '") + key.size() + 2;
    return line.substr(begin, line.find('\'', begin) - begin);
  };
  CHECK(quoted_after("schedule:") == quoted_after("every"));
  std::string job = string_in(file, "set :job_template, ");
  for (const std::string key : {"schedule", "name"})
    job.replace(job.find(":" + key), key.size() + 1, quoted_after(key + ":"));
  check_generated_crontab(
      "PATH=" + quoted_after(":PATH,") + "\n" + quoted_after("every") + " " + job, "':job'");
}

TEST_CASE("a file in /etc/cron.d runs its job as the named user, on only one of two hosts") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/report", "#!/bin/sh\nid -un >> /srv/ran\n", 0755);
  const std::string zone = NightlyZones().first_night();
  const std::string path = "/etc/cron.d/report";
  const std::string content = file_in(conversion("cron.d and cron.daily", path), path);
  sandbox.write(path, "TZ=" + zone + "\n" + content);
  for (const long long requests : {2, 1}) {
    run_cron(sandbox, "", zone, requests);
    CHECK(sandbox.ran() == kGroupMember + "\n");
  }
  CHECK(sandbox.mail() == "");
}

TEST_CASE("crontab with retries: a failing job is attempted on three of four waiting hosts") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(root_and_group_member());
  sandbox.write("/srv/backup",
                "#!/bin/sh\necho failed >> /srv/ran\n"
                "until [ -e /srv/go ]; do sleep 0.02; done\nexit 1\n",
                0755);
  const std::string crontab = recipe_crontab("Retries on other hosts", "--attempts 3");
  const std::string zone = NightlyZones().first_night();
  const auto start = [&] { return start_cron(sandbox, crontab, zone); };
  std::array hosts{start(), start(), start(), start()};
  REQUIRE(wait_until(
      [&] { return sandbox.server().command({"ZCARD", "{lock:backup}:waiters"}).integer == 3; }));
  allow_repeats(2);
  sandbox.write("/srv/go", "");
  for (Run& cron : hosts) wait_for_jobs(sandbox, cron, 0);
  CHECK(sandbox.ran() == "failed\nfailed\nfailed\n");

  std::vector<std::string> reports = lines_of(sandbox.mail());
  std::erase_if(reports, [](const std::string& line) { return !line.starts_with("redlock-run:"); });
  std::ranges::sort(reports);
  REQUIRE(reports.size() == 3);
  CHECK(contains(reports[0], " in attempt 1; -q reports"));
  CHECK(contains(reports[1], " in attempt 2; -q reports"));
  CHECK(contains(reports[2], "no attempt is left"));
}

TEST_CASE("polling crontab: later runs are silent, except for one mail if the job was missed") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/vacuum");
  const NightlyZones zones;
  const auto poll = [&sandbox](const std::string& zone) {
    run_cron(sandbox, recipe_crontab("Catching up and retrying by polling", "--max-delay 1h"), zone,
             1, "db");
  };
  poll(zones.first_night());
  poll(zones.first_morning());
  CHECK(sandbox.mail() == "");

  CHECK_EXIT(sandbox.shell("redlock-run --yes --forget vacuum").run(), exit_with(0));
  poll(zones.first_morning());
  const std::string mail = sandbox.mail();
  CHECK(contains(mail, phrase::kDidNotStartWithin));
  poll(zones.first_morning());
  CHECK(sandbox.mail() == mail);
  CHECK(sandbox.ran() == "vacuum: vacuum\n");
}

TEST_CASE("polling crontab: one host retries a failed job until it succeeds") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/vacuum", "#!/bin/sh\nprintf x >> tries\n[ $(cat tries) = xx ]\n", 0755);
  const std::string zone = NightlyZones().first_night();
  for (const std::string tries : {"x", "xx", "xx"}) {
    run_cron(sandbox, recipe_crontab("Catching up and retrying by polling", "--max-delay 1h"), zone,
             1, "db");
    CHECK_SAFETY(sandbox.read("/srv/tries") == tries);
  }
  check_mailed_failure(sandbox, "vacuum");
}

TEST_CASE("preferred host: a delayed host runs the job only if the preferred one has not") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  sandbox.install_stub("/usr/local/bin/sleep");
  const NightlyZones zones;
  const std::string preferred = " redlock-run --schedule '30 2 * * *' report true";
  CHECK_EXIT(sandbox.shell("TZ=" + zones.first_night() + preferred).run(), exit_with(0));
  run_cron(sandbox, recipe_crontab("A preferred host", "sleep 60"), zones.first_night(), 1);
  CHECK(sandbox.ran() == "no lock: sleep [60]\n");

  sandbox.remove("/srv/ran");
  run_cron(sandbox, recipe_crontab("A preferred host", "sleep 60"), zones.second_night(), 2);
  CHECK(sandbox.ran() == "no lock: sleep [60]\nreport: report\n");
  CHECK(sandbox.mail() == "");
}

TEST_CASE("warning status: rsync's status 24 is recorded as a success, and 23 as a failure") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  const NightlyZones zones;
  const Launch succeeded = sandbox.shell("redlock-run --history mirror --within 1h");
  sandbox.write("/usr/local/bin/rsync", "#!/bin/sh\nexit 23\n", 0755);
  run_cron(sandbox, recipe_crontab("A warning status that counts as success", "rsync -a"),
           zones.first_night(), 2);
  CHECK_EXIT(succeeded.run(), exit_with(1));
  sandbox.write("/usr/local/bin/rsync", "#!/bin/sh\nexit 24\n", 0755);
  run_cron(sandbox, recipe_crontab("A warning status that counts as success", "rsync -a"),
           zones.second_night(), 2);
  CHECK_EXIT(succeeded.run(), exit_with(0));
}

TEST_CASE("ping service: one host sends the job's status, and a failed ping does not change it") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.write("/usr/local/bin/curl",
                "#!/bin/sh\nfor url; do :; done\necho $url >> /srv/ran\nexit 7\n", 0755);
  const NightlyZones zones;
  const std::string crontab = recipe_crontab("Healthchecks and other ping services", "PING=");
  const std::string url = value_in(crontab, "PING=");
  const Launch succeeded = sandbox.shell("redlock-run --history backup --within 1h");
  sandbox.write("/srv/backup", "#!/bin/sh\nexit 3\n", 0755);
  for (const long long requests : {2, 1}) run_cron(sandbox, crontab, zones.first_night(), requests);
  CHECK(sandbox.ran() == url + "/3\n");
  CHECK_EXIT(succeeded.run(), exit_with(1));

  sandbox.write("/srv/backup", "#!/bin/sh\n", 0755);
  for (const long long requests : {2, 1})
    run_cron(sandbox, crontab, zones.second_night(), requests);
  CHECK(sandbox.ran() == url + "/3\n" + url + "/0\n");
  CHECK_EXIT(succeeded.run(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
