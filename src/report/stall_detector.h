// Detects that this host was suspended or overloaded, so that a timeout is not blamed on the
// servers.
#pragma once

#include "base/time.h"

namespace redlock::report {

class StallDetector {
 public:
  /// The next timer is due at `due_at`; never() if its delay does not matter.
  void expect_timer(TimePoint due_at) { due_at_ = due_at; }
  void on_timer(TimePoint now) {
    if (due_at_ + kStall < now) stalled_at_ = now;
  }
  /// Whether a timer has just fired much too late.
  bool has_just_stalled(TimePoint now) const { return now - stalled_at_ < kStall; }
  /// When a timer last fired much too late; past() if none has.
  TimePoint last_stall() const { return stalled_at_; }

 private:
  static constexpr Duration kStall = Duration::milliseconds(500);

  TimePoint due_at_ = TimePoint::never();
  TimePoint stalled_at_ = TimePoint::past();
};

}  // namespace redlock::report
