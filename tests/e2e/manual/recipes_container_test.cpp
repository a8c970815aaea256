// Runs the commands of the container, migration and Kubernetes recipes, without a container engine.
// scripts/maintainer/try-container builds the image, and runs the container recipes with Podman.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include "e2e/manual/cron_daemon.h"
#include "e2e/manual/recipes_prefork.h"
#include "e2e/pid_namespace.h"
#include "e2e/recipes_zone.h"
#include "support/manual/document.h"
#include "support/manual/sandbox.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Runs `launch` as PID 1 of a new PID namespace.
Launch as_container(Launch launch) {
  return launch.under(kAsInit);
}

/// Sends TERM to PID 1, as a container engine does.
void stop_container(const Run& container) {
  const std::vector<pid_t> init = children_of(container.pid());
  REQUIRE(init.size() == 1);
  ::kill(init[0], SIGTERM);
}

/// Creates the file that `manifest` mounts from the documented Secret. It belongs to root and has
/// mode 644, which are the defaults of Kubernetes.
void mount_secret(const Sandbox& sandbox, const std::string& manifest) {
  const std::string secret = recipe("Kubernetes init container", "kind: Secret");
  const std::string volume = nested_in(manifest, "volumes:");
  const std::string mount = nested_in(manifest, "volumeMounts:");
  REQUIRE(value_in(volume, "secretName: ") == value_in(secret, "name: "));
  REQUIRE(value_in(mount, "- name: ") == value_in(volume, "- name: "));

  const std::string content = nested_in(secret, " " + value_in(mount, "subPath: ") + ": |");
  sandbox.write(value_in(mount, "mountPath: "), content, 0644);
}

/// The first container of `manifest`, with its mount and its variables. Expands $(NAME) as
/// Kubernetes does.
Launch pod_container(const Sandbox& sandbox, const std::string& manifest) {
  REQUIRE_MESSAGE(!contains(manifest, "From:"), "envFrom and valueFrom are not simulated");
  mount_secret(sandbox, manifest);

  std::vector<std::string> argv = array_in(manifest, "command: ");
  if (contains(manifest, " args: ")) {
    for (const std::string& argument : array_in(manifest, "args: ")) argv.push_back(argument);
  }
  const std::map<std::string, std::string> variables = variables_in(manifest);
  for (const auto& [name, value] : variables) {
    const std::string reference = "$(" + name + ")";
    for (std::string& argument : argv) {
      if (argument == reference) argument = value;
    }
  }
  Launch launch(argv);
  for (const auto& [name, value] : variables) launch.env(name, value);
  launch.env("TZDIR", "/srv/no-tzdata").under(sandbox.user_prefix());
  return as_container(launch).under(sandbox.command_prefix());
}

TEST_CASE("container: one of two replicas runs, and the other takes over when it is stopped") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox("root");
  sandbox.write("/usr/local/bin/consume", prefork_script("$REDLOCK_NAME: $#: $2"), 0755);
  const std::string dockerfile = recipe("Container image", "ENTRYPOINT ");
  sandbox.install_stub("/usr/local/bin/docker");
  CHECK_EXIT(sandbox.shell(recipe("Container image", "--group-add")).run(), exit_with(0));
  // If the file is missing, Docker refuses --mount, whereas -v creates a directory in its place.
  const std::string group =
      value_in(sandbox.ran(),
               "no lock: docker [run] [--mount] "
               "[type=bind,src=/etc/redlock-run.conf,dst=/etc/redlock-run.conf,ro] "
               "[--group-add] [");
  sandbox.remove("/srv/ran");

  // The image's user can read the configuration file only through the added group.
  const Launch container = as_container(Launch(array_in(dockerfile, "ENTRYPOINT "))
                                            .args(array_in(dockerfile, "CMD "))
                                            .under({"setpriv", "--reuid=65534", "--regid=65534",
                                                    "--groups", group.substr(0, group.find(']'))}))
                               .under(sandbox.command_prefix());
  const std::string one_run = "consumer: 2: new orders\n";
  Run first = container.start();
  first.run_until([&] { return sandbox.ran() == one_run; });
  Run second = container.start();
  second.run_until([&] { return sandbox.server().exists("{lock:consumer}:waiters"); });

  // A reload signal terminates a standby.
  Run third = container.start();
  third.run_until(
      [&] { return sandbox.server().command({"ZCARD", "{lock:consumer}:waiters"}).integer == 2; });
  ::kill(children_of(third.pid()).at(0), SIGHUP);
  CHECK_EXIT(third.wait(), exit_with(128 + SIGHUP));

  CHECK(sandbox.ran() == one_run);
  allow_repeats(1);
  stop_container(first);
  CHECK_EXIT(first.wait(), exit_with(143));
  CHECK(sandbox.read("/srv/tasks") == "finished\n");
  second.run_until([&] { return sandbox.ran() == one_run + one_run; });
}

