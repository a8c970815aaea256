// How long a lease on N servers is valid, and when COMMAND therefore gets the stop signal (SIGTERM
// by default) and SIGKILL. One rule covers acquiring, renewing, partial renewals, late replies and
// N = 1: the lease is valid until the Q-th largest of the servers' lease ends, where Q is the
// quorum size.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/assert.h"
#include "base/time.h"
#include "core/timing_limits.h"

namespace redlock::core {

/// The size of a majority. Any two majorities share a server.
constexpr std::size_t quorum_of(std::size_t servers) {
  return servers / 2 + 1;
}

/// The instant until which a server certainly keeps the key, given that the request was sent at
/// `sent`. Measured from before sending, since the server may have executed it at once.
inline TimePoint lease_end(TimePoint sent, const Timing& timing) {
  return sent + timing.ttl - timing.drift();
}

/// The Q-th largest of `ends`, one for each server; past() stands for "does not hold our token".
/// Until then a majority keeps our key, so nobody else can have a majority.
inline TimePoint valid_until(std::vector<TimePoint> ends) {
  RR_ASSERT(!ends.empty());
  const auto nth = ends.begin() + static_cast<std::ptrdiff_t>(quorum_of(ends.size()) - 1);
  std::nth_element(ends.begin(), nth, ends.end(), std::greater<>());
  return *nth;
}

/// The process tree gets the stop signal at `stop`, and SIGKILL no later than `kill`.
struct Deadlines {
  TimePoint stop = TimePoint::never();
  TimePoint kill = TimePoint::never();

  friend bool operator==(const Deadlines&, const Deadlines&) = default;
};

inline Deadlines deadlines_for(TimePoint valid_until, const Timing& timing) {
  const TimePoint kill = valid_until - timing.kill_margin;
  return {.stop = kill - timing.kill_after, .kill = kill};
}

/// The longest outage that a running job survives, even if it begins just before a renewal.
inline Duration tolerated_outage(const Timing& timing) {
  const TimePoint renewed;
  return deadlines_for(lease_end(renewed, timing), timing).stop - (renewed + timing.renew_interval);
}

/// The estimated time that a busy host needs to kill one process of the tree.
inline constexpr Duration kKillTimePerProcess = Duration::microseconds(1'500);
/// A process that survives SIGKILL for kill_margin plus this time is reported as a survivor.
inline constexpr Duration kKillTimeout = Duration::seconds(2);
/// The guard is considered hung if it reports nothing for this long after it should have killed.
inline constexpr Duration kGuardTimeout = kKillTimeout + Duration::seconds(1);

/// How much earlier than the kill deadline SIGKILL must start for this many processes.
inline Duration kill_lead_time_for(std::size_t processes, Duration kill_margin) {
  // Only half of the kill margin is available for killing; the rest covers scheduling latency.
  return std::max(kKillTimePerProcess * static_cast<std::int64_t>(processes) - kill_margin / 2,
                  Duration());
}

}  // namespace redlock::core
