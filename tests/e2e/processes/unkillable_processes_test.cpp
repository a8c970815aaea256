// Processes in uninterruptible sleep on a hung file system, which SIGKILL cannot terminate.
#include <doctest/doctest.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>

#include <algorithm>
#include <optional>
#include <string>

#include "support/base/wait.h"
#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/system/cgroups.h"
#include "support/system/frozen_disk.h"
#include "support/system/hung_mount.h"

namespace redlock::test {
namespace {

/// False if the process has ended, as when --max-run expires on a busy machine before it blocks.
bool is_uninterruptible(pid_t pid) {
  const auto stat = process_stat(pid);
  return stat && stat->state == 'D';
}

/// A job that blocks on the frozen disk, with a child that ignores SIGTERM and does not block.
struct StuckJob {
  RedisServer server;
  TempDir dir;
  FrozenDisk disk;
  std::string log = dir.file("log");

  /// The disk is frozen first, so that the job blocks without any further step of the test. On a
  /// busy machine, --max-run could expire before such a step.
  Run start(const std::vector<std::string>& options) {
    disk.freeze();

    Run run = probe_job(server, options,
                        {"spawn", "deaf", log, "first", "enter", log, "first", "touch",
                         disk.file("written")})
                  .under(disk.command_prefix())
                  .start();
    REQUIRE(wait_until([this] { return pids_of(read_log(log), "first").size() == 2; }));
    return run;
  }

  /// Waits until COMMAND has blocked, and returns its pid.
  pid_t blocked_command() const {
    const JobLog records = read_log(log);
    const auto entry = std::ranges::find(records, "enter", &JobRecord::what);
    REQUIRE(entry != records.end());

    const pid_t command = entry->pid;
    REQUIRE(wait_until([command] { return is_uninterruptible(command); }));
    return command;
  }

  pid_t unblocked_child(pid_t command) const {
    const std::vector<pid_t> pids = pids_of(read_log(log), "first");
    return *std::find_if(pids.begin(), pids.end(), [command](pid_t pid) { return pid != command; });
  }

  void check_stuck(const ProcessResult& result, pid_t command) {
    CHECK_EXIT(result, exit_with(123));
    CHECK(is_uninterruptible(command));
    CHECK(contains(result.err, "pid " + std::to_string(command) + " (probe, uninterruptible)"));
    CHECK(contains(result.err, "could not kill"));
    const ProcessResult history = redlock(server, {"--history", "job"}).run();
    CHECK_MESSAGE(contains(history.out, "some processes could not be killed"), history.out);
    CHECK(!is_running(unblocked_child(command)));
  }
};

TEST_CASE("after --max-run, the run exits and the lock stays until the blocked process has ended") {
  SKIP_UNLESS(can_mount_image());
  std::optional<TestCgroup> parent;
  SUBCASE("by default") {}
  SUBCASE("with --cgroup") {
    parent.emplace(TestCgroup::unified());
  }
  StuckJob job;
  Run run = job.start(
      {"--ttl", "3s", "--max-run", "3s", "-k", "0", "--cgroup", parent ? parent->path() : "off"});
  const pid_t command = job.blocked_command();
  job.check_stuck(run.wait(), command);

  Run contender = redlock(job.server, {"-w", "1m", "job", "true"}).start();
  CHECK(holds_for(milliseconds(4'000), [&contender] { return !contender.ended(); }));
  job.disk.thaw();
  CHECK_EXIT(contender.wait(), exit_with(0));
  CHECK(!is_running(command));
  if (parent) CHECK(wait_until([&parent] { return parent->run_cgroups().empty(); }));
}

TEST_CASE("after a lost lease or a killed guard, only the unkillable process survives (123)") {
  SKIP_UNLESS(can_mount_image());
  for (const bool guard_dies : {false, true}) {
    CAPTURE(guard_dies);
    StuckJob job;
    Run run = job.start({"--ttl", "2s", "-k", "100ms"});
    const pid_t guard = run.guard();
    const pid_t command = job.blocked_command();
    if (guard_dies) {
      ::kill(guard, SIGKILL);
    } else {
      job.server.command({"DEL", kJobKey});
    }
    job.check_stuck(run.wait(), command);
    CHECK(contains(run.err(), phrase::kNotReleased));
    job.disk.thaw();
  }
}

/// Whether `pid` has real-time priority or the fallback, nice -20.
bool has_raised_priority(pid_t pid) {
  return (::sched_getscheduler(pid) & ~SCHED_RESET_ON_FORK) == SCHED_RR ||
         ::getpriority(PRIO_PROCESS, static_cast<id_t>(pid)) == -20;
}

TEST_CASE("a blocked process that unblocks before the deadline is killed normally") {
  SKIP_UNLESS(can_mount_image());
  StuckJob job;
  // The margin postpones the deadline, so that even a slow test thaws the disk before it.
  Run run = job.start({"--ttl", "1h", "--kill-margin", "1m", "--max-run", "3s", "-k", "0"});
  const pid_t guard = run.guard();
  const pid_t command = job.blocked_command();
  REQUIRE(wait_until([&] { return !is_running(job.unblocked_child(command)); }));
  // The guard raises its own priority to kill the job; COMMAND's priority is unchanged.
  CHECK(has_raised_priority(guard));
  CHECK(::sched_getscheduler(command) == ::sched_getscheduler(0));
  CHECK(::getpriority(PRIO_PROCESS, static_cast<id_t>(command)) == ::getpriority(PRIO_PROCESS, 0));
  job.disk.thaw();
  CHECK_EXIT(run.wait(), exit_with(124));
  CHECK(!is_running(command));
  CHECK(only_records_left(job.server));
}

TEST_CASE("a COMMAND that hangs in exec does not hold the lock indefinitely") {
  SKIP_UNLESS(can_mount_fuse());
  RedisServer server;
  const HungMount hung;
  const ProcessResult result =
      redlock(server, {"--ttl", "1500ms", "job", hung.file("command")}).run(milliseconds(60'000));
  CHECK_EXIT(result, exit_with(123));
  CHECK(contains(result.err, "lease abandoned: timed out starting"));
  CHECK(contains(result.err, "uninterruptible"));
}

}  // namespace
}  // namespace redlock::test