TEST_CASE("container: the probe passes on a standby, and checks the application on the leader") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox("root");
  sandbox.write("/usr/local/bin/consume",
                "#!/bin/sh\n[ \"$1\" != --health ] || exit 7\necho started >> /srv/ran\n"
                "exec sleep 600\n",
                0755);
  const std::string dockerfile = recipe("Container image", "ENTRYPOINT ");
  const Launch container =
      as_container(Launch(array_in(dockerfile, "ENTRYPOINT ")).args(array_in(dockerfile, "CMD ")))
          .under(sandbox.command_prefix());
  const auto probe = [](const Run& run) {
    const std::string init = std::to_string(children_of(run.pid()).at(0));
    return Launch(array_in(recipe("Container image", "livenessProbe"), "command: "))
        .under({"nsenter", "-t", init, "--mount", "--pid", "--root"})
        .run();
  };
  Run leader = container.start();
  leader.run_until([&] { return !sandbox.ran().empty(); });
  Run standby = container.start();
  standby.run_until([&] { return sandbox.server().exists("{lock:consumer}:waiters"); });
  // pidof reads the guard's command line, which is replaced only shortly after COMMAND's start.
  leader.run_until([&] {
    return std::ranges::any_of(descendants_of(leader.pid()), [](pid_t pid) {
      return proc_file(pid, "cmdline").starts_with("redlock-guard");
    });
  });

  CHECK_EXIT(probe(leader), exit_with(7));
  CHECK_EXIT(probe(standby), exit_with(0));

  // The status of a command that the shell cannot find.
  sandbox.write("/usr/local/bin/pidof", "#!/bin/sh\nexit 127\n", 0755);
  CHECK_EXIT(probe(leader), exit_with(7));
}

/// The manual's entry point with `command`, as root without CAP_SYS_PTRACE, which is Docker's
/// default. That capability would give access to any process in /proc.
Launch default_container(const Sandbox& sandbox, const std::vector<std::string>& command) {
  return as_container(Launch(array_in(recipe("Container image", "ENTRYPOINT "), "ENTRYPOINT "))
                          .args(command)
                          .under({"setpriv", "--bounding-set=-sys_ptrace", "--inh-caps=-all"}))
      .under(sandbox.command_prefix());
}

TEST_CASE("container: a nested run with the entry point's lock name joins its lease") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox("root");
  sandbox.install_stub("/srv/step");

  CHECK_EXIT(default_container(sandbox, {"redlock-run", "-w", "inf", "consumer", "./step"}).run(),
             exit_with(0));
  CHECK(sandbox.ran() == "consumer: step\n");
  CHECK(!sandbox.server().exists("lock:consumer"));
}

TEST_CASE("container: a cron job writes to the container's log through /proc/1/fd/1") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  const Sandbox sandbox("root");
  const std::string crontab = "* * * * * echo the job has run >> /proc/1/fd/1 2>&1\n";
  Run container = default_container(sandbox, cron_command(sandbox, crontab, "web1")).start();

  container.run_until([&] { return !container.out().empty() || !sandbox.mail().empty(); });
  CHECK_MESSAGE(container.out() == "the job has run\n", sandbox.mail());
}

/// Runs `commands`, which must all succeed, as root on the host, with the sandbox's user as $USER.
/// `docker` prints its arguments, one on each line. Returns the output.
std::string run_on_host(const Sandbox& sandbox, const std::string& commands) {
  const std::string functions = "sudo() { \"$@\"; }\ndocker() { printf '%s\\n' \"$@\"; }\n";
  const ProcessResult result = Launch({"sh", "-ec", functions + commands})
                                   .env("USER", sandbox.user())
                                   .umask(077)
                                   .under(sandbox.command_prefix())
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  return result.out;
}

