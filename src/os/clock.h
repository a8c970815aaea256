// Clocks and timers. All intervals use CLOCK_BOOTTIME, which advances during suspend, as leases on
// the servers do. The wall clock is used only for timestamps, as a lower bound for fencing tokens,
// and to detect that this machine was frozen.
#pragma once

#include "base/time.h"
#include "base/unique_fd.h"
#include "base/wall_time.h"

namespace redlock::os {

/// The current time on CLOCK_BOOTTIME. Async-signal-safe.
TimePoint boot_now();

/// The current time on the wall clock, which is not monotonic.
WallTimeMs wall_now_ms();
WallTime wall_now();

/// Creates a disarmed, non-blocking, close-on-exec timerfd. On failure, returns an invalid
/// descriptor and sets errno.
UniqueFd make_timer();

/// Arms the timer to become readable at `when`; never() disarms it.
void set_timer(int timer, TimePoint when);

/// Consumes a pending expiration and returns whether there was one.
bool clear_timer(int timer);

}  // namespace redlock::os
