// Running as PID 1 of a container, as its child, and with unrelated children and orphans.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/stat.h>

#include <algorithm>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

#include "e2e/pid_namespace.h"
#include "support/base/temp_dir.h"
#include "support/base/wait.h"
#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/system/notify_stub.h"

namespace redlock::test {
namespace {

/// Like kAsInit, but with the /proc of the parent namespace.
const std::vector<std::string> kWithForeignProc{"unshare", "--pid", "--fork", "--kill-child"};
/// Runs a command as the child of a shell that is init.
const std::vector<std::string> kBelowInit{"unshare",      "--pid",           "--fork",
                                          "--kill-child", "--mount-proc",    "sh",
                                          "-c",           "\"$@\"; exit $?", "sh"};

std::vector<std::string> shell_job(const std::string& script) {
  return {"job", "sh", "-c", script};
}

/// Waits for unshare to start the runner and returns its pid.
pid_t runner_of(const Run& unshare) {
  pid_t found = -1;
  REQUIRE(wait_until([&] {
    const std::vector<pid_t> all = descendants_of(unshare.pid());
    const auto runner = std::find_if(all.begin(), all.end(), [](pid_t pid) {
      const auto stat = process_stat(pid);
      return stat && stat->name == "redlock-run";
    });
    if (runner != all.end()) found = *runner;
    return found > 0;
  }));
  return found;
}

pid_t guard_of(pid_t runner) {
  pid_t found = -1;
  REQUIRE(wait_until([&] {
    for (const pid_t child : children_of(runner)) {
      const auto stat = process_stat(child);
      if (stat && stat->name == "redlock-guard") found = child;
    }
    return found > 0;
  }));
  return found;
}

/// Includes zombies.
std::size_t count_children(pid_t pid) {
  std::istringstream pids(proc_file(pid, "task/" + std::to_string(pid) + "/children"));
  return static_cast<std::size_t>(
      std::distance(std::istream_iterator<pid_t>(pids), std::istream_iterator<pid_t>()));
}

/// Some versions of systemd pass the outer pid with PrivatePIDs=.
TEST_CASE("as init, the runner sends READY=1 although SYSTEMD_EXEC_PID is its outer pid") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  NotifyStub manager;
  CHECK_EXIT(redlock(server, {"job", "true"})
                 .under(kAsInit)
                 .env("NOTIFY_SOCKET", manager.address())
                 .env("SYSTEMD_EXEC_PID", "4242")
                 .run(),
             exit_with(0));
  CHECK(manager.wait_for_message("READY=1"));
}

/// A command prefix that enters the PID namespace of `member`, as docker exec does.
std::vector<std::string> in_pid_namespace_of(pid_t member) {
  return {"nsenter", "--target", std::to_string(member), "--pid"};
}

TEST_CASE("COMMAND's exit status is propagated as init, below init and with a foreign /proc") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  for (const auto& under : {kAsInit, kBelowInit, kWithForeignProc}) {
    CAPTURE(under);
    CHECK_EXIT(redlock(server, shell_job("exit 0")).under(under).run(), exit_with(0));
    CHECK_EXIT(redlock(server, shell_job("exit 7")).under(under).run(), exit_with(7));
    CHECK_EXIT(redlock(server, shell_job("kill -KILL $$")).under(under).run(), exit_with(137));
    CHECK(only_records_left(server));
  }
}

TEST_CASE("as init, the runner forwards TERM and exits 143 if that terminates COMMAND") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  TempDir dir;
  Run trapping =
      redlock(server, shell_job("trap 'touch " + dir.file("term") + "; exit 5' TERM; touch " +
                                dir.file("up") + "; while :; do sleep 0.02; done"))
          .under(kAsInit)
          .start();
  REQUIRE(wait_until([&] { return exists(dir.file("up")); }));
  ::kill(runner_of(trapping), SIGTERM);
  CHECK_EXIT(trapping.wait(), exit_with(5));
  CHECK(exists(dir.file("term")));

  Run untrapped = redlock(server, shell_job("touch " + dir.file("up2") + "; exec sleep 60"))
                      .under(kAsInit)
                      .start();
  REQUIRE(wait_until([&] { return exists(dir.file("up2")); }));
  ::kill(runner_of(untrapped), SIGTERM);
  CHECK_EXIT(untrapped.wait(), exit_with(143));
  CHECK(only_records_left(server));
}