/// Follows "Cron in containers" on the host. Returns a container that runs `command` with the
/// recipe's mount.
Launch container_with_copy(const Sandbox& sandbox, const std::vector<std::string>& command) {
  const std::string arguments = run_on_host(sandbox, recipe("Cron in containers", "docker run"));
  const std::string fields = replace_all(arguments, ",", "\n");
  REQUIRE(contains(fields, "\n--mount\ntype=bind\n"));

  return as_container(Launch(command).under({"sh", "-ec",
                                             R"(mount --bind -o ro "$0" "$1"; shift; exec "$@")",
                                             value_in(fields, "src="), value_in(fields, "dst=")}))
      .under(sandbox.command_prefix());
}

/// The command of an image whose ordinary user has a nightly job.
std::vector<std::string> nightly_cron(const Sandbox& sandbox, const std::string& zone,
                                      const std::string& host) {
  sandbox.install_stub("/srv/backup");
  const std::string line = with_path(conversion("Convert a crontab", " backup -c "));
  return cron_command(sandbox, "TZ=" + zone + "\n" + line, host);
}

TEST_CASE("container: a user's cron job cannot read the host's file, despite --group-add") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  const Sandbox sandbox(kGroupMember);
  run_on_host(sandbox, "chgrp 1001 /etc/redlock-run.conf");

  as_container(Launch(nightly_cron(sandbox, NightlyZones().first_night(), "web1")))
      .under({"setpriv", "--groups=1001"})
      .under(sandbox.command_prefix())
      .start()
      .run_until([&] { return contains(sandbox.mail(), "Permission denied"); });
  CHECK(sandbox.ran() == "");
}

TEST_CASE("container: with the copy, a user's cron job runs on hosts with different group IDs") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  const NightlyZones zones;
  const std::map<std::string, std::string> night_by_group{{"1001", zones.first_night()},
                                                          {"1002", zones.second_night()}};

  // The sandbox represents each host in turn, so that they share the server.
  for (const auto& [group, night] : night_by_group) {
    run_on_host(sandbox, "rm -rf /etc/redlock-run-*; chgrp " + group + " /etc/redlock-run.conf");
    Run container =
        container_with_copy(sandbox, nightly_cron(sandbox, night, "web" + group)).start();

    container.run_until([&] { return !sandbox.ran().empty() || !sandbox.mail().empty(); });
    REQUIRE_MESSAGE(sandbox.ran() == "backup: backup\n", sandbox.mail());
    container.run_until([&] { return !sandbox.server().exists("lock:backup"); });
    sandbox.remove("/srv/ran");
  }
}

TEST_CASE(
    "container: the copy for cron stays private on the host, can be updated, and is removed") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox("root");
  const std::vector<std::string> read_as_nobody{"setpriv",       "--reuid=65534",
                                                "--regid=65534", "--clear-groups",
                                                "cat",           "/etc/redlock-run.conf"};
  const auto check_copy = [&](const std::string& password) {
    CHECK(contains(container_with_copy(sandbox, read_as_nobody).run().out, password));

    const std::vector<std::string> files =
        lines_of(run_on_host(sandbox, "grep -rl " + password + " /etc/redlock-run*"));
    CHECK(files.size() == 2);
    const ProcessResult on_host =
        Launch(read_as_nobody).args(files).under(sandbox.command_prefix()).run();
    CHECK_EXIT(on_host, exit_with(1));
    CHECK(on_host.out == "");
  };

  check_copy(sandbox.password());
  run_on_host(sandbox, line_in(code_block(kServersPage, "Rotate a password", "sed -i"), "sed -i"));
  check_copy("a-new-password");

  run_on_host(sandbox, "groupdel() { :; }\n" + code_block(kInstallPage, "Uninstall", "groupdel"));
  CHECK(run_on_host(sandbox, "find /etc -name 'redlock-run*'") == "");
}

TEST_CASE("container: the user of a rootless engine can reach the copy without any group") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  run_on_host(sandbox, recipe("Cron in containers", "docker run"));

  const ProcessResult result =
      Launch({"setpriv", "--reuid", sandbox.user(), "--regid=65534", "--clear-groups", "cat",
              "/etc/redlock-run-cron/redlock-run.conf"})
          .under(sandbox.command_prefix())
          .run();
  CHECK_MESSAGE(contains(result.out, sandbox.password()), result.err);
}

