// Keeps the first failure of the running test case as text, because ctest discards the output of a
// test that passes on a retry.
#pragma once

#include <doctest/doctest.h>

#include <sstream>
#include <string>
#include <vector>

#include "support/runner/listener.h"

namespace redlock::test {

class FailureRecorder : public Listener {
 public:
  void test_case_start(const doctest::TestCaseData&) override { first_failure_.clear(); }
  void subcase_start(const doctest::SubcaseSignature& subcase) override {
    subcases_.emplace_back(subcase.m_name.c_str());
  }
  void subcase_end() override { subcases_.pop_back(); }

  void log_assert(const doctest::AssertData& check) override {
    if (!check.m_failed) return;
    record(location(check.m_file, check.m_line) + doctest::assertString(check.m_at) + "( " +
           check.m_expr +
           " )\nvalues: " + (check.m_threw ? check.m_exception : check.m_decomp).c_str());
  }
  void log_message(const doctest::MessageData& message) override {
    if ((message.m_severity & doctest::assertType::is_warn) != 0) return;
    record(location(message.m_file, message.m_line) + message.m_string.c_str());
  }
  void test_case_exception(const doctest::TestCaseException& exception) override {
    record(std::string("exception: ") + exception.error_string.c_str());
  }

 protected:
  /// The failed check with its values and context, in several lines; empty if none has failed.
  const std::string& first_failure() const { return first_failure_; }

 private:
  static std::string location(const char* file, int line) {
    return std::string(file) + ":" + std::to_string(line) + ": ";
  }

  void record(const std::string& failure) {
    if (!first_failure_.empty()) return;

    std::ostringstream text;
    text << failure;
    for (const std::string& subcase : subcases_) text << "\nsubcase: " << subcase;
    for (int i = 0; i < get_num_active_contexts(); ++i) {
      text << "\nlogged: ";
      get_active_contexts()[i]->stringify(&text);
    }
    first_failure_ = text.str();
  }

  std::vector<std::string> subcases_;
  std::string first_failure_;
};

}  // namespace redlock::test
