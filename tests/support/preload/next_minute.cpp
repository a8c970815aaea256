// Starts cron's clock at RR_TIME (Unix time) and skips its first sleep, so that the next minute
// begins immediately.
#include <time.h>

#include <cstdlib>

namespace {

time_t skipped = 0;

time_t seconds(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return now.tv_sec;
}

}  // namespace

extern "C" time_t time(time_t* copy) noexcept {
  static const time_t begin = std::atol(std::getenv("RR_TIME")) - seconds(CLOCK_BOOTTIME);
  const time_t now = begin + seconds(CLOCK_BOOTTIME) + skipped;
  if (copy != nullptr) *copy = now;
  return now;
}

extern "C" unsigned sleep(unsigned duration) {
  if (skipped == 0) {
    skipped = duration;
    return 0;
  }
  timespec remaining{.tv_sec = duration, .tv_nsec = 0};
  return ::nanosleep(&remaining, &remaining) == 0 ? 0 : static_cast<unsigned>(remaining.tv_sec);
}
