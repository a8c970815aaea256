// Test cases that fail or are skipped on purpose, to test the runner. runner_and_fixtures_test.cpp
// selects them by name and reads the file RR_FLAKY_LOG to see which ones ran.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <stdexcept>
#include <string>

#include "e2e/once_job.h"
#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/runner/retry.h"
#include "support/runner/seed.h"
#include "support/runner/skip.h"

namespace redlock::test {
namespace {

/// Appends `line` to the log and returns how often it occurs there.
int log_run(const std::string& line) {
  const char* const log = std::getenv("RR_FLAKY_LOG");
  REQUIRE(log != nullptr);
  std::ofstream(log, std::ios::app) << line << std::endl;
  std::ifstream all(log);
  int count = 0;
  for (std::string each; std::getline(all, each);) count += each == line ? 1 : 0;
  return count;
}

/// Simulates CPU starvation by stopping all threads of this process briefly.
void stall() {
  const pid_t self = ::getpid();
  const pid_t helper = ::fork();
  if (helper == 0) {
    ::kill(self, SIGSTOP);
    ::usleep(200'000);
    ::kill(self, SIGCONT);
    ::_exit(0);
  }
  // The helper may be delayed too; only its exit proves that the stall has happened.
  ::waitpid(helper, nullptr, 0);
}

/// Fails under CPU starvation, but would pass in a retry.
void fail_once(const std::string& line) {
  const bool first = log_run(line) == 1;
  if (first) stall();
  CHECK(!first);
}

/// Reads a job log with these lines.
JobLog job_log_of(const std::string& lines) {
  const TempDir dir;
  return read_log(dir.write("log", lines));
}

TEST_CASE("checks nothing") {}

TEST_CASE("fails on an idle machine") {
  depends_on_timing();
  log_run("calm");
  CHECK(false);
}

TEST_CASE("fails once, under CPU starvation, \\ and then passes") {
  depends_on_timing();
  fail_once("once");
}

TEST_CASE("fails whenever it is starved of CPU") {
  depends_on_timing();
  log_run("always");
  stall();
  CHECK(false);
}

/// Stalls, and returns how often the case `name` has run.
int count_starved_runs(const std::string& name) {
  depends_on_timing();
  stall();
  return log_run(name);
}

TEST_CASE("recovers from two failed checks") {
  SUBCASE("a subcase") {
    const int runs = count_starved_runs("checks");
    MESSAGE("not a failure");
    INFO("two\nlines");
    CHECK(runs == 2);
    CHECK(runs > 1);
  }
}

TEST_CASE("recovers from FAIL") {
  if (count_starved_runs("fail") == 1) FAIL("gave up");
  CHECK(true);
}

TEST_CASE("recovers from an exception") {
  if (count_starved_runs("exception") == 1) throw std::runtime_error("out of luck");
  CHECK(true);
}

TEST_CASE("is randomized") {
  depends_on_timing();
  log_run(std::to_string(test_seed()));
  stall();
  CHECK(false);
}

TEST_CASE("prints its seed") {
  CHECK(test_seed() > 0);
}

TEST_CASE("waits for a condition") {
  CHECK(wait_until([] { return true; }));
  fail_once("ran");
}

TEST_CASE("does not depend on timing") {
  fail_once("pure");
}

TEST_CASE("sees nothing unsafe") {
  depends_on_timing();
  CHECK(fencing_violation(job_log_of("enter a 1 10 1\nleave a 1 20 0\nenter b 2 30 2\n")) == "");
  CHECK_SAFETY(true);
  const RedisServer server;
  const OnceJob job(server);
  for (const char* id : {"x", "x", "y"}) job.run(id);
  fail_once("ran");
}

TEST_CASE("sees an overlap") {
  depends_on_timing();
  job_log_of("enter a 1 10 1\nenter b 2 20 2\nleave a 1 30 0\n");
  fail_once("ran");
}

TEST_CASE("sees a run enter twice") {
  depends_on_timing();
  job_log_of("enter a 1 10 1\nenter a 2 20 2\n");
  fail_once("ran");
}

TEST_CASE("sees a repeated fencing token") {
  depends_on_timing();
  fencing_violation(job_log_of("enter a 1 10 1\nenter b 2 20 1\n"));
  fail_once("ran");
}

TEST_CASE("sees a repeated occurrence") {
  const RedisServer server;
  const OnceJob job(server);
  job.run("x", "false");
  job.retry("x", "false");
  fail_once("ran");
}

TEST_CASE("sees two plain runs in turn") {
  const RedisServer server;
  const OnceJob job(server);
  for (int i = 0; i < 2; ++i) job.launch({}).run();
  fail_once("ran");
}

TEST_CASE("sees two plain runs at once") {
  RedisServer server;
  const OnceJob job(server);
  const Run holder = job.hold({"--ttl", "1h"});
  server.del(kJobKey);
  job.launch({}).run();
  fail_once("ran");
}

TEST_CASE("sees what it has allowed") {
  depends_on_timing();
  allow_repeats(1);
  allow_concurrent_jobs(2);
  forbid_retry_if_repeated("x;y;x;", ';');
  job_log_of("enter a 1 10 1\nenter b 2 20 2\nenter a 3 30 3\n");
  fail_once("ran");
}

TEST_CASE("sees more repeats than allowed") {
  depends_on_timing();
  allow_repeats(1);
  forbid_retry_if_repeated("x;y;x;y;", ';');
  fail_once("ran");
}

TEST_CASE("sees more jobs than allowed") {
  depends_on_timing();
  allow_concurrent_jobs(2);
  job_log_of("enter a 1 10 1\nenter b 2 20 2\nenter c 3 30 3\nleave a 1 40 0\nleave b 2 40 0\n");
  fail_once("ran");
}

TEST_CASE("sees a contender succeed while the job runs") {
  count_starved_runs("ran");
  RedisServer server;
  const OnceJob job(server);
  const Run holder = job.hold({"--ttl", "1h"});
  server.del(kJobKey);
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(75));
}

TEST_CASE("sees a contender succeed after a stalled holder has stopped its job") {
  if (count_starved_runs("ran") > 1) return;

  const RedisServer server;
  const Run holder = redlock(server, {"--ttl", "1s", "job", "sleep", "100"}).start();
  const pid_t command = holder.command();
  holder.signal(SIGSTOP);
  REQUIRE(wait_until([command] { return !is_running(command); }));
  CHECK_EXIT(redlock(server, {"-w", "1m", "job", "true"}).run(), exit_with(75));
}

TEST_CASE("sees a run ignore stored data") {
  count_starved_runs("ran");
  CHECK_REFUSED(Launch({"true"}).run());
}

TEST_CASE("fails a safety check") {
  depends_on_timing();
  log_run("ran");
  stall();
  CHECK_SAFETY(false);
}

std::string crash() {
  std::abort();
}

TEST_CASE("crashes while its failure is printed") {
  INFO(crash());
  CHECK(false);
}

TEST_CASE("is skipped") {
  SKIP_UNLESS((Requirement{false, "a missing tool"}));
  log_run("not skipped");
}

TEST_CASE("passes") {
  log_run("passes");
}

}  // namespace
}  // namespace redlock::test
