// The main() of every test executable, and the only compilation of doctest itself.
//
// If a test case depends on timing, its failure under CPU starvation is inconclusive. The case is
// then retried up to twice, with the same seed and with no other tests running. Every other failure
// is final, and so is one that follows an unintended overlap or repeat: see support/runner/retry.h.
//
// A test case that ends without having evaluated an assertion fails, because it cannot detect a
// bug.
#define DOCTEST_CONFIG_IMPLEMENT
// Only one thread asserts. With doctest's mutex, a crash while printing a failure would deadlock.
#define DOCTEST_CONFIG_NO_MULTITHREADING
#include <doctest/doctest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <random>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "support/runner/failure_recorder.h"
#include "support/runner/machine.h"
#include "support/runner/retry.h"
#include "support/runner/seed.h"
#include "support/runner/skip.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

/// SKIP_RETURN_CODE in CMakeLists.txt.
constexpr int kSkippedStatus = 77;
constexpr int kMaxRetries = 2;
/// Environment variable that passes the retry count to the new process.
constexpr const char* kRetriesVariable = "RR_TEST_REPEATS";
/// Environment variable that holds test_seed(). A retry inherits it.
constexpr const char* kSeedVariable = "RR_TEST_SEED";
/// Above any scheduling delay on an idle machine, but small enough that tests tolerate the dozen or
/// so delays involved in starting a job.
constexpr std::chrono::milliseconds kMaxIdleDelay{10};

struct Failure {
  std::string test_case;
  std::string file;
  std::chrono::milliseconds waited;
  std::string first_failure;
};

std::uint64_t seed = 0;
bool has_final_failure = false;
/// Failures that CPU starvation may have caused.
std::vector<Failure> starved_failures;

struct FailureClassifier : FailureRecorder {
  explicit FailureClassifier(const doctest::ContextOptions&) {}
  void test_case_start(const doctest::TestCaseData& test) override {
    FailureRecorder::test_case_start(test);
    test_ = &test;
    retry_conditions.depends_on_timing = false;
    retry_conditions.forbidden = false;
    reset_allowances();
    (void)monitor_.take_max_delay();
    (void)take_child_delays();
  }
  /// Each subcase runs the case from its start.
  void test_case_reenter(const doctest::TestCaseData&) override { reset_allowances(); }
  void test_case_end(const doctest::CurrentTestCaseStats& result) override {
    const std::chrono::milliseconds waited =
        std::max(monitor_.take_max_delay(), take_child_delays());
    if (result.testCaseSuccess && result.numAssertsCurrentTest == 0) {
      std::cout << "ERROR: this test has checked nothing: " << test_->m_name << std::endl;
      has_final_failure = true;
    }
    if (retry_conditions.forbidden) {
      std::cout << "No retry is allowed after an overlap or a repeat: " << test_->m_file << ": "
                << test_->m_name << std::endl;
    }
    if (result.testCaseSuccess) return;
    if (waited < kMaxIdleDelay || !retry_conditions.depends_on_timing ||
        retry_conditions.forbidden) {
      has_final_failure = true;
      return;
    }
    starved_failures.push_back({test_->m_name, test_->m_file.c_str(), waited, first_failure()});
  }

 private:
  static void reset_allowances() {
    allow_repeats(0);
    allow_concurrent_jobs(1);
  }

  SchedulingMonitor monitor_;
  const doctest::TestCaseData* test_ = nullptr;
};

REGISTER_LISTENER("failure_classifier", 1, FailureClassifier);

/// The doctest option that selects exactly these test cases.
std::string filter(const std::vector<Failure>& failures) {
  std::string option = "--test-case=";
  for (const Failure& failure : failures) {
    for (const char c : failure.test_case) {
      if (c == ',' || c == '\\') option += '\\';
      option += c;
    }
    option += ',';
  }
  return option;
}

/// Appends to the file that scripts/lib/summarize-tests shows.
void log_retry(const Failure& failure) {
  std::ostringstream entry;
  entry << failure.file << ": \"" << failure.test_case << "\" waited " << failure.waited.count()
        << " ms for a CPU, with " << kSeedVariable << '=' << seed << ":\n";
  std::istringstream lines(failure.first_failure);
  for (std::string line; std::getline(lines, line);) entry << "    " << line << '\n';

  // One write per entry, because tests run in parallel.
  std::ofstream(executable_directory() + "/retried", std::ios::app) << entry.str();
}

/// Re-executes this program to retry the starved test cases. Returns only if exec fails.
void retry(char** argv, int times) {
  for (const Failure& failure : starved_failures) log_retry(failure);

  std::string only = filter(starved_failures);
  std::vector<char*> args;
  for (; *argv != nullptr; ++argv) args.push_back(*argv);
  args.push_back(only.data());
  args.push_back(nullptr);
  ::setenv(kRetriesVariable, std::to_string(times).c_str(), 1);
  ::execv("/proc/self/exe", args.data());
}

/// The quick run should fail only because of the change under test, so the search for new cases is
/// left to the full size.
std::uint64_t default_seed() {
  return is_full_size() ? std::uint64_t{std::random_device()()} + 1 : 1;
}

int run(int argc, char** argv) {
  const char* const given = std::getenv(kRetriesVariable);
  const int retries = given == nullptr ? 0 : std::atoi(given);
  ::unsetenv(kRetriesVariable);
  if (std::getenv(kSeedVariable) == nullptr) {
    ::setenv(kSeedVariable, std::to_string(default_seed()).c_str(), 1);
  }
  seed = std::stoull(std::getenv(kSeedVariable));

  if (retries > 0) {
    lock_machine_exclusively();
  } else {
    lock_machine_shared();
  }
  const int status = doctest::Context(argc, argv).run();
  if (has_final_failure) return EXIT_FAILURE;
  if (status == 0 && all_skipped()) return kSkippedStatus;
  if (status == 0 || starved_failures.empty()) return status;
  if (retries == kMaxRetries) {
    std::cout << "All attempts failed, each under CPU contention." << std::endl;
    return status;
  }
  std::cout << "CPU contention detected: retrying the failed tests in isolation." << std::endl;
  retry(argv, retries + 1);
  return status;
}

}  // namespace

std::uint64_t test_seed() {
  static bool is_printed = false;
  if (!std::exchange(is_printed, true)) std::cout << kSeedVariable << '=' << seed << std::endl;
  return seed;
}

}  // namespace redlock::test

int main(int argc, char** argv) {
  return redlock::test::run(argc, argv);
}
