#include "os/clock.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>

#include "base/assert.h"
#include "base/wall_time.h"

namespace redlock::os {
namespace {

std::int64_t read_ns(clockid_t clock) {
  timespec now{};
  RR_ASSERT(::clock_gettime(clock, &now) == 0);
  return std::int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

}  // namespace

TimePoint boot_now() {
  return TimePoint::from_ns(read_ns(CLOCK_BOOTTIME));
}

WallTimeMs wall_now_ms() {
  return from_unix_ms(read_ns(CLOCK_REALTIME) / 1'000'000);
}

WallTime wall_now() {
  return whole_seconds(wall_now_ms());
}

UniqueFd make_timer() {
  return UniqueFd(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
}

void set_timer(int timer, TimePoint when) {
  itimerspec spec{};
  if (!when.is_never()) {
    // Use at least 1 ns, because an absolute time of zero would disarm the timer.
    const std::int64_t ns = std::max<std::int64_t>(when.ns(), 1);
    spec.it_value.tv_sec = ns / 1'000'000'000;
    spec.it_value.tv_nsec = ns % 1'000'000'000;
  }
  RR_ASSERT(::timerfd_settime(timer, TFD_TIMER_ABSTIME, &spec, nullptr) == 0);
}

bool clear_timer(int timer) {
  std::uint64_t expirations = 0;
  return ::read(timer, &expirations, sizeof expirations) > 0;
}

}  // namespace redlock::os
