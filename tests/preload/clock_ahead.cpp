// Advances the wall clock by RR_AHEAD seconds. If RR_AHEAD_SINCE is set, the offset applies only
// while that file exists.
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include <cstdlib>

namespace {

time_t offset_seconds() {
  static const time_t seconds = std::atol(std::getenv("RR_AHEAD"));
  static const char* const since = std::getenv("RR_AHEAD_SINCE");
  return since == nullptr || ::access(since, F_OK) == 0 ? seconds : 0;
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  const long failed = ::syscall(SYS_clock_gettime, clock, now);
  if (failed == 0 && clock == CLOCK_REALTIME) now->tv_sec += offset_seconds();
  return static_cast<int>(failed);
}

extern "C" int gettimeofday(timeval* now, void*) noexcept {
  timespec precise{};
  ::clock_gettime(CLOCK_REALTIME, &precise);
  *now = {.tv_sec = precise.tv_sec, .tv_usec = precise.tv_nsec / 1000};
  return 0;
}
