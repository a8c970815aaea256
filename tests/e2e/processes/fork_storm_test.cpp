// Jobs that fork faster than /proc can be scanned: no process may survive until a contender can
// acquire the lock. These tests need exclusive use of the machine.
#include <doctest/doctest.h>
#include <unistd.h>

#include <memory>
#include <string>
#include <vector>

#include "e2e/processes/tracked_job.h"
#include "support/jobs/escaping_processes.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

/// What a job spawns, and its minimum number of processes.
struct SpawnSpec {
  std::vector<std::string> shapes;
  std::size_t processes;
};

/// Runs the jobs concurrently as `user` and applies `cause` to each.
void check_jobs_killed(const Unprivileged* user, const std::vector<SpawnSpec>& specs,
                       KillCause cause, const std::string& result) {
  std::vector<std::unique_ptr<TrackedJob>> all;
  for (const SpawnSpec& spec : specs) {
    all.push_back(std::make_unique<TrackedJob>(user, spec.shapes, spec.processes));
  }
  for (const auto& job : all)
    job->start(
        job->launch(cause == KillCause::max_run ? kTrackedMaxRunOptions : kTrackedJobOptions));
  // A contender would acquire a deleted key immediately, so only the lease deadline is checked.
  if (cause != KillCause::key_deleted) {
    for (const auto& job : all) job->start_contender();
  }
  for (const auto& job : all) job->await_all();
  for (const auto& job : all) job->trigger(cause);
  check_all_dead_in_time(all, [](const auto& job) -> TrackedJob& { return *job; });
  for (const auto& job : all) job->check_exit(result);
}

enum class User { current, nobody };
enum class ForkWorkload {
  shapes,    ///< six kinds of child process, and a fork storm
  bouncers,  ///< each process leaves the session, forks its successor and exits
};

/// Tests this workload and user, or all combinations with RR_WHOLE. Tracking the processes of
/// another user requires privileges; without them, the current user runs the workload.
void check_workload_killed(KillCause cause, const std::string& result,
                           ForkWorkload workload = ForkWorkload::shapes,
                           User user = User::current) {
  const bool all = is_full_size();
  const bool root = is_privileged().met;
  std::vector<std::vector<SpawnSpec>> workloads;
  if (all || workload == ForkWorkload::shapes) {
    workloads.push_back({{kCommonProcessKinds, kCommonProcessKinds.size() + 1}, {{"storm"}, 64}});
  }
  if (all || workload == ForkWorkload::bouncers) workloads.push_back({{{"bouncers"}, 64}});
  for (const std::vector<SpawnSpec>& specs : workloads) {
    if (!root || all || user == User::current) check_jobs_killed(nullptr, specs, cause, result);
    if (!root || (!all && user == User::current)) continue;
    const Unprivileged nobody;
    check_jobs_killed(&nobody, specs, cause, result);
  }
}

TEST_CASE("fork storms are killed before the lease on a hung server expires") {
  SKIP_UNLESS(full_size());
  check_workload_killed(KillCause::server_hangs, exit_with(122));
}
TEST_CASE("fork storms are killed before the lease of a deleted key would have expired") {
  check_workload_killed(KillCause::key_deleted, exit_with(122), ForkWorkload::bouncers);
}
TEST_CASE("fork storms are killed before --max-run releases the lock") {
  SKIP_UNLESS(full_size());
  check_workload_killed(KillCause::max_run, exit_with(124));
}
TEST_CASE("fork storms are killed before the next run starts if the runner is killed") {
  SKIP_UNLESS(full_size());
  check_workload_killed(KillCause::runner_killed, killed_by(SIGKILL));
}
TEST_CASE("fork storms are killed before the next run starts if the guard is killed") {
  check_workload_killed(KillCause::guard_killed, exit_with(122), ForkWorkload::shapes,
                        User::nobody);
}

TEST_CASE("a job of 1000 processes that ignore TERM is killed before its lease expires") {
  SKIP_UNLESS(full_size());
  RedisServer server;
  const TempDir dir;
  const std::string script =
      "trap '' TERM; i=0; while [ $i -lt 1000 ]; do sleep 99 & i=$((i+1)); done; "
      "touch " +
      dir.file("in") + "; wait";
  Run run = redlock(server, {"--ttl", "10s", "job", "sh", "-c", script}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  const pid_t guard = run.guard();
  const milliseconds left(server.pttl(kJobKey));
  const Stopwatch watch;
  server.pause();
  // The guard exits once the job is killed; the runner keeps trying to release the lock.
  REQUIRE(wait_until([guard] { return !is_running(guard); }));
  CHECK(watch.elapsed() < left);
  CHECK_EXIT(run.wait(), exit_with(122));
}

}  // namespace
}  // namespace redlock::test
