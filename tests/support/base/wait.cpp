#include "support/base/wait.h"

#include <algorithm>
#include <ctime>
#include <thread>

#include "support/runner/retry.h"

namespace redlock::test {
namespace {

/// Starts short because most conditions hold quickly, then grows because many tests poll at once.
milliseconds poll_interval(milliseconds waited) {
  return std::clamp(waited / 16, milliseconds(1), milliseconds(10));
}

}  // namespace

bool wait_until(Condition condition, milliseconds timeout) {
  const Stopwatch watch;
  do {
    if (condition()) return true;
    std::this_thread::sleep_for(poll_interval(watch.elapsed()));
  } while (watch.elapsed() < timeout);
  return condition();
}

bool holds_for(milliseconds duration, Condition condition) {
  const Stopwatch watch;
  do {
    if (!condition()) return false;
    std::this_thread::sleep_for(poll_interval(watch.elapsed()));
  } while (watch.elapsed() < duration);
  return true;
}

void sleep_for(milliseconds duration) {
  depends_on_timing();
  std::this_thread::sleep_for(duration);
}

std::int64_t boottime_ns() {
  depends_on_timing();
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

}  // namespace redlock::test
