// Test cases that fail or are skipped on purpose, to test the runner. harness_test.cpp selects them
// by name and reads the file RR_FLAKY_LOG to see which ones ran.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string>

#include "support/skip.h"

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

TEST_CASE("fails on an idle machine") {
  log_run("calm");
  CHECK(false);
}

TEST_CASE("fails once, under CPU starvation, \\ and then passes") {
  const bool first = log_run("once") == 1;
  if (first) stall();
  CHECK(!first);
}

TEST_CASE("fails whenever it is starved of CPU") {
  log_run("always");
  stall();
  CHECK(false);
}

std::string crash() {
  std::abort();
}

TEST_CASE("crashes while its failure is printed") {
  INFO(crash());
  CHECK(false);
}

TEST_CASE("is skipped") {
  SKIP_UNLESS((redlock::test::Requirement{false, "a missing tool"}));
  log_run("not skipped");
}

TEST_CASE("passes") {
  log_run("passes");
}

}  // namespace
