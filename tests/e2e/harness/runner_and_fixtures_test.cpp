// Self-tests of the harness, which show that the tests built on it can fail.
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>

#include "support/jobs/job_log.h"
#include "support/network/loopback.h"
#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

JobLog two_runs(std::int64_t first_end, std::int64_t second_start) {
  return {{"enter", "a", 1, 100},
          {"beat", "a", 2, first_end},
          {"enter", "b", 3, second_start},
          {"leave", "b", 3, second_start + 100}};
}

TEST_CASE("the overlap checker accepts sequential runs") {
  CHECK(overlap({}).empty());
  CHECK(overlap(two_runs(200, 201)).empty());
}

TEST_CASE("the overlap checker detects concurrent runs") {
  CHECK(!overlap(two_runs(200, 200)).empty());
  CHECK(!overlap(two_runs(200, 150)).empty());
  CHECK(!overlap(two_runs(1'000, 150)).empty());  // the second inside the first
}

TEST_CASE("the overlap checker compares with the longest earlier run, not just the adjacent one") {
  JobLog log = two_runs(1'000, 150);
  log.push_back({"enter", "c", 4, 900});
  std::erase_if(log, [](const JobRecord& stamp) { return stamp.run == "b"; });
  CHECK(!overlap(log).empty());
}

TEST_CASE("the overlap checker detects two jobs that run without a lock") {
  allow_concurrent_jobs(2);
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (const std::string name : {"a", "b"}) {
    runs.push_back(
        Launch({probe(), "enter", log, name, "await", dir.file("go"), "leave", log, name}).start());
  }
  REQUIRE(wait_until([&log] { return count(read_log(log), "enter") == 2; }));
  touch(dir.file("go"));
  for (Run& run : runs) CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(!overlap(read_log(log)).empty());
}

TEST_CASE("the overlap checker detects jobs under a wrapper that does not lock") {
  // If `timeout` passed the overlap check, the other tests would be vacuous.
  allow_concurrent_jobs(3);
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<Run> runs;
  for (const std::string name : {"a", "b", "c"}) {
    runs.push_back(Launch({"timeout", "60", probe(), "enter", log, name, "beat-until", log, name,
                           dir.file("go"), "leave", log, name})
                       .start());
  }
  REQUIRE(wait_until([&log] { return count(read_log(log), "enter") == 3; }));
  touch(dir.file("go"));
  for (Run& run : runs) CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(!overlap(read_log(log)).empty());
}

TEST_CASE("a process result distinguishes exit statuses from signals") {
  CHECK(Launch({"sh", "-c", "exit 137"}).run().termination == exit_with(137));
  CHECK(Launch({"sh", "-c", "kill -9 $$"}).run().termination == killed_by(SIGKILL));
}

TEST_CASE("output of any size is captured without a reader") {
  const ProcessResult result =
      Launch({"sh", "-c", "head -c 1000000 /dev/zero; head -c 500000 /dev/zero >&2"}).run();
  CHECK(result.out.size() == 1'000'000);
  CHECK(result.err.size() == 500'000);
}

TEST_CASE("a launched program starts with exactly the requested process state") {
  const TempDir dir;
  const std::string report = dir.file("report");
  const Pipe pipe;
  CHECK_EXIT(Launch({probe(), "report", report})
                 .env("A", "b")
                 .descriptor(7, pipe.writer.get())
                 .closed(1)
                 .cwd("/usr")
                 .umask(027)
                 .ignoring(SIGUSR1)
                 .blocking(SIGUSR2)
                 .run(),
             exit_with(0));
  const std::string text = read_file(report);
  CAPTURE(text);
  CHECK(text.find("fd 0 /dev/null\nfd 2 ") == 0);
  CHECK(contains(text, "fd 7 pipe:"));
  CHECK(!text.contains("\nfd 3 "));
  CHECK(contains(text, "cwd /usr\n"));
  CHECK(contains(text, "umask 27\n"));
  CHECK(contains(text, "ignored 10\nblocked 12\n"));
  CHECK(contains(text, "env A=b\n"));
}

TEST_CASE("a run that goes out of scope leaves nothing running") {
  const TempDir dir;
  const std::string log = dir.file("log");
  std::vector<pid_t> pids;
  {
    const Run run = Launch({probe(), "spawn", "daemon", log, "a", "spawn", "session", log, "a",
                            "beat-forever", log, "a"})
                        .start();
    REQUIRE(wait_until([&log] { return pids_of(read_log(log), "a").size() == 3; }));
    pids = pids_of(read_log(log), "a");
    CHECK(is_running(pids.front()));
  }
  kill_orphans();
  for (const pid_t pid : pids) CHECK(!is_running(pid));
}

/// Runs a test case of RR_FLAKY. Returns its exit followed by the cases that ran, in order.
std::string retry_outcome(const std::string& test_case) {
  const TempDir dir;
  const ProcessResult result =
      Launch({RR_FLAKY, "--test-case=" + test_case}).env("RR_FLAKY_LOG", dir.file("log")).run();
  return result.termination + ": " + read_file(dir.file("log"));
}

/// True if any of several attempts gives `expected`; a loaded machine may cause additional retries.
bool has_outcome_when_idle(const std::string& test_case, const std::string& expected) {
  constexpr int kMaxAttempts = 10;
  for (int i = 0; i < kMaxAttempts; ++i) {
    if (retry_outcome(test_case) == expected) return true;
  }
  return false;
}

TEST_CASE("a failed test is retried only if it was starved of CPU time") {
  CHECK(retry_outcome("passes") == exit_with(0) + ": passes\n");
  CHECK(retry_outcome("fails whenever*") == exit_with(1) + ": always\nalways\nalways\n");
  CHECK(retry_outcome("fails once*") == exit_with(0) + ": once\nonce\n");
  CHECK(has_outcome_when_idle("fails on an idle machine", exit_with(1) + ": calm\n"));
  CHECK(has_outcome_when_idle("fails o*", exit_with(1) + ": calm\nonce\n"));
}

TEST_CASE("a failed test is retried only if it depends on timing") {
  CHECK(retry_outcome("waits for a condition") == exit_with(0) + ": ran\nran\n");
  CHECK(retry_outcome("does not depend*") == exit_with(1) + ": pure\n");
  CHECK(retry_outcome("fails once*,does not depend*") == exit_with(1) + ": once\npure\n");
}

TEST_CASE("a failed test is retried if nothing shows an unintended overlap or repeat") {
  for (const std::string name : {"sees nothing unsafe", "sees two plain runs in turn",
                                 "sees what it has allowed", "sees a contender succeed after*"}) {
    CAPTURE(name);
    CHECK(retry_outcome(name) == exit_with(0) + ": ran\nran\n");
  }
}

TEST_CASE("a failed test is never retried after an unintended overlap or repeat") {
  for (const std::string name : {"sees an overlap", "sees a run enter twice",
                                 "sees a repeated fencing token", "sees a repeated occurrence",
                                 "sees two plain runs at once", "sees more repeats than allowed",
                                 "sees more jobs than allowed", "sees a contender succeed while*",
                                 "sees a run ignore stored data", "fails a safety check"}) {
    CAPTURE(name);
    CHECK(retry_outcome(name) == exit_with(1) + ": ran\n");
  }
}

TEST_CASE("a retry uses the same seed, which is printed and can be chosen") {
  const TempDir dir;
  Launch randomized({RR_FLAKY, "--test-case=is randomized"});
  randomized.env("RR_WHOLE", "1");
  const ProcessResult result = randomized.env("RR_FLAKY_LOG", dir.file("log")).run();
  const std::string seeds = read_file(dir.file("log"));
  const std::string first = seeds.substr(0, seeds.find('\n') + 1);
  CHECK(seeds == first + first + first);
  CHECK(contains(result.out, "RR_TEST_SEED=" + first));
  CHECK_EXIT(randomized.env("RR_TEST_SEED", "7").run(), exit_with(1));
  CHECK(read_file(dir.file("log")) == seeds + "7\n7\n7\n");
}

TEST_CASE("the default seed is constant in the quick run, and new in each run at full size") {
  const auto output_with = [](const std::vector<std::string>& variables) {
    return Launch({"env"})
        .args(variables)
        .args({RR_FLAKY, "--test-case=prints its seed"})
        .run()
        .out;
  };

  CHECK(contains(output_with({}), "RR_TEST_SEED=1\n"));
  CHECK(contains(output_with({"RR_TEST_SEED=7"}), "RR_TEST_SEED=7\n"));

  const std::string first = output_with({"RR_WHOLE=1"});
  CHECK(output_with({"RR_WHOLE=1"}) != first);
}

TEST_CASE("no test draws a seed of its own, which would change in a retry") {
  Launch search({"grep", "-rlE", "--include=*.cpp", "--include=*.h",
                 "random_[d]evice|\\bsrand(om)?\\(", "."});
  CHECK(search.cwd(RR_SOURCE_DIR "/tests").run().out == "./support/runner/runner.cpp\n");
}

TEST_CASE("a skipped test is named with the reason, and fails if RR_NO_SKIP is set") {
  CHECK(retry_outcome("is skipped") == exit_with(77) + ": ");
  CHECK(retry_outcome("is skipped,passes") == exit_with(0) + ": passes\n");
  Launch skipped({RR_FLAKY, "--test-case=is skipped"});
  CHECK(contains(skipped.run().out,
                 "requires a missing tool: tests/e2e/harness/flaky.cpp: is skipped\n"));
  CHECK_EXIT(skipped.env("RR_NO_SKIP", "1").run(), exit_with(1));
}

TEST_CASE("the summary counts each skipped test once, by reason, and names the full list") {
  const TempDir directory;
  const std::string list = directory.file("skipped");
  Launch summary({RR_SOURCE_DIR "/scripts/lib/summarize-tests", directory.path()});
  const ProcessResult without_skips = summary.run();
  CHECK_EXIT(without_skips, exit_with(0));
  CHECK(without_skips.out.empty());

  directory.write("skipped", "root\tb\nIPv6\tc\nroot\ta\nroot\tb\n");
  const ProcessResult result = summary.run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.out, list + "):\n      2 root\n      1 IPv6\n"));
  CHECK(read_file(list) == "IPv6\tc\nroot\ta\nroot\tb\n");
}

TEST_CASE("the summary shows the first failure of each retried test, with its values and context") {
  const TempDir dir;
  // A test logs its retries next to its executable.
  std::filesystem::copy_file(RR_FLAKY, dir.file("flaky"));
  CHECK_EXIT(Launch({dir.file("flaky"), "--test-case=recovers*"})
                 .env("RR_FLAKY_LOG", dir.file("log"))
                 .env("RR_TEST_SEED", "7")
                 .run(),
             exit_with(0));

  const std::string summary =
      Launch({RR_SOURCE_DIR "/scripts/lib/summarize-tests", dir.path()}).run().out;
  CAPTURE(summary);
  CHECK(contains(summary, "flaky.cpp: \"recovers from two failed checks\" waited "));
  CHECK(contains(summary, "RR_TEST_SEED=7:\n    tests/e2e/harness/flaky.cpp:"));
  CHECK(contains(summary,
                 ": CHECK( runs == 2 )\n    values: 1 == 2\n    subcase: a subcase\n"
                 "    logged: two\n    lines\n"));
  CHECK_FALSE(contains(summary, "runs > 1"));
  CHECK(contains(summary, ": gave up\n"));
  CHECK(contains(summary, "    exception: out of luck\n"));
}

TEST_CASE("a test that evaluates no assertion fails") {
  const ProcessResult result = Launch({RR_FLAKY, "--test-case=checks nothing"}).run();
  CHECK_EXIT(result, exit_with(1));
  CHECK(contains(result.out, "this test has checked nothing"));
}

TEST_CASE("a test that crashes while its failure is printed does not hang") {
  CHECK_EXIT(Launch({RR_FLAKY, "--test-case=crashes*"}).run(), killed_by(SIGABRT));
}

TEST_CASE("the strace parser distinguishes unfinished system calls from completed ones") {
  const TempDir dir;
  const std::string log = dir.write("log",
                                    "7 kill(9, SIGTERM <unfinished ...>\n"
                                    "8 waitid(P_PIDFD, 5,  <unfinished ...>\n"
                                    "7 <... kill resumed>) = 0\n"
                                    "8 +++ killed by SIGKILL +++\n"
                                    "7 +++ exited with 0 +++\n");
  const std::vector<TracedCall> calls = read_strace(log);
  REQUIRE(calls.size() == 4);
  CHECK(calls[0].text == "kill(9, SIGTERM <unfinished ...>) = 0");
  CHECK(!calls[0].unfinished);
  CHECK(calls[1].name == "waitid");
  CHECK(calls[1].unfinished);
}

TEST_CASE("a zombie does not count as running") {
  Run run = Launch({"true"}).start();
  CHECK(wait_until([&run] { return !is_running(run.pid()); }));
  CHECK(process_stat(run.pid())->state == 'Z');
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("a test server can be queried, paused, killed and restarted empty on the same port") {
  RedisServer server;
  server.set("k", "v");
  CHECK(server.get("k") == "v");
  CHECK(server.pttl("k") == -1);
  CHECK(server.pttl("none") == -2);
  server.reset_counters();
  server.get("k");
  CHECK(server.calls("get") == 1);
  CHECK(server.other_clients() == 0);
  const std::uint16_t port = server.port();
  server.pause();
  server.resume();
  CHECK(server.get("k") == "v");
  server.kill9();
  server.restart();
  CHECK(server.port() == port);
  CHECK(server.keys().empty());
}

TEST_CASE("the port of a stopped test server refuses connections, but is not free") {
  RedisServer server;
  server.kill9();
  CHECK(!connect_to_loopback(server.port()));

  const UniqueFd other(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  REQUIRE(other.get() >= 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = ::htons(server.port());
  address.sin_addr.s_addr = ::htonl(INADDR_LOOPBACK);
  CHECK(::bind(other.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == -1);
}

TEST_CASE("a test server with a password rejects unauthenticated clients") {
  RedisServer server({{}, "s3cret", 0});
  CHECK(server.keys().empty());
  CHECK(Launch({"redis-cli", "-p", std::to_string(server.port()), "get", "x"})
            .run()
            .out.find("NOAUTH") == 0);
}

}  // namespace
}  // namespace redlock::test
