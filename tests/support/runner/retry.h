// What the running test case has done that decides whether support/runner/runner.cpp may retry it
// after a failure. The fixtures report most of it, so that a test rarely has to.
#pragma once

#include <atomic>
#include <cstddef>
#include <set>
#include <string_view>

namespace redlock::test {

/// Reset before each test case. Atomic, because fixtures have threads.
struct RetryConditions {
  std::atomic<bool> depends_on_timing{false};
  std::atomic<bool> forbidden{false};
  std::atomic<std::size_t> allowed_repeats{0};
  std::atomic<std::size_t> allowed_concurrent_jobs{1};
};

inline RetryConditions retry_conditions;

/// Declares that CPU starvation can make the running test case fail. No other case is retried.
/// Every function in support/base/wait.h calls this, and therefore so does starting a process.
inline void depends_on_timing() {
  retry_conditions.depends_on_timing = true;
}

/// Makes any failure of the running test case final, because it has observed an overlap or a repeat
/// that it did not intend. This does not itself fail the case.
inline void forbid_retry() {
  retry_conditions.forbidden = true;
}

/// Declares that from now on, a log of starts may have `total` entries that repeat an earlier one,
/// as after a failed attempt or --forget.
inline void allow_repeats(std::size_t total) {
  retry_conditions.allowed_repeats = total;
}

/// Declares that from now on, a log may show `jobs` at the same time, as with --slots.
inline void allow_concurrent_jobs(std::size_t jobs) {
  retry_conditions.allowed_concurrent_jobs = jobs;
}

/// Calls forbid_retry() if `starts`, in which `terminator` ends each entry, has more repeats than
/// allowed. An empty entry is a run without an occurrence, which is never a repeat.
inline void forbid_retry_if_repeated(std::string_view starts, char terminator) {
  std::set<std::string_view> seen;
  std::size_t repeats = 0;
  for (std::size_t end = 0; (end = starts.find(terminator)) != std::string_view::npos;) {
    if (end > 0 && !seen.insert(starts.substr(0, end)).second) ++repeats;
    starts.remove_prefix(end + 1);
  }

  if (repeats > retry_conditions.allowed_repeats) forbid_retry();
}

/// Calls forbid_retry() if `jobs`, which ran at the same time, are more than allowed.
inline void forbid_retry_if_concurrent(std::size_t jobs) {
  if (jobs > retry_conditions.allowed_concurrent_jobs) forbid_retry();
}

}  // namespace redlock::test

/// A CHECK whose failure is never retried. Use it to detect an overlap or a repeat by other means
/// than read_log(), OnceJob, Sandbox::ran() or CHECK_EXIT, which forbid the retry themselves.
/// The loss of a short lease must not be able to make the condition false.
#define CHECK_SAFETY(...)                                     \
  do {                                                        \
    if (!CHECK(__VA_ARGS__)) ::redlock::test::forbid_retry(); \
  } while (false)
