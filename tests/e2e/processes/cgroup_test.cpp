// --cgroup: COMMAND runs in its own cgroup, whose members can be killed regardless of their owner.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <sstream>

#include "os/cgroup.h"
#include "support/jobs/job_log.h"
#include "support/processes/forked.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/system/cgroups.h"

namespace redlock::test {
namespace {

/// True if the process is a direct member of `group`.
bool is_in_cgroup(pid_t pid, const std::string& group) {
  return contains(proc_file(pid, "cgroup"), group.substr(group.rfind("/rr-test.")) + "\n");
}

/// A job of three processes: COMMAND, a daemon, and one in a session of its own.
struct CgroupJob {
  RedisServer server;
  TempDir dir;
  const std::string log = dir.file("log");
  const std::string go = dir.file("go");
  const TestCgroup parent = TestCgroup::unified();

  Run start(const std::vector<std::string>& wrapper = {}) {
    std::vector<std::string> arguments{"--ttl", "2s", "--cgroup", parent.path(), "job"};
    arguments.append_range(wrapper);
    arguments.push_back(probe());
    Run run = redlock(server, arguments)
                  .args({"enter", log, "first", "spawn", "daemon", log, "first", "spawn", "session",
                         log, "first", "beat-until", log, "first", go})
                  .start();
    run.run_until([this] { return pids().size() == 3; });
    return run;
  }
  std::vector<pid_t> pids() const { return pids_of(read_log(log), "first"); }
  long alive() const {
    const std::vector<pid_t> all = pids();
    return std::count_if(all.begin(), all.end(), is_running);
  }
  /// The cgroup of the only run.
  std::string group() const {
    const std::vector<std::string> groups = parent.run_cgroups();
    REQUIRE(groups.size() == 1);
    return groups.front();
  }
};

TEST_CASE("the cgroup under DIR contains exactly the job's processes and is removed on exit") {
  SKIP_UNLESS(is_privileged());
  CgroupJob job;
  Run run = job.start();
  const std::string group = job.group();
  for (const pid_t pid : job.pids()) CHECK(is_in_cgroup(pid, group));
  // The daemon's intermediate parent may not have exited yet.
  CHECK(wait_until([&group] { return processes_in(group).size() == 3; }));
  job.server.del(kJobKey);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(job.alive() == 0);
  CHECK(job.parent.run_cgroups().empty());
}

TEST_CASE("an unrelated process moved into the cgroup is killed before the lock is released") {
  SKIP_UNLESS(is_privileged());
  CgroupJob job;
  Run run = job.start();
  const pid_t unrelated = fork_and_run([] { ::pause(); });
  REQUIRE(write_control_file(job.group() + "/cgroup.procs", std::to_string(unrelated)));
  ::kill(run.guard(), SIGKILL);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(!is_running(unrelated));
  CHECK(::waitpid(unrelated, nullptr, 0) == unrelated);
}

TEST_CASE("--cgroup auto creates a child of the current cgroup if that is delegated") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TestCgroup parent = TestCgroup::unified();
  const Unprivileged user;
  parent.delegate_to(Unprivileged::kUser);
  const ProcessResult result = user.job(server, {"--cgroup", "auto"}, {"cat", "/proc/self/cgroup"})
                                   .under(parent.command_prefix())
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.out, parent.path().substr(parent.path().rfind('/')) + "/redlock-run."));
  CHECK(result.err == "");
  CHECK(parent.run_cgroups().empty());
}

TEST_CASE("--cgroup auto without delegation still runs COMMAND, and only -v logs it") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TestCgroup parent = TestCgroup::unified();
  const Unprivileged user;
  for (const bool verbose : {false, true}) {
    const ProcessResult result =
        user.job(server, {verbose ? "-v" : "-x", "--cgroup", "auto"}, {"cat", "/proc/self/cgroup"})
            .under(parent.command_prefix())
            .run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(!contains(result.out, "redlock-run."));
    CHECK(contains(result.err, "is not delegated to this process") == verbose);
  }
}

