// The event loop: poll(2) over descriptors and one CLOCK_BOOTTIME timerfd. A poll timeout would use
// CLOCK_MONOTONIC, which stops during suspend while leases on the servers continue to expire.
#pragma once

#include <functional>
#include <vector>

#include "base/time.h"
#include "base/unique_fd.h"

struct pollfd;

namespace redlock::os {

/// Requested or reported events. Errors and hangups set both flags, so that the next read or write
/// returns the error.
struct Readiness {
  bool readable = false;
  bool writable = false;
};

class Alarm;

/// A single-threaded event loop. Callbacks may add or remove any watch, including their own.
class EventLoop {
 public:
  using Callback = std::function<void(Readiness)>;

  /// Throws std::system_error if the timerfd cannot be created.
  EventLoop();
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  /// Call it in a forked child that continues the loop, or both processes would set the same timer.
  /// Throws like the constructor.
  void reopen_timer();

  /// Calls `callback` whenever `fd` is ready for `interest`, replacing any existing watch on `fd`.
  /// An empty interest keeps the callback but reports nothing, not even errors. The caller owns
  /// `fd` and must unwatch() it before closing it.
  void watch(int fd, Readiness interest, Callback callback);
  void set_interest(int fd, Readiness interest);
  void unwatch(int fd);

  /// The clock of deadlines and alarms (CLOCK_BOOTTIME).
  static TimePoint now();
  /// Blocks until a watched descriptor is ready, an alarm is due or `deadline` is reached. Then
  /// runs descriptor callbacks, in order of first registration, followed by alarm callbacks.
  void wait_until(TimePoint deadline);
  /// When the next alarm is due; never() if none is set.
  TimePoint next_alarm() const;

 private:
  friend class Alarm;
  struct Watch {
    int fd = -1;
    Readiness interest;
    Callback callback;
  };

  void dispatch(const std::vector<pollfd>& ready);
  void fire_alarms();
  Watch* find(int fd);

  UniqueFd timer_;
  TimePoint armed_for_ = TimePoint::never();
  std::vector<Watch> watches_;
  std::vector<Alarm*> alarms_;
};

/// A one-shot timer whose callback runs from EventLoop::wait_until(). Any callback, including its
/// own, may set or destroy it.
class Alarm {
 public:
  /// Initially disarmed. `loop` must outlive the alarm.
  Alarm(EventLoop& loop, std::function<void()> callback);
  Alarm(const Alarm&) = delete;
  Alarm& operator=(const Alarm&) = delete;
  ~Alarm();

  /// Reschedules the alarm; never() disarms it.
  void set(TimePoint when) { when_ = when; }
  bool is_set() const { return !when_.is_never(); }

 private:
  friend class EventLoop;

  EventLoop& loop_;
  const std::function<void()> callback_;
  TimePoint when_ = TimePoint::never();
};

}  // namespace redlock::os
