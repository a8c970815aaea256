// Polling and clock helpers. Synchronize with wait_until(), never with a fixed sleep.
// Using any of them makes a test case eligible for a retry: see support/runner/retry.h.
#pragma once

#include <chrono>
#include <cstdint>

namespace redlock::test {

using std::chrono::milliseconds;

/// Long enough for a heavily loaded machine.
constexpr milliseconds kWaitTimeout{20'000};
/// For a program that needs seconds of CPU time, of which the parallel tests leave it only a share.
constexpr milliseconds kComputeTimeout{300'000};

/// A reference to a callable that returns bool, for use as a parameter. It replaces std::function,
/// which generates a dozen functions for each of the tests' many lambdas.
class Condition {
 public:
  template <class Callable>
  Condition(const Callable& callable)  // NOLINT(google-explicit-constructor)
      : callable_(&callable), call_([](const void* erased) -> bool {
          return (*static_cast<const Callable*>(erased))();
        }) {}

  bool operator()() const { return call_(callable_); }

 private:
  const void* callable_;
  bool (*call_)(const void*);
};

/// Polls every few milliseconds. Returns false if `condition` is not true within `timeout`.
[[nodiscard]] bool wait_until(Condition condition, milliseconds timeout = kWaitTimeout);

/// True if `condition` holds at every poll during `duration`.
[[nodiscard]] bool holds_for(milliseconds duration, Condition condition);

/// Sleeps. Use only where the passage of time is part of the scenario.
void sleep_for(milliseconds duration);

/// Nanoseconds on CLOCK_BOOTTIME, the clock of the job log.
std::int64_t boottime_ns();

/// Time since construction.
class Stopwatch {
 public:
  milliseconds elapsed() const { return milliseconds((boottime_ns() - start_) / 1'000'000); }

 private:
  std::int64_t start_ = boottime_ns();
};

}  // namespace redlock::test