TEST_CASE("an unusable cgroup exits 78 with a one-line remedy before any server request") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TempDir dir;
  const TestCgroup parent = TestCgroup::unified();
  const TestCgroup delegated = TestCgroup::unified();
  delegated.delegate_to(Unprivileged::kUser);
  const Unprivileged user;
  server.reset_counters();
  const auto refused = [](const Launch& launch, const std::string& reason) {
    const ProcessResult result = launch.run();
    CHECK_EXIT(result, exit_with(78));
    CHECK(contains(result.err, "--cgroup: "));
    CHECK(contains(result.err, reason));
    CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
  };
  const auto in = [](const std::string& where) {
    return std::vector<std::string>{"--cgroup", where};
  };
  refused(probe_job(server, in(parent.file("none")), {}), "No such file or directory; specify a");
  refused(probe_job(server, in(dir.path()), {}), "not a cgroup v2 directory; specify");
  refused(user.job(server, in(parent.path()), {"true"}), "Permission denied; delegate it");
  // The cgroup is writable, but migration from the current cgroup is not permitted.
  refused(user.job(server, in(delegated.path()), {"true"}), "cannot move a process into");
  REQUIRE(write_control_file(parent.file("cgroup.max.descendants"), "0"));
  refused(probe_job(server, in(parent.path()), {}),
          "temporarily unavailable; remove its unused children, or raise cgroup.max.descendants");
  CHECK(parent.run_cgroups().empty());
  CHECK(delegated.run_cgroups().empty());
  CHECK(server.script_calls() == 0);
}

TEST_CASE("COMMAND inherits no cgroup file descriptor") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TempDir dir;
  const TestCgroup parent = TestCgroup::unified();
  const auto descriptors_in = [&](const std::vector<std::string>& options) {
    const std::string report = dir.file("report");
    CHECK_EXIT(probe_job(server, options, {"report", report}).run(), exit_with(0));
    std::istringstream lines(read_file(report));
    std::string found;
    for (std::string line; std::getline(lines, line);) {
      if (line.starts_with("fd ")) found += line + "\n";
    }
    return found;
  };
  CHECK(descriptors_in({"--cgroup", parent.path()}) == descriptors_in({}));
}

TEST_CASE("child cgroups created by COMMAND are killed and removed when the runner is killed") {
  SKIP_UNLESS(is_privileged());
  CgroupJob job;
  const std::string move =
      "for g in \"$0\"/redlock-run.*; do mkdir \"$g/a\" \"$g/a/b\" \"$g/empty\" && "
      "echo 0 > \"$g/a/b/cgroup.procs\"; done; exec \"$@\"";
  Run run = job.start({"sh", "-c", move, job.parent.path()});
  CHECK(wait_until([&job] { return processes_in(job.group() + "/a/b").size() == 3; }));
  run.signal(SIGKILL);
  run.wait();
  CHECK(wait_until([&job] { return job.alive() == 0; }));
  CHECK(wait_until([&job] { return job.parent.run_cgroups().empty(); }));
}

/// An unprivileged COMMAND with a descendant whose real, effective and saved UIDs are root.
struct JobWithRootChild {
  RedisServer server;
  Unprivileged user;
  TestCgroup parent = TestCgroup::unified();
  const std::string log = user.file("log");

  Run start(const std::vector<std::string>& options) {
    parent.delegate_to(Unprivileged::kUser);
    allow_concurrent_jobs(2);  // the two processes log under different names
    // Both users write to the log, and either could create it first.
    touch(log);
    REQUIRE(::chmod(log.c_str(), 0666) == 0);
    const std::string script =
        "\"$1\" become-root enter \"$2\" root beat-forever \"$2\" root & "
        "exec \"$0\" enter \"$2\" first beat-forever \"$2\" first";
    Run run =
        user.job(server, options, {"sh", "-c", script, user.probe(), user.setuid_probe(), log})
            .under(parent.command_prefix())
            .start();
    REQUIRE_MESSAGE(wait_until([this] {
                      return !pids_of(read_log(log), "root").empty() &&
                             !pids_of(read_log(log), "first").empty();
                    }),
                    "setuid programs do not work in this environment: " << run.err());
    REQUIRE(status_number(child(), "Uid") == 0);
    return run;
  }
  pid_t child() const { return pids_of(read_log(log), "root").front(); }
};

TEST_CASE("without --cgroup, EPERM from kill names the process and keeps the lock") {
  SKIP_UNLESS(is_privileged());
  JobWithRootChild job;
  Run run = job.start({"--ttl", "1h", "--max-run", "2s", "-k", "0"});
  run.run_until([&run] { return contains(run.err(), "could not kill"); });
  run.signal(SIGTERM);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(123));
  CHECK(is_running(job.child()));
  CHECK(
      contains(result.err, "pid " + std::to_string(job.child()) + " (setuid-probe, no permission"));
  CHECK(contains(result.err, "--cgroup"));
  CHECK(job.server.exists(kJobKey));
}