TEST_CASE("as init, a waiter exits 143 on TERM") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  server.command({"SET", kJobKey, "another", "PX", "60000"});
  Run run = redlock(server, {"-w", "60s", "job", "true"}).under(kAsInit).start();
  server.reset_counters();
  REQUIRE(wait_until([&] { return server.script_calls() > 0; }));
  ::kill(runner_of(run), SIGTERM);
  CHECK_EXIT(run.wait(), exit_with(143));
}

TEST_CASE("as init, a lost lease kills every descendant, whichever /proc is mounted") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  TempDir dir;
  for (const auto& under : {kAsInit, kWithForeignProc}) {
    const std::string log = dir.file("log" + std::to_string(under.size()));
    std::vector<std::string> actions;
    for (const char* shape : {"child", "deaf", "session", "daemon", "stopped"}) {
      actions.insert(actions.end(), {"spawn", shape, log, "first"});
    }
    actions.insert(actions.end(), {"beat-forever", log, "first"});
    Run run = probe_job(server, {"--ttl", "1s", "-k", "100ms"}, actions).under(under).start();
    run.run_until([&] { return pids_of(read_log(log), "first").size() == 6; });
    const pid_t runner = runner_of(run);
    const std::vector<pid_t> all = descendants_of(runner);
    CHECK(all.size() >= 7);
    server.command({"DEL", kJobKey});
    CHECK_EXIT(run.wait(), exit_with(122));
    for (const pid_t pid : all) CHECK(!is_running(pid));
  }
}

TEST_CASE("failure to mount the namespace's /proc exits 71 before any server request") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  std::vector<std::string> under = kWithForeignProc;
  under.insert(under.end(), {"setpriv", "--bounding-set", "-sys_admin"});
  server.reset_counters();
  const ProcessResult result = redlock(server, {"job", "true"}).under(under).run();
  CHECK(result.termination == exit_with(71));
  CHECK(contains(result.err, "/proc"));
  CHECK(contains(result.err, "mount"));
  CHECK(server.script_calls() == 0);
}

TEST_CASE("as init, the runner reaps unrelated orphans and does not kill running ones") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  TempDir dir;
  Run run = redlock(server, {"-w", "10s", "job", probe(), "await", dir.file("go")})
                .under(kAsInit)
                .start();
  const pid_t runner = runner_of(run);
  const pid_t guard = guard_of(runner);
  CHECK_EXIT(Launch({"sh", "-c", "sleep 60 & sleep 0.01 & sleep 0.01 & :"})
                 .under(in_pid_namespace_of(runner))
                 .run(),
             exit_with(0));
  // Only the guard and the long sleep remain; the two short ones must be reaped.
  CHECK(wait_until([&] { return count_children(runner) == 2; }));
  const std::vector<pid_t> children = children_of(runner);
  CHECK(children.size() == 2);
  CHECK(std::count(children.begin(), children.end(), guard) == 1);
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

/// The runner changes to its root directory after it has given up its descriptors.
void wait_until_detached(pid_t runner) {
  REQUIRE(wait_until([runner] { return proc_link(runner, "cwd") == proc_link(runner, "root"); }));
}

ProcessResult read_environment(const Unprivileged& user, pid_t process) {
  return user.launch({"cat", "/proc/" + std::to_string(process) + "/environ"}).run();
}

TEST_CASE("as init, the runner's user can reach its standard descriptors and its variables") {
  SKIP_UNLESS(is_privileged());
  RedisServer server({.password = "hunter2"});
  const Unprivileged user;
  Pipe log;
  REQUIRE(::fchmod(log.writer.get(), 0666) == 0);
  const Launch container = user.job(server, {"-w", "inf"}, {"sleep", "600"})
                               .env("APP_MODE", "live")
                               .env("REDLOCK_RUN_REDIS", server.url(":hunter2"))
                               .env("REDLOCK_RUN_PASSWORD", "hunter2")
                               .env("REDLOCK_RUN_SENTINEL_PASSWORD", "hunter2")
                               .env("REDISCLI_AUTH", "hunter2")
                               .stdin_text("input")
                               .descriptor(1, log.writer.get())
                               .cwd(user.file("."))
                               .under(kAsInit);
  const Run leader = container.start();
  wait_until_detached(runner_of(leader));
  Run standby = container.start();
  standby.run_until([&] { return server.exists("{lock:job}:waiters"); });
  CHECK_EXIT(read_environment(user, guard_of(runner_of(leader))), exit_with(1));

  for (const pid_t runner : {runner_of(standby), runner_of(leader)}) {
    const std::string variables = read_environment(user, runner).out;
    CHECK(contains(variables, "APP_MODE=live"));
    CHECK(!contains(variables, "hunter2"));

    CHECK(!proc_link(runner, "fd/0").ends_with("/dev/null"));
    const std::string script = "echo logged >> /proc/" + std::to_string(runner) + "/fd/1";
    CHECK_EXIT(user.launch({"sh", "-c", script}).run(), exit_with(0));
    ::kill(runner, SIGTERM);
  }

  log.writer.reset();
  CHECK(drain(log.reader.get()) == "logged\nlogged\n");
}

