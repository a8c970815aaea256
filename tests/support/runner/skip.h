// Skips a test case at run time, which doctest does not support, and reports the reason.
#pragma once

#include <string>

namespace redlock::test {

/// Something that a test requires from the machine. See support/runner/requirements.h.
struct Requirement {
  bool met = false;
  /// Completes the phrase "requires ...".
  std::string description;
  /// RR_NO_SKIP does not apply.
  bool may_always_skip = false;
};

/// Reports the running test case as skipped, on stdout and in the file `skipped` next to the
/// executable. If RR_NO_SKIP is set, fails the test case instead.
void report_skip(const Requirement& requirement);

/// True if at least one test case was started and all of them were skipped.
bool all_skipped();

}  // namespace redlock::test

/// Returns from the test case unless the requirement is met. Only the last SUBCASE may use this,
/// because doctest does not discover subcases after a return.
#define SKIP_UNLESS(requirement)                                    \
  do {                                                              \
    const ::redlock::test::Requirement rr_required = (requirement); \
    if (!rr_required.met) {                                         \
      ::redlock::test::report_skip(rr_required);                    \
      return;                                                       \
    }                                                               \
  } while (false)
