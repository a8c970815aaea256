// What the running test case has done that decides whether support/runner.cpp may retry it after a
// failure. The fixtures report most of it, so that a test rarely has to.
#pragma once

#include <atomic>
#include <set>
#include <string_view>

namespace redlock::test {

/// Reset before each test case. Atomic, because fixtures have threads.
struct RetryConditions {
  std::atomic<bool> depends_on_timing{false};
  std::atomic<bool> forbidden{false};
};

inline RetryConditions retry_conditions;

/// Declares that CPU starvation can make the running test case fail. No other case is retried.
/// Every function in support/wait.h calls this, and therefore so does starting a process.
inline void depends_on_timing() {
  retry_conditions.depends_on_timing = true;
}

/// Makes any failure of the running test case final, because it has observed two jobs at the same
/// time or a job that ran again. That may be intended, so it does not itself fail the case.
inline void forbid_retry() {
  retry_conditions.forbidden = true;
}

/// Calls forbid_retry() if `starts`, in which `terminator` ends each entry, has two equal entries.
inline void forbid_retry_if_repeated(std::string_view starts, char terminator) {
  std::set<std::string_view> seen;
  for (std::size_t end = 0; (end = starts.find(terminator)) != std::string_view::npos;) {
    if (!seen.insert(starts.substr(0, end)).second) forbid_retry();
    starts.remove_prefix(end + 1);
  }
}

}  // namespace redlock::test

/// A CHECK whose failure is never retried. Use it to detect an overlap or a repeat by other means
/// than read_log(), OnceJob, Sandbox::ran() or CHECK_EXIT, which forbid the retry themselves.
#define CHECK_SAFETY(...)                                     \
  do {                                                        \
    if (!CHECK(__VA_ARGS__)) ::redlock::test::forbid_retry(); \
  } while (false)