TEST_CASE("container: a job that runs as another user cannot read the password") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox("root");
  for (const std::string path : {"/proc/1/mem", "/etc/redlock-run.conf"}) {
    const ProcessResult result =
        default_container(
            sandbox, {"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "cat", path})
            .run();
    CHECK_EXIT(result, exit_with(1));
    CHECK(contains(result.err, path + ": Permission denied"));
  }
}

/// Checks that `replica` fails if the migration does.
void fail_migration(const Sandbox& sandbox, const Launch& replica) {
  sandbox.write("/srv/migrate", "#!/bin/sh\nexit 3\n", 0755);
  CHECK_EXIT(replica.run(), exit_with(3));
}

/// Checks that `replica` is blocked, and follows the recipe to allow another attempt.
void unblock(const Sandbox& sandbox, const Launch& replica) {
  const ProcessResult blocked = replica.run();
  CHECK_REFUSED(blocked);
  CHECK(contains(blocked.err, "--forget migrate --once-for 1.4"));

  Launch forget = sandbox.shell(code_span(kRecipesPage, "Database migration", "--forget"));
  forget.env("REDLOCK_RUN_REDIS", value_in(recipe_config(), "redis = "));
  CHECK_EXIT(forget.run(), exit_with(0));
}

/// Runs three replicas concurrently, with a migration that succeeds.
void migrate_with_replicas(Sandbox& sandbox, const Launch& replica) {
  sandbox.write("/srv/migrate",
                "#!/bin/sh\nuntil [ -e go ]; do sleep 0.02; done\n"
                "echo migrate $REDLOCK_OCCURRENCE >> /srv/ran\n",
                0755);
  std::array replicas{replica.start(), replica.start(), replica.start()};
  REQUIRE(wait_until(
      [&] { return sandbox.server().command({"ZCARD", "{lock:migrate}:waiters"}).integer == 2; }));
  sandbox.write("/srv/go", "");
  for (Run& run : replicas) CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("migration: replicas start only after one of them has migrated successfully") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(root_and_group_member());
  sandbox.write("/srv/serve", "#!/bin/sh\necho serve >> /srv/ran\n", 0755);
  allow_repeats(2);
  const std::string script = recipe("Database migration", "exec ./serve");
  const Launch replica = sandbox.shell(script).env("VERSION", "1.4");

  fail_migration(sandbox, replica);
  unblock(sandbox, replica);
  migrate_with_replicas(sandbox, replica);
  CHECK(sandbox.ran() == "migrate 1.4\nserve\nserve\nserve\n");
}

TEST_CASE("Kubernetes: all init containers succeed after one has migrated the image's version") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(root_and_group_member());
  sandbox.remove("/etc/redlock-run.conf");
  const std::string manifest = recipe("Kubernetes init container", "initContainers:");
  const Launch pod = pod_container(sandbox, manifest);

  fail_migration(sandbox, pod);
  unblock(sandbox, pod);
  migrate_with_replicas(sandbox, pod);
  const std::string image = value_in(manifest, "image: ");
  CHECK(sandbox.ran() == "migrate " + image.substr(image.rfind(':') + 1) + "\n");
}

TEST_CASE("migration: with the documented option, replicas and Pods retry by themselves") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox("root");
  const auto check_retry = [&sandbox](const Launch& replica) {
    fail_migration(sandbox, replica);
    migrate_with_replicas(sandbox, replica);
    CHECK(sandbox.ran() == "migrate 1.4\n");
  };

  SUBCASE("the start script") {
    sandbox.write("/srv/serve", "#!/bin/sh\n", 0755);
    const std::string script = replace_all(recipe("Database migration", "exec ./serve"),
                                           " migrate --", " --attempts inf migrate --");
    check_retry(sandbox.shell(script).env("VERSION", "1.4"));
  }
  SUBCASE("the init container") {
    sandbox.remove("/etc/redlock-run.conf");
    const std::string heading = "Kubernetes init container";
    const std::string words = code_span(kRecipesPage, heading, "--attempts") + R"(, "migrate")";
    check_retry(pod_container(
        sandbox, replace_all(recipe(heading, "initContainers:"), R"("migrate")", words)));
  }
}

std::string cron_job_manifest() {
  return recipe("Kubernetes CronJob in two clusters", "kind: CronJob");
}

