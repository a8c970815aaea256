// Advances the wall clock by RR_AHEAD seconds. If RR_AHEAD_SINCE is set, the offset applies only
// while that file exists.
//
// With RR_SKIP_SLEEP, a sleep advances CLOCK_BOOTTIME instead of taking time. Timers then fire that
// much later, so use it only with servers that reply or fail at once.
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include <cstdlib>

namespace {

time_t skipped_seconds = 0;

time_t offset_seconds() {
  static const time_t seconds = std::atol(std::getenv("RR_AHEAD"));
  static const char* const since = std::getenv("RR_AHEAD_SINCE");
  return since == nullptr || ::access(since, F_OK) == 0 ? seconds : 0;
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  const long failed = ::syscall(SYS_clock_gettime, clock, now);
  if (failed == 0 && clock == CLOCK_REALTIME) now->tv_sec += offset_seconds();
  if (failed == 0 && clock == CLOCK_BOOTTIME) now->tv_sec += skipped_seconds;
  return static_cast<int>(failed);
}

extern "C" int nanosleep(const timespec* span, timespec* rest) {
  if (std::getenv("RR_SKIP_SLEEP") == nullptr)
    return static_cast<int>(::syscall(SYS_nanosleep, span, rest));

  skipped_seconds += span->tv_sec + 1;
  return 0;
}

extern "C" int gettimeofday(timeval* now, void*) noexcept {
  timespec precise{};
  ::clock_gettime(CLOCK_REALTIME, &precise);
  *now = {.tv_sec = precise.tv_sec, .tv_usec = precise.tv_nsec / 1000};
  return 0;
}
