#include "os/event_loop.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "os/clock.h"

namespace redlock::os {

EventLoop::EventLoop() {
  reopen_timer();
}

void EventLoop::reopen_timer() {
  timer_ = make_timer();
  armed_for_ = TimePoint::never();
  if (!timer_) throw std::system_error(errno, std::generic_category(), "timerfd");
}

EventLoop::Watch* EventLoop::find(int fd) {
  const auto it = std::ranges::find(watches_, fd, &Watch::fd);
  return it == watches_.end() ? nullptr : &*it;
}

void EventLoop::watch(int fd, Readiness interest, Callback callback) {
  if (Watch* known = find(fd)) {
    known->interest = interest;
    known->callback = std::move(callback);
    return;
  }
  watches_.push_back({fd, interest, std::move(callback)});
}

void EventLoop::set_interest(int fd, Readiness interest) {
  Watch* known = find(fd);
  RR_ASSERT(known != nullptr);
  known->interest = interest;
}

void EventLoop::unwatch(int fd) {
  std::erase_if(watches_, [fd](const Watch& watch) { return watch.fd == fd; });
}

TimePoint EventLoop::now() {
  return boot_now();
}

TimePoint EventLoop::next_alarm() const {
  TimePoint next = TimePoint::never();
  for (const Alarm* alarm : alarms_) next = std::min(next, alarm->when_);
  return next;
}

void EventLoop::wait_until(TimePoint deadline) {
  const TimePoint wakeup = std::min(deadline, next_alarm());
  if (wakeup != armed_for_) set_timer(timer_.get(), wakeup);
  armed_for_ = wakeup;

  std::vector<pollfd> polled;
  polled.reserve(watches_.size() + 1);
  polled.push_back({timer_.get(), POLLIN, 0});
  for (const Watch& watch : watches_) {
    if (!watch.interest.readable && !watch.interest.writable) continue;
    const int events =
        (watch.interest.readable ? POLLIN : 0) | (watch.interest.writable ? POLLOUT : 0);
    polled.push_back({watch.fd, static_cast<short>(events), 0});
  }

  const long ready = TEMP_FAILURE_RETRY(::poll(polled.data(), polled.size(), -1));
  RR_ASSERT(ready >= 0);

  if (polled.front().revents != 0 && clear_timer(timer_.get())) armed_for_ = TimePoint::never();
  polled.erase(polled.begin());
  dispatch(polled);
  fire_alarms();
}

void EventLoop::dispatch(const std::vector<pollfd>& ready) {
  for (const pollfd& polled : ready) {
    if (polled.revents == 0) continue;
    // An earlier callback in this iteration may have removed the watch.
    Watch* watch = find(polled.fd);
    if (watch == nullptr) continue;

    const bool broken = (polled.revents & (POLLERR | POLLHUP | POLLNVAL)) != 0;
    const Readiness what{broken || (polled.revents & POLLIN) != 0,
                         broken || (polled.revents & POLLOUT) != 0};
    const Callback callback = watch->callback;  // copied: it may remove its own watch
    callback(what);
  }
}

void EventLoop::fire_alarms() {
  const TimePoint now = boot_now();
  const auto is_due = [now](const Alarm* alarm) { return alarm->when_ <= now; };

  // Collect first, so that an alarm armed by one of these callbacks waits for the next iteration.
  std::vector<Alarm*> due;
  std::ranges::copy_if(alarms_, std::back_inserter(due), is_due);
  for (Alarm* const alarm : due) {
    // An earlier callback may have destroyed or rescheduled the alarm.
    const bool exists = std::ranges::contains(alarms_, alarm);
    if (!exists || !is_due(alarm)) continue;
    alarm->when_ = TimePoint::never();
    const std::function<void()> callback = alarm->callback_;  // copied: it may destroy the alarm
    callback();
  }
}

Alarm::Alarm(EventLoop& loop, std::function<void()> callback)
    : loop_(loop), callback_(std::move(callback)) {
  loop_.alarms_.push_back(this);
}

Alarm::~Alarm() {
  std::erase(loop_.alarms_, this);
}

}  // namespace redlock::os