TEST_CASE("Kubernetes: the job's redis-cli does not send the lock password to another server") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");
  RedisServer::Options without_password = sandbox.server_at("127.0.0.2");
  without_password.password.clear();
  RedisServer other(without_password);
  for (const char* const job : {"/srv/migrate", "/srv/report"})
    sandbox.write(job, "#!/bin/sh\nenv\nredis-cli -h 127.0.0.2 INCR jobs\n", 0755);

  for (const std::string& manifest :
       {recipe("Kubernetes init container", "initContainers:"), cron_job_manifest()}) {
    const ProcessResult result = pod_container(sandbox, manifest).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(!contains(result.out, sandbox.password()));
  }
  CHECK(other.get("jobs") == "2");
  CHECK(other.calls("auth") == 0);
}

std::map<std::string, std::string> manifests_by_job() {
  return {{"migrate", recipe("Kubernetes init container", "initContainers:")},
          {"report", cron_job_manifest()}};
}

TEST_CASE("Kubernetes: a background process keeps neither the container nor the lock") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");

  for (const auto& [job, manifest] : manifests_by_job()) {
    sandbox.write("/srv/" + job, "#!/bin/sh\necho $REDLOCK_NAME >> ran\ntail -f ran &\n", 0755);
    CHECK_EXIT(pod_container(sandbox, manifest).run(), exit_with(0));
    CHECK(!sandbox.server().exists("lock:" + job));
  }
  CHECK(sandbox.ran() == "migrate\nreport\n");
}

TEST_CASE("Kubernetes: without --leftover kill, a process substitution outlasts the script") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");
  sandbox.write("/srv/upload", "#!/bin/sh\nuntil [ -e go ]; do sleep 0.02; done\ncat >> ran\n",
                0755);

  for (const auto& [job, manifest] : manifests_by_job()) {
    sandbox.write("/srv/" + job, "#!/bin/bash\necho $REDLOCK_NAME | tee >(./upload) > file\n",
                  0755);
    Run pod =
        pod_container(sandbox, replace_all(manifest, R"(, "--leftover", "kill")", "")).start();
    pod.run_until([&] { return contains(pod.err(), phrase::kHoldingUntilExit); });

    sandbox.write("/srv/go", "");
    CHECK_EXIT(pod.wait(), exit_with(0));
    sandbox.remove("/srv/go");
  }
  CHECK(sandbox.ran() == "migrate\nreport\n");
}

TEST_CASE("Kubernetes: an evicted script finishes its step with the advised --forward") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");
  sandbox.write(
      "/srv/step",
      "#!/bin/sh\ntouch started\nuntil [ -e evicted ]; do sleep 0.02; done\necho finished > ran\n",
      0755);
  sandbox.write("/srv/report",
                "#!/bin/sh\ntrap 'touch evicted; wait; exit 3' TERM\n./step &\nwait\n", 0755);
  const std::string advice =
      replace_all(code_span(kRecipesPage, "Containers", "--forward"), " ", "=");
  const std::string manifest =
      replace_all(cron_job_manifest(), R"("-w")", '"' + advice + R"(", "-w")");

  Run pod = pod_container(sandbox, manifest).start();
  pod.run_until([&] { return sandbox.exists("/srv/started"); });
  stop_container(pod);
  CHECK_EXIT(pod.wait(), exit_with(3));
  CHECK(sandbox.ran() == "finished\n");
}

TEST_CASE("Kubernetes: the CronJob's schedule and zone match, and the zone needs no tzdata") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");
  sandbox.install_stub("/srv/report");
  const std::string manifest = cron_job_manifest();
  CHECK(contains(manifest, "\"--schedule\", " + value_in(manifest, "schedule: ")));
  CHECK(variables_in(manifest)["CRON_TZ"] == value_in(manifest, "timeZone: "));
  Launch pod = pod_container(sandbox, manifest);
  CHECK_EXIT(pod.run(), exit_with(0));
  CHECK(sandbox.ran() == "report: report\n");
  CHECK_EXIT(pod.env("CRON_TZ", "Europe/Berlin").run(), exit_with(64));
  CHECK_EXIT(pod.env("CRON_TZ", "CET-1CEST,M3.5.0,M10.5.0/3").run(), exit_with(0));
}

