// Blocked signals, misleading process names and subreapers do not prevent a job from being killed.
// Signals that the caller ignores on purpose, as nohup does, remain ignored.
#include <doctest/doctest.h>
#include <signal.h>

#include <array>
#include <cstdlib>
#include <string>
#include <vector>

#include "e2e/processes/tracked_job.h"
#include "support/jobs/escaping_processes.h"

namespace redlock::test {
namespace {

TEST_CASE("a lost lease kills the job despite blocked or ignored signals or closed descriptors") {
  const auto ignoring_all = [](Launch launch) {
    for (int number = 1; number <= SIGRTMAX; ++number) launch.ignoring(number);
    return launch;
  };
  std::array<TrackedJob, 3> all{TrackedJob(nullptr, kCommonProcessKinds, 7),
                                TrackedJob(nullptr, kCommonProcessKinds, 7),
                                TrackedJob(nullptr, kCommonProcessKinds, 7)};
  all[0].start(all[0].launch().blocking_all());
  all[1].start(ignoring_all(all[1].launch()));
  all[2].start(all[2].launch().closed(0).closed(1).closed(2));
  for (TrackedJob& job : all) job.await_all();
  for (TrackedJob& job : all) job.trigger(KillCause::server_hangs);
  check_all_dead_in_time(all, [](TrackedJob& job) -> TrackedJob& { return job; });
  for (TrackedJob& job : all) job.check_exit(exit_with(122));
}

TEST_CASE("misleading names, threads and subreapers do not hide processes from the /proc scan") {
  const std::vector<std::string> shapes{"misnamed", "thread-child", "leaderless", "subreaper"};
  std::array<TrackedJob, 3> all{TrackedJob(nullptr, shapes, 6), TrackedJob(nullptr, shapes, 6),
                                TrackedJob(nullptr, shapes, 6)};
  for (TrackedJob& job : all) job.start(job.launch());
  for (TrackedJob& job : all) job.await_all();
  for (TrackedJob& job : all) job.start_contender();
  all[0].trigger(KillCause::server_hangs);
  all[1].trigger(KillCause::runner_killed);
  all[2].trigger(KillCause::guard_killed);
  check_all_dead_in_time(all, [](TrackedJob& job) -> TrackedJob& { return job; });
  all[0].check_exit(exit_with(122));
  all[1].check_exit(killed_by(SIGKILL));
  all[2].check_exit(exit_with(122));
}

/// Starts a background run with signal `number` ignored, then sends it to all its processes.
void check_unaffected(int number, const std::string& wrapper) {
  RedisServer server;
  const TempDir dir;
  const std::string script = wrapper + " \"$@\" & echo $! >" + dir.file("pid") + "; until [ -e " +
                             dir.file("go") + " ]; do sleep 0.02; done; wait $!; echo $?";
  Run shell = Launch({"sh", "-c", script, "sh", binary(), "-r", server.url(), "job", probe(),
                      "touch", dir.file("in"), "await", dir.file("go"), "exit", "11"})
                  .start();
  REQUIRE(wait_until(
      [&dir] { return exists(dir.file("in")) && contains(read_file(dir.file("pid")), "\n"); }));
  const pid_t runner = std::atoi(read_file(dir.file("pid")).c_str());
  std::vector<pid_t> tree = descendants_of(runner);
  REQUIRE(tree.size() == 2);
  tree.push_back(runner);
  for (const pid_t pid : tree) ::kill(pid, number);
  CHECK(holds_for(milliseconds(300), [&tree] {
    return is_running(tree[0]) && is_running(tree[1]) && is_running(tree[2]);
  }));
  touch(dir.file("go"));
  CHECK(contains(shell.wait().out, "11\n"));
}

TEST_CASE("under nohup, HUP terminates neither redlock-run nor the job") {
  check_unaffected(SIGHUP, "nohup");
}

TEST_CASE("in a script's background, INT and QUIT terminate neither redlock-run nor the job") {
  check_unaffected(SIGINT, "");
  check_unaffected(SIGQUIT, "");
}

}  // namespace
}  // namespace redlock::test
