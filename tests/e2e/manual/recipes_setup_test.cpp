// Checks the set-up that all recipes share, and runs the examples in redlock-run(1) verbatim.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

TEST_CASE("every recipe has a test") {
  const std::set<std::string> tested{
      // convert_crontab_test.cpp
      "Convert a crontab", "Can a test skip the work?", "Are all hosts switched together?",
      "Keep a worker alive",
      // guide_test.cpp
      "Deploy a fix during a freeze",
      // recipes_cron_test.cpp
      "Does status 0 mean that the work is done?", "Quoting", "Jobs that share a lock file",
      "A dispatcher that runs every minute", "cron.d and cron.daily", "Ansible and whenever",
      "Retries on other hosts", "Catching up and retrying by polling", "A preferred host",
      "A warning status that counts as success",
      // this file
      "Jobs without a fixed schedule",
      // recipes_monitoring_test.cpp
      "Prometheus", "Nagios and Icinga",
      // recipes_cron_test.cpp
      "Healthchecks and other ping services",
      // recipes_systemd_test.cpp
      "Convert a systemd timer", "Units with several Exec lines", "systemd timer",
      "Retries with systemd", "Leader election",
      // convert_script_test.cpp
      "Locking one command", "Locking a whole script", "Locking part of a script",
      // recipes_ci_test.cpp
      "GitHub Actions", "GitLab CI/CD", "A pool of machines",
      // recipes_container_test.cpp
      "Container image", "Cron in containers", "Database migration", "Kubernetes init container",
      "Kubernetes CronJob in two clusters",
      // convert_other_wrappers_test.cpp
      "Other lock wrappers"};
  const std::set<std::string> titles = recipe_titles();
  for (const std::string& title : titles) {
    CHECK_MESSAGE(tested.contains(title), "test the recipe '"
                                              << title
                                              << "', and add its heading to the list in this test");
  }
  for (const std::string& title : tested) {
    CHECK_MESSAGE(titles.contains(title),
                  "there is no recipe '" << title << "'; update the list in this test");
  }
}

TEST_CASE("the recipes assume the README's configuration file") {
  const std::string line = "redis = " + value_in(recipe_config(), "redis = ");
  CHECK(recipe_config() == "# /etc/redlock-run.conf\n" + line + "\n");
  CHECK(contains(readme_block("tee /etc/redlock-run.conf"), line + "'"));
}

TEST_CASE("the README's set-up keeps the server's data, and its check prints no warning") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox;
  sandbox.server().stop();
  // In the sandbox, these are links to the host's files.
  CHECK_EXIT(sandbox.shell("rm -f /etc/redis /etc/group").run(), exit_with(0));
  sandbox.write("/etc/redis/redis.conf", "dir /srv\n");
  sandbox.write("/etc/group", read_file("/etc/group") + "redlock:*:60902:\n");
  sandbox.write("/usr/local/bin/sudo", "#!/bin/sh\n[ \"$1\" != -u ] || shift 2\nexec \"$@\"\n",
                0755);
  for (const char* program : {"apt", "systemctl", "groupadd", "usermod"})
    sandbox.install_stub(std::string("/usr/local/bin/") + program);
  const Launch server = sandbox.launch({"redis-server", "/etc/redis/redis.conf"});
  const auto start_server = [&server] {
    Run run = server.start();
    run.run_until([&run] { return contains(run.out(), "Ready to accept connections"); });
    return run;
  };

  // This test takes the place of systemctl.
  Run before = start_server();
  const std::string job = "redlock-run --once-for 1 job -- echo ran";
  CHECK(sandbox.shell("REDLOCK_RUN_REDIS=redis://127.0.0.1 " + job).run().out == "ran\n");
  CHECK_EXIT(sandbox.launch({"sh", "-ec", readme_block("requirepass")}).run(), exit_with(0));
  before.run_until([&before] { return contains(before.out(), "rewrite finished successfully"); });
  before.signal(SIGKILL);
  before.wait();
  const Run after = start_server();

  const ProcessResult check =
      sandbox.launch({"sh", "-ec", readme_block("--check")}).env("USER", "root").run();
  CHECK_EXIT(check, exit_with(0));
  CHECK_MESSAGE(contains(check.out, "OK    persistence"), check.out);
  CHECK_MESSAGE(!contains(check.out, "WARN"), check.out);
  CHECK(contains(sandbox.shell(job).run().err, phrase::kAlreadyDone));
}

TEST_CASE("the shared set-up rejects a URL without the password, and users outside the group") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  const Launch job = sandbox.shell("redlock-run job id -un");
  CHECK(job.run().out == kGroupMember + "\n");
  CHECK_EXIT(Launch(job).env("REDLOCK_RUN_REDIS", "redis://lock-server").run(), exit_with(77));
  CHECK_EXIT(Launch({"redlock-run", "job", "true"})
                 .under({"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"})
                 .under(sandbox.command_prefix())
                 .run(),
             exit_with(78));
}

TEST_CASE("cooldown: the lock is retained for 5 minutes after a failure and 54 after a success") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(root_and_group_member());
  sandbox.write("/srv/refresh", "#!/bin/sh\necho attempt >> /srv/ran\n[ -e repaired ]\n", 0755);
  const Launch job = sandbox.shell(recipe("Jobs without a fixed schedule", "--once-per 1h"));
  const auto minutes_left = [&] {
    return (sandbox.server().pttl("lock:refresh") + 30'000) / 60'000;
  };
  CHECK_EXIT(job.run(), exit_with(1));
  CHECK(minutes_left() == 5);
  CHECK_EXIT(job.run(), exit_with(75));
  CHECK(sandbox.ran() == "attempt\n");

  sandbox.server().del("lock:refresh");  // simulates the end of the hold
  sandbox.write("/srv/repaired", "");
  allow_repeats(1);
  CHECK_EXIT(job.run(), exit_with(0));
  CHECK(minutes_left() == 54);
}

TEST_CASE("the man page's examples work as documented") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(root_and_group_member());
  sandbox.install_stub("/srv/deploy.sh");
  sandbox.install_stub("/srv/migrate");
  INFO("this test runs every example under 'Examples'; add the stub and the result of a new one");
  for (const std::string& example : every_code_block(kReferencePage, "Examples")) {
    CAPTURE(example);
    if (contains(example, "\n30 2 * * * ")) continue;  // see recipes_cron_test.cpp
    CHECK_EXIT(sandbox.shell(example).run(), exit_with(0));
  }
  std::vector<std::string> ran = lines_of(sandbox.ran());
  std::ranges::sort(ran);
  CHECK(ran == std::vector<std::string>{"deploy: deploy.sh [production]", "migrate: migrate"});
  const std::string upgrade = code_block(kInstallPage, "Upgrade", "redlock-run --version");
  CHECK_EXIT(sandbox.launch({"sh", "-ec", upgrade}).run(), exit_with(0));
}

TEST_CASE("a configuration file with three servers tolerates one that is down") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  const RedisServer one(sandbox.server_at("127.0.0.2"));
  const RedisServer two(sandbox.server_at("127.0.0.3"));
  std::string config = "min-uptime = 0\n";
  for (const char* host : {"lock-1", "lock-2", "lock-3"}) {
    config += "redis = redis://:" + sandbox.password() + "@" + host + "\n";
  }
  sandbox.write("/etc/redlock-run.conf", config, 0640);
  CHECK_EXIT(sandbox.shell("redlock-run nightly true").run(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
