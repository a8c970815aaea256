// The deterministic event queue, drifting clocks and random number generator of the simulator.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/time.h"

namespace redlock::sim {

/// Orders events by simulation time. Hosts and servers see only their own Clock.
class Schedule {
 public:
  TimePoint now() const { return now_; }
  void at(TimePoint when, std::function<void()> what) {
    events_.emplace(std::pair(std::max(when, now_), sequence_++), std::move(what));
  }
  void in(Duration span, std::function<void()> what) { at(now_ + span, std::move(what)); }
  /// Runs the next event; false when there is none before `end`.
  bool run_next(TimePoint end) {
    if (events_.empty() || events_.begin()->first.first > end) return false;
    auto event = events_.extract(events_.begin());
    now_ = event.key().first;
    event.mapped()();
    return true;
  }

 private:
  TimePoint now_ = TimePoint::from_ns(0);
  std::uint64_t sequence_ = 0;
  std::map<std::pair<TimePoint, std::uint64_t>, std::function<void()>> events_;
};

/// The clock of one host or server.
struct Clock {
  Duration offset;
  std::int64_t ppm = 0;  ///< drift from simulation time in parts per million

  /// ns * ppm / divisor. The plain product would overflow within a simulated month.
  std::int64_t drift(std::int64_t ns, std::int64_t divisor) const {
    return ns / divisor * ppm + ns % divisor * ppm / divisor;
  }
  TimePoint read(TimePoint sim_time) const {
    return TimePoint::from_ns(sim_time.ns() + drift(sim_time.ns(), 1'000'000)) + offset;
  }
  /// The inverse of read(), rounded up.
  TimePoint when(TimePoint local) const {
    if (local.is_never()) return local;
    if (local <= read(TimePoint())) return TimePoint();
    const std::int64_t shown = (local - read(TimePoint())).ns();
    TimePoint sim_time = TimePoint::from_ns(shown - drift(shown, 1'000'000 + ppm));
    while (read(sim_time) < local) sim_time = sim_time + Duration::nanoseconds(100);
    return sim_time;
  }
};

/// The only source of randomness in a simulation (splitmix64).
class Rng {
 public:
  explicit Rng(std::uint64_t seed) : state_(seed) {}
  std::uint64_t draw() {
    std::uint64_t z = (state_ += 0x9E3779B97F4A7C15);
    z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
    z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
    return z ^ (z >> 31);
  }
  std::int64_t between(std::int64_t min, std::int64_t max) {
    return min + static_cast<std::int64_t>(draw() % static_cast<std::uint64_t>(max - min + 1));
  }
  Duration ms_between(std::int64_t min, std::int64_t max) {
    return Duration::microseconds(between(min * 1000, max * 1000));
  }
  Duration up_to(Duration max) { return Duration::nanoseconds(between(0, max.ns())); }
  bool one_in(std::int64_t n) { return between(1, n) == 1; }

 private:
  std::uint64_t state_;
};

}  // namespace redlock::sim
