#include "support/runner/skip.h"

#include <doctest/doctest.h>

#include <cstdlib>
#include <fstream>
#include <iostream>
#include <vector>

#include "support/runner/listener.h"
#include "support/runner/machine.h"

namespace redlock::test {
namespace {

/// The names of the running test's file, test case and subcases.
std::vector<std::string> running_test;
/// Each entry into a test case counts, so a skipped subcase does not hide the others.
int entered = 0;
int skipped = 0;

struct RunningTestTracker : Listener {
  explicit RunningTestTracker(const doctest::ContextOptions&) {}
  void test_case_start(const doctest::TestCaseData& test) override {
    running_test = {test.m_file.c_str(), test.m_name};
    ++entered;
  }
  void test_case_reenter(const doctest::TestCaseData&) override { ++entered; }
  void subcase_start(const doctest::SubcaseSignature& subcase) override {
    running_test.emplace_back(subcase.m_name.c_str());
  }
  void subcase_end() override { running_test.pop_back(); }
};

REGISTER_LISTENER("running_test_tracker", 1, RunningTestTracker);

}  // namespace

void report_skip(const Requirement& requirement) {
  const bool may_skip = requirement.may_always_skip || std::getenv("RR_NO_SKIP") == nullptr;
  CHECK_MESSAGE(may_skip, "RR_NO_SKIP is set, but this test requires " << requirement.description);
  if (!may_skip) return;
  ++skipped;
  std::string name;
  for (const std::string& part : running_test) name += (name.empty() ? "" : ": ") + part;
  std::cout << "Skipped, requires " << requirement.description << ": " << name << std::endl;
  // scripts/lib/summarize-tests shows this file. One write per line, because tests run in parallel.
  std::ofstream(executable_directory() + "/skipped", std::ios::app)
      << requirement.description + '\t' + name + '\n';
}

bool all_skipped() {
  return skipped > 0 && skipped == entered;
}

}  // namespace redlock::test