/// `manifest` with `option` and the value that the notes on the CronJob give it.
std::string with_advised_option(const std::string& manifest, const std::string& option) {
  const std::string wait = R"("-w", "2h")";
  const std::string advice =
      code_span(kRecipesPage, "Kubernetes CronJob in two clusters", '"' + option + '"');
  REQUIRE(contains(manifest, wait));
  return replace_all(manifest, wait, wait + ", " + advice);
}

TEST_CASE("Kubernetes: the Secret gives the CronJob a TTL of five minutes, also with -k") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");
  sandbox.write("/srv/report", "#!/bin/sh\ntouch started\nexec sleep 600\n", 0755);
  std::string manifest;
  SUBCASE("without -k") {
    manifest = cron_job_manifest();
  }
  SUBCASE("with -k") {
    manifest = with_advised_option(cron_job_manifest(), "-k");
  }

  Run pod = pod_container(sandbox, manifest).start();
  pod.run_until([&] { return sandbox.exists("/srv/started"); });
  CHECK(sandbox.server().pttl("lock:report") > 4 * 60'000);
  CHECK(sandbox.server().pttl("lock:report") <= 5 * 60'000);
}

TEST_CASE("Kubernetes: -k requires --ttl if the CronJob runs every minute, but not every two") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");
  sandbox.install_stub("/srv/report");
  std::string manifest = with_advised_option(cron_job_manifest(), "-k");

  SUBCASE("every two minutes") {
    manifest = replace_all(manifest, "30 2 * * *", "*/2 * * * *");
  }
  SUBCASE("every minute") {
    manifest = replace_all(manifest, "30 2 * * *", "* * * * *");
    CHECK_EXIT(pod_container(sandbox, manifest).run(), exit_with(78));
    manifest = with_advised_option(manifest, "--ttl");
  }

  CHECK_EXIT(pod_container(sandbox, manifest).run(), exit_with(0));
  CHECK(sandbox.ran() == "report: report\n");
}

TEST_CASE("Kubernetes: the CronJob's command can take a nested lock") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(kGroupMember);
  sandbox.remove("/etc/redlock-run.conf");
  sandbox.install_stub("/srv/report.real");
  sandbox.write("/srv/report", conversion("Locking a whole script", "redlock-run "), 0755);

  CHECK_EXIT(pod_container(sandbox, with_advised_option(cron_job_manifest(), "-k")).run(),
             exit_with(0));
  CHECK(sandbox.ran() == "import-lock: report.real\n");
}

TEST_CASE("Kubernetes: the second cluster runs the CronJob only if the first one fails") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox(root_and_group_member());
  sandbox.remove("/etc/redlock-run.conf");
  sandbox.write("/srv/report",
                "#!/bin/sh\necho $CLUSTER >> /srv/ran\n"
                "until [ -e go ]; do sleep 0.02; done\nexit $(cat status)\n",
                0755);
  const Launch pod = pod_container(sandbox, cron_job_manifest());
  const auto start = [&pod](const char* cluster, const std::string& zone) {
    return Launch(pod).env("CLUSTER", cluster).env("CRON_TZ", zone).start();
  };
  const auto is_waiting = [&] { return sandbox.server().exists("{lock:report}:waiters"); };
  const NightlyZones zones;

  Run succeeding = start("east", zones.first_night());
  succeeding.run_until([&] { return sandbox.ran() == "east\n"; });
  Run skipping = start("west", zones.first_night());
  skipping.run_until(is_waiting);
  sandbox.write("/srv/status", "0");
  sandbox.write("/srv/go", "");
  CHECK_EXIT(succeeding.wait(), exit_with(0));
  CHECK_EXIT(skipping.wait(), exit_with(0));
  CHECK(sandbox.ran() == "east\n");

  // The next night, the first Pod is deleted and the second attempt fails.
  sandbox.remove("/srv/go");
  sandbox.remove("/srv/ran");
  Run deleted = start("east", zones.second_night());
  deleted.run_until([&] { return sandbox.ran() == "east\n"; });
  Run failing = start("west", zones.second_night());
  failing.run_until(is_waiting);
  stop_container(deleted);
  CHECK_EXIT(deleted.wait(), exit_with(143));
  sandbox.write("/srv/status", "3");
  sandbox.write("/srv/go", "");
  CHECK_EXIT(failing.wait(), exit_with(3));
  CHECK_EXIT(start("east", zones.second_night()).wait(), exit_with(75));
  CHECK(sandbox.ran() == "east\nwest\n");
}

}  // namespace
}  // namespace redlock::test