TEST_CASE("below init, the runner is not dumpable, and gives up stdin and stdout") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const Unprivileged user;
  const Run run = user.job(server, {}, {"sleep", "600"})
                      .stdin_text("input")
                      .cwd(user.file("."))
                      .under(kBelowInit)
                      .start();
  const pid_t runner = runner_of(run);
  wait_until_detached(runner);

  CHECK_EXIT(read_environment(user, runner), exit_with(1));
  CHECK(proc_link(runner, "fd/0").ends_with("/dev/null"));
  CHECK(proc_link(runner, "fd/1").ends_with("/dev/null"));
}

TEST_CASE("as init, the runner ignores the signals of a crash if another process sends them") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const Unprivileged user;
  const std::string script =
      "for signal in ABRT BUS FPE ILL SEGV SYS TRAP; do kill -$signal 1; done; "
      "until grep -q '^ShdPnd:.0*$' /proc/1/status; do sleep 0.01; done; cat /proc/1/environ";
  CHECK_EXIT(user.job(server, {}, {"sh", "-c", script}).under(kAsInit).run(), exit_with(0));
}

/// Wraps the launch in a shell that starts a background job and then execs redlock-run.
Launch with_inherited_child(const Launch& redlock, const std::string& file) {
  Launch launch = redlock;
  return launch.under(
      {"sh", "-c",
       "sleep 60 & echo $! > " + file + ".new; mv " + file + ".new " + file + "; exec \"$@\"",
       "sh"});
}

pid_t pid_in(const std::string& file) {
  REQUIRE(wait_until([&] { return exists(file); }));
  return static_cast<pid_t>(std::stol(read_file(file)));
}

TEST_CASE("a child inherited across exec is not part of the job") {
  RedisServer server;
  TempDir dir;
  const std::string log = dir.file("log");

  // It neither delays the release nor is killed when the lease is lost.
  Run quick = with_inherited_child(redlock(server, {"job", "true"}), dir.file("pid1")).start();
  CHECK_EXIT(quick.wait(), exit_with(0));
  CHECK(only_records_left(server));

  Run run = with_inherited_child(probe_job(server, {},
                                           {"spawn", "daemon", log, "first", "spawn", "deaf", log,
                                            "first", "beat-forever", log, "first"}),
                                 dir.file("pid2"))
                .start();
  const pid_t inherited = pid_in(dir.file("pid2"));
  REQUIRE(wait_until([&] { return pids_of(read_log(log), "first").size() == 3; }));
  // The guard's children are reparented to the runner and become siblings of the inherited child.
  ::kill(run.guard(), SIGKILL);
  CHECK_EXIT(run.wait(), exit_with(122));
  for (const pid_t pid : pids_of(read_log(log), "first")) CHECK(!is_running(pid));
  CHECK(is_running(inherited));
  CHECK(only_records_left(server));
  ::kill(inherited, SIGKILL);
}

TEST_CASE("an inherited child that exits is reaped while COMMAND runs") {
  RedisServer server;
  TempDir dir;
  Run run = with_inherited_child(redlock(server, {"job", probe(), "await", dir.file("go")}),
                                 dir.file("pid"))
                .start();
  const pid_t inherited = pid_in(dir.file("pid"));
  CHECK(is_running(run.guard()));
  ::kill(inherited, SIGKILL);
  CHECK(wait_until([&] { return count_children(run.pid()) == 1; }));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
