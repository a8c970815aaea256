// Stress tests: signal floods, concurrent exits, and signals to various process trees.
#include <doctest/doctest.h>
#include <signal.h>

#include <array>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

TEST_CASE("COMMAND's status is preserved when orphans exit at the same time") {
  constexpr int kRuns = 60;
  constexpr int kBatchSize = 6;
  RedisServer server;
  for (int first = 0; first < kRuns; first += kBatchSize) {
    std::vector<Run> runs;
    for (int i = first; i < first + kBatchSize; ++i) {
      runs.push_back(redlock(server, {"-w", "20s", "job" + std::to_string(i), probe(), "orphans",
                                      "8", "exit", std::to_string(i)})
                         .start());
    }
    for (int i = first; i < first + kBatchSize; ++i) {
      CHECK_EXIT(runs[static_cast<std::size_t>(i - first)].wait(), exit_with(i));
    }
  }
  CHECK(only_records_left(server));
}

TEST_CASE("a flood of ignored TERM signals around COMMAND's exit does not change the status") {
  RedisServer server;
  const TempDir dir;
  for (int round = 0; round < 12; ++round) {
    const std::string in = dir.file("in" + std::to_string(round));
    const std::string go = dir.file("go" + std::to_string(round));
    // A second signal aborts the release, so each round uses a different key.
    Run run = redlock(server, {"job" + std::to_string(round), probe(), "ignore", "15", "touch", in,
                               "await", go, "exit", "7"})
                  // LeakSanitizer stops the process to scan it; a CONT would interfere.
                  .env("LSAN_OPTIONS", "detect_leaks=0")
                  .start();
    REQUIRE(wait_until([&in] { return exists(in); }));
    touch(go);
    while (!run.ended()) ::kill(run.pid(), SIGTERM);
    CHECK_EXIT(run.wait(), exit_with(7));
  }
}

TEST_CASE("a continuous flood of signals does not prevent --max-run from being enforced") {
  RedisServer server;
  const TempDir dir;
  const std::string in = dir.file("in");
  Run run = probe_job(server, {"--max-run", "2s"}, {"ignore", "10", "touch", in, "await", "/never"})
                .start();
  REQUIRE(wait_until([&in] { return exists(in); }));
  std::vector<Run> senders;
  for (int i = 0; i < 3; ++i) {
    senders.push_back(
        Launch({"sh", "-c",
                "while kill -USR1 " + std::to_string(run.pid()) + " 2> /dev/null; do :; done"})
            .start());
  }
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(124));
  CHECK(result.elapsed < milliseconds(15'000));
}

/// Shell scripts that run the heartbeat process, "$@", in different process trees.
const std::array<std::string, 6> kTrees{
    "exec \"$@\"",                  // a single process
    "\"$@\"; exit",                 // a shell that waits for its child
    "\"$@\" & wait",                // in the background, where INT and QUIT are ignored
    "\"$@\" | cat",                 // a pipeline
    "(\"$@\" & ) ; exec sleep 99",  // an orphan
    "sh -c '\"$@\"; exit' sh \"$@\"; exit",
};

/// Sends signal `number` to one run per tree, and checks that no process outlives its runner.
void check_all_trees_end(int number) {
  CAPTURE(number);
  RedisServer server;
  const TempDir dir;
  std::vector<Run> runs;
  const auto log = [&dir](std::size_t i) { return dir.file(std::to_string(i)); };
  for (std::size_t i = 0; i < kTrees.size(); ++i) {
    const std::string name = "job" + std::to_string(i);
    runs.push_back(redlock(server, {"-w", "20s", "-k", "300ms", name, "sh", "-c", kTrees[i], "sh",
                                    probe(), "beat-forever", log(i), "a"})
                       .env("RR_MARK", dir.path())
                       .start());
  }
  for (std::size_t i = 0; i < kTrees.size(); ++i) {
    REQUIRE(wait_until([&] { return count(read_log(log(i)), "beat") > 0; }));
  }
  for (Run& run : runs) run.signal(number);
  for (std::size_t i = 0; i < kTrees.size(); ++i) {
    CAPTURE(kTrees[i]);
    CHECK_EXIT(runs[i].wait(), killed_by(number));
  }
  CHECK(processes_with_env("RR_MARK=" + dir.path()).empty());
  CHECK(only_records_left(server));
}

TEST_CASE("with -k, TERM, INT and QUIT terminate any process tree, with COMMAND's status") {
  for (const int number : {SIGTERM, SIGINT, SIGQUIT}) check_all_trees_end(number);
}

TEST_CASE("with -k, KILL reaches a COMMAND and children that ignore the forwarded TERM") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run = probe_job(server, {"-k", "300ms"},
                      {"ignore", "15", "spawn", "deaf", log, "a", "spawn", "orphan", log, "a",
                       "spawn", "stopped", log, "a", "beat-forever", log, "a"})
                .start();
  REQUIRE(wait_until([&log] { return pids_of(read_log(log), "a").size() == 4; }));
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), killed_by(SIGKILL));
  for (const pid_t pid : pids_of(read_log(log), "a")) CHECK(!is_running(pid));
  CHECK(only_records_left(server));
}

/// Checks that the signal kills only the shell, and that the lock is held until its child exits.
void check_kept_for_the_child(int number) {
  CAPTURE(number);
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run =
      redlock(server, {"job", "sh", "-c", "\"$@\"; exit", "sh", probe(), "beat-forever", log, "a"})
          .start();
  REQUIRE(wait_until([&log] { return count(read_log(log), "beat") > 0; }));
  const pid_t shell = run.command();
  run.signal(number);
  REQUIRE(wait_until([shell] { return !is_running(shell); }));
  const pid_t child = pids_of(read_log(log), "a").front();
  CHECK(holds_for(milliseconds(200), [&] { return is_running(child) && !run.ended(); }));
  CHECK(server.exists(kJobKey));
  ::kill(child, SIGKILL);
  CHECK_EXIT(run.wait(), killed_by(number));
  CHECK(only_records_left(server));
}

TEST_CASE("HUP, USR1 and USR2 kill only COMMAND, and the lock is held until its child exits") {
  for (const int number : {SIGHUP, SIGUSR1, SIGUSR2}) check_kept_for_the_child(number);
}

}  // namespace
}  // namespace redlock::test