TEST_CASE("with --cgroup, a privileged descendant is killed before a lost lease expires") {
  SKIP_UNLESS(is_privileged());
  JobWithRootChild job;
  Run run = job.start({"--ttl", "3s", "-k", "200ms", "--kill-margin", "1s", "--cgroup", "auto"});
  const std::int64_t expires = job.server.pause_and_get_expiry(kJobKey);
  CHECK(wait_until([&job] { return !is_running(job.child()); }));
  CHECK_SAFETY(last_activity_time(read_log(job.log), "root") < expires);
  job.server.resume();
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(job.parent.run_cgroups().empty());
}

TEST_CASE("the runner kills the cgroup if the guard is killed") {
  SKIP_UNLESS(is_privileged());
  JobWithRootChild job;
  Run run = job.start({"--ttl", "1h", "--cgroup", "auto"});
  ::kill(run.guard(), SIGKILL);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK_SAFETY(!is_running(job.child()));
  CHECK(job.parent.run_cgroups().empty());
}

TEST_CASE("if runner and guard are killed, cgroup.kill works and the next run removes the cgroup") {
  SKIP_UNLESS(is_privileged());
  CgroupJob job;
  Run run = job.start();
  const pid_t guard = run.guard();
  const std::string group = job.group();
  // Stop both first, so that neither reacts to the other's exit.
  for (const pid_t pid : {run.pid(), guard}) {
    ::kill(pid, SIGSTOP);
    REQUIRE(wait_until([pid] { return process_stat(pid)->state == 'T'; }));
  }
  for (const pid_t pid : {run.pid(), guard}) ::kill(pid, SIGKILL);
  run.wait();
  CHECK(wait_until([&job] { return job.alive() == 2; }));  // COMMAND is killed with its parent
  CHECK(processes_in(group).size() == 2);
  REQUIRE(write_control_file(group + "/cgroup.kill", "1"));
  CHECK(wait_until([&job] { return job.alive() == 0; }));
  CHECK_EXIT(redlock(job.server, {"--cgroup", job.parent.path(), "other", "true"}).run(),
             exit_with(0));
  CHECK(job.parent.run_cgroups().empty());
}

TEST_CASE("a waiter's empty cgroup is removed by another run only after the waiter is killed") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TestCgroup parent = TestCgroup::unified();
  const std::vector<std::string> other{"--cgroup", parent.path(), "other", "true"};
  server.set(kJobKey, "somebody else's");
  Run waiting = redlock(server, {"--cgroup", parent.path(), "-w", "inf", "job", "true"}).start();
  REQUIRE(wait_until([&parent] { return parent.run_cgroups().size() == 1; }));
  const std::string group = parent.run_cgroups().front();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  CHECK_EXIT(redlock(server, other).run(), exit_with(0));
  CHECK(parent.run_cgroups() == std::vector<std::string>{group});
  waiting.signal(SIGKILL);
  waiting.wait();
  CHECK(parent.run_cgroups() == std::vector<std::string>{group});
  CHECK_EXIT(redlock(server, other).run(), exit_with(0));
  CHECK(parent.run_cgroups().empty());
}

TEST_CASE("COMMAND is not started if its cgroup has been removed") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TempDir dir;
  const TestCgroup parent = TestCgroup::unified();
  server.set(kJobKey, "somebody else's");
  Run run = probe_job(server, {"--cgroup", parent.path(), "-w", "inf"}, {"touch", dir.file("ran")})
                .start();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  REQUIRE(parent.run_cgroups().size() == 1);
  REQUIRE(::rmdir(parent.run_cgroups().front().c_str()) == 0);
  server.del(kJobKey);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(71));
  CHECK(contains(result.err, "in cgroup '" + parent.path()));
  CHECK(!exists(dir.file("ran")));
  CHECK(only_records_left(server));
}

TEST_CASE("a daemon keeps running in the cgroup after COMMAND exits") {
  SKIP_UNLESS(is_privileged());
  CgroupJob job;
  Run run = job.start();
  touch(job.go);
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(job.alive() == 2);
  CHECK(processes_in(job.group()).size() == 2);
}

TEST_CASE("the fallback for cgroup.kill kills only processes that are still in the cgroup") {
  SKIP_UNLESS(is_privileged());
  const TestCgroup parent = TestCgroup::unified();
  const pid_t member = fork_and_run([] { ::pause(); });
  REQUIRE(write_control_file(parent.file("cgroup.procs"), std::to_string(member)));
  const UniqueFd group(::open(parent.path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  os::kill_members(group.get(), "another-name");
  CHECK(is_running(member));
  os::kill_members(group.get(), parent.path().c_str() + parent.path().rfind('/') + 1);
  CHECK(wait_until([member] { return !is_running(member); }));
  ::waitpid(member, nullptr, 0);
}

}  // namespace
}  // namespace redlock::test
