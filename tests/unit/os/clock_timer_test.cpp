#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/timerfd.h>

#include "base/unique_fd.h"
#include "os/clock.h"

namespace redlock::os {
namespace {

/// Whether the timer becomes readable within `limit_ms`.
bool fires(const UniqueFd& timer, int limit_ms) {
  pollfd polled{timer.get(), POLLIN, 0};
  return ::poll(&polled, 1, limit_ms) == 1;
}

constexpr int kNoWait = 0;
constexpr int kTimerTimeoutMs = 20'000;

TEST_CASE("a new timer is disarmed, close-on-exec and non-blocking") {
  const UniqueFd timer = make_timer();
  REQUIRE(timer);
  CHECK(!fires(timer, kNoWait));
  CHECK(!clear_timer(timer.get()));  // would hang if it could block
  CHECK((::fcntl(timer.get(), F_GETFD) & FD_CLOEXEC) != 0);
}

TEST_CASE("a timer fires at its deadline, or immediately if that has passed") {
  const UniqueFd timer = make_timer();
  const TimePoint ahead = boot_now() + Duration::milliseconds(20);
  set_timer(timer.get(), ahead);
  CHECK(fires(timer, kTimerTimeoutMs));
  CHECK(boot_now() >= ahead);
  for (const TimePoint expired : {TimePoint::past(), TimePoint::from_ns(-1), TimePoint::from_ns(0),
                                  TimePoint::from_ns(1), boot_now()}) {
    CAPTURE(expired.ns());
    set_timer(timer.get(), TimePoint::never());
    set_timer(timer.get(), expired);
    CHECK(fires(timer, kTimerTimeoutMs));
  }
}

TEST_CASE("a timer is one-shot and uses absolute CLOCK_BOOTTIME") {
  const UniqueFd timer = make_timer();
  set_timer(timer.get(), boot_now() + Duration::seconds(100));
  itimerspec left{};
  REQUIRE(::timerfd_gettime(timer.get(), &left) == 0);
  const auto rest =
      Duration::seconds(left.it_value.tv_sec) + Duration::nanoseconds(left.it_value.tv_nsec);
  CHECK(rest <= Duration::seconds(100));
  CHECK(rest > Duration::seconds(80));
  CHECK(left.it_interval.tv_sec == 0);
  CHECK(left.it_interval.tv_nsec == 0);
}

TEST_CASE("never() disarms a timer whether or not it has fired") {
  const UniqueFd timer = make_timer();
  set_timer(timer.get(), TimePoint::past());
  REQUIRE(fires(timer, kTimerTimeoutMs));
  set_timer(timer.get(), TimePoint::never());
  CHECK(!fires(timer, kNoWait));
  set_timer(timer.get(), boot_now() + Duration::milliseconds(1));
  set_timer(timer.get(), TimePoint::never());
  CHECK(!fires(timer, 20));
}

TEST_CASE("clear_timer consumes and reports an expiration") {
  const UniqueFd timer = make_timer();
  set_timer(timer.get(), TimePoint::past());
  REQUIRE(fires(timer, kTimerTimeoutMs));
  CHECK(clear_timer(timer.get()));
  CHECK(!fires(timer, kNoWait));
  CHECK(!clear_timer(timer.get()));
  set_timer(timer.get(), TimePoint::past());
  CHECK(fires(timer, kTimerTimeoutMs));
}

}  // namespace
}  // namespace redlock::os
