// Runs the documented crontabs under Debian's cron, with a preloaded clock that skips the wait.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "e2e/recipes_zone.h"
#include "support/document.h"
#include "support/lock_run.h"
#include "support/process.h"
#include "support/requirements.h"
#include "support/sandbox.h"

TEST_SUITE_BEGIN("recipes");

namespace redlock::test {
namespace {

constexpr long kHalfPastTwo = 1'797'474'600;  // 2026-12-17 02:30 UTC

/// $1 is the crontab, $2 the start time, $3 the path of the next_minute library, $4 the crontab's
/// owner.
constexpr const char* kCron = R"(
set -e
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/spool/cron
mkdir -m 1730 /var/spool/cron/crontabs
chgrp crontab /var/spool/cron/crontabs
printf %s "$1" | crontab -u "$4" -
exec env -i TZ=UTC RR_TIME="$2" LD_PRELOAD="$3" /usr/sbin/cron -f
)";

/// Starts cron on a simulated host whose clock immediately reaches 02:30. Jobs read the real clock,
/// so they get `zone` as TZ, which cron itself ignores.
Run start_cron(const Sandbox& sandbox, const std::string& crontab, const std::string& zone) {
  const std::string library = "/srv/next_minute.so";  // the sandbox may hide the build directory
  if (!sandbox.exists(library)) sandbox.write(library, read_file(RR_NEXT_MINUTE));
  return Launch({"unshare", "--mount", "sh", "-c", kCron, "sh", "TZ=" + zone + "\n" + crontab,
                 std::to_string(kHalfPastTwo - 30), library, sandbox.user()})
      .under(sandbox.command_prefix())
      .start();
}

/// Waits until the server has received `requests` requests and all cron jobs have exited.
void wait_for_jobs(Sandbox& sandbox, Run& cron, long long requests) {
  const bool finished = wait_until([&] {
    return cron.ended() ||
           (sandbox.server().script_calls() >= requests && children_of(cron.pid()).empty());
  });
  REQUIRE_MESSAGE((finished && !cron.ended()), "cron: " << cron.err());
}

TEST_CASE("crontab: each job runs on only one of two hosts, and no mail is sent") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(root_and_group_member());
  sandbox.install_stub("/usr/local/bin/fetch-orders");
  sandbox.write("/usr/local/bin/dump-db", "#!/bin/sh\necho \"by $REDLOCK_NAME\"\n", 0755);
  const std::string crontab = recipe("Cron jobs").at(0);
  const std::string zone = NightlyZones().first_night();

  sandbox.server().reset_counters();
  Run first = start_cron(sandbox, crontab, zone);
  wait_for_jobs(sandbox, first, 4);
  CHECK(sandbox.ran() == "poll: fetch-orders [--new]\n");
  const std::string today = Launch({"date", "+%F"}).env("TZ", zone).run().out;
  const std::string dump = "/srv/" + today.substr(0, 10) + ".sql";
  CHECK(sandbox.read(dump) == "by dump\n");

  // The second host's clock is behind.
  sandbox.server().reset_counters();
  sandbox.write(dump, "");
  Run second = start_cron(sandbox, crontab, zone);
  wait_for_jobs(sandbox, second, 2);
  CHECK(sandbox.ran() == "poll: fetch-orders [--new]\n");
  CHECK_SAFETY(sandbox.read(dump) == "");
  CHECK(sandbox.mail() == "");
}

TEST_CASE("a file in /etc/cron.d runs its job as the named user, on only one of two hosts") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.write("/srv/report", "#!/bin/sh\nid -un >> /srv/ran\n", 0755);
  const std::string zone = NightlyZones().first_night();
  const auto [path, content] = files_in(recipe("Cron jobs").at(1)).at(0);
  sandbox.write(path, "TZ=" + zone + "\n" + content);
  for (const long long requests : {2, 1}) {
    sandbox.server().reset_counters();
    Run cron = start_cron(sandbox, "", zone);
    wait_for_jobs(sandbox, cron, requests);
    CHECK(sandbox.ran() == kGroupMember + "\n");
  }
  CHECK(sandbox.mail() == "");
}

TEST_CASE("the man page's crontab runs its job on only one of two hosts") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(root_and_group_member());
  sandbox.install_stub("/usr/local/bin/report");
  const std::vector<std::string> examples = man_examples();
  const auto crontab = std::find_if(examples.begin(), examples.end(), [](const std::string& text) {
    return contains(text, " * * * ");
  });
  REQUIRE(crontab != examples.end());
  const std::string zone = NightlyZones().first_night();
  for (const long long requests : {2, 1}) {
    sandbox.server().reset_counters();
    Run cron = start_cron(sandbox, *crontab, zone);
    wait_for_jobs(sandbox, cron, requests);
    CHECK(sandbox.ran() == "nightly: report\n");
  }
  CHECK(sandbox.mail() == "");
}

TEST_CASE("the README's crontab runs the job once on each of two days") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(root_and_group_member());
  sandbox.install_stub("/srv/report");
  const std::string crontab = readme_block(" * * * ");
  const NightlyZones zones;
  std::string expected;
  for (const std::string& zone : {zones.first_night(), zones.second_night()}) {
    expected += "nightly: report\n";
    for (const long long requests : {2, 1}) {
      sandbox.server().reset_counters();
      Run cron = start_cron(sandbox, crontab, zone);
      wait_for_jobs(sandbox, cron, requests);
      CHECK(sandbox.ran() == expected);
    }
    // An extra manual run is not refused and does not suppress the next night's run.
    CHECK_EXIT(sandbox.shell("redlock-run nightly true").run(), exit_with(0));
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
  const std::string crontab = recipe("Retries on other hosts").at(0);
  const std::string zone = NightlyZones().first_night();
  const auto start = [&] { return start_cron(sandbox, crontab, zone); };
  std::array hosts{start(), start(), start(), start()};
  REQUIRE(wait_until(
      [&] { return sandbox.server().command({"ZCARD", "{lock:backup}:waiters"}).integer == 3; }));
  sandbox.write("/srv/go", "");
  for (Run& cron : hosts) wait_for_jobs(sandbox, cron, 0);
  CHECK(sandbox.ran() == "failed\nfailed\nfailed\n");
  CHECK(sandbox.mail() == "");
}

TEST_CASE("polling crontab: later runs are silent, except for one mail if the job was missed") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/vacuum");
  const NightlyZones zones;
  const auto poll = [&sandbox](const std::string& zone) {
    sandbox.server().reset_counters();
    Run cron = start_cron(sandbox, recipe("Catching up within a time limit").at(0), zone);
    wait_for_jobs(sandbox, cron, 1);
  };
  poll(zones.first_night());
  poll(zones.first_morning());
  CHECK(sandbox.mail() == "");

  CHECK_EXIT(sandbox.shell("redlock-run --yes --forget vacuum").run(), exit_with(0));
  poll(zones.first_morning());
  const std::string mail = sandbox.mail();
  CHECK(contains(mail, "did not start within"));
  poll(zones.first_morning());
  CHECK(sandbox.mail() == mail);
  CHECK(sandbox.ran() == "vacuum: vacuum\n");
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
