// How long a run may wait before COMMAND starts. cli/wait_options.cpp computes these limits once
// from the options; RetryPolicy and the messages only read them.
#pragma once

#include <algorithm>
#include <optional>

#include "base/time.h"
#include "core/timing_limits.h"

namespace redlock::core {

/// One of: no wait at all, a wait of up to some positive duration, or an unlimited wait.
class WaitLimit {
 public:
  /// What has set the limit, so that a message can name it.
  enum class Source { none, wait, connect_timeout, schedule, max_delay, next_occurrence };

  /// No wait.
  constexpr WaitLimit() = default;
  /// No wait unless `span` is positive, and an unlimited one if it is infinite.
  constexpr WaitLimit(Duration span, Source source)
      : span_(std::max(span, Duration())), source_(is_none() ? Source::none : source) {}
  static constexpr WaitLimit unlimited() { return {Duration::infinite(), Source::none}; }

  constexpr bool is_none() const { return span_ == Duration(); }
  constexpr bool is_unlimited() const { return span_.is_infinite(); }
  /// The length of the wait; nullopt if there is none, or if it is unlimited.
  constexpr std::optional<Duration> span() const {
    if (is_none() || is_unlimited()) return std::nullopt;
    return span_;
  }
  constexpr Source source() const { return source_; }
  /// Whether the wait is over after `elapsed`.
  constexpr bool has_passed(Duration elapsed) const { return !is_unlimited() && elapsed >= span_; }
  /// When a wait that has begun at `start` ends: `start` if there is none, never() if unlimited.
  constexpr TimePoint end(TimePoint start) const {
    return is_unlimited() ? TimePoint::never() : start + span_;
  }

  /// Orders limits by their length, for std::min() and std::max().
  friend constexpr bool operator<(const WaitLimit& a, const WaitLimit& b) {
    return a.span_ < b.span_;
  }

 private:
  Duration span_;
  Source source_ = Source::none;
};

/// All limits count from the start of the run.
struct WaitLimits {
  /// The run waits this long for a held lock, and meanwhile retries unavailable servers.
  WaitLimit lock = {};
  /// An attempt that has failed for lack of servers is repeated this long, even after `lock`.
  WaitLimit outage = {};
  /// Without `lock`: an attempt that has proved nothing, as after a timeout or a split vote, is
  /// repeated this long, even after `outage`.
  WaitLimit answer = {kDefaultConnectTimeout, WaitLimit::Source::connect_timeout};
  /// If the servers are still unavailable after this time, and COMMAND may start without the lock
  /// (--on-error run), the run gives up in spite of the other limits.
  WaitLimit fallback = WaitLimit::unlimited();
  /// If the holder has missed a renewal, and its lease ends within this time, the run waits for
  /// that, even after `lock`.
  WaitLimit expiry = {};
  /// A later run retries the occurrence, so `expiry` does not apply to an earlier start of it.
  bool is_polled = false;

  /// How long the run keeps trying if its servers stay unavailable.
  constexpr WaitLimit for_servers() const {
    const WaitLimit longest = std::max(lock, outage);
    return std::min(longest.is_none() ? answer : longest, fallback);
  }
};

}  // namespace redlock::core
