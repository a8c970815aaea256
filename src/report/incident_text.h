// The messages of the incidents that incident/finder.h detects.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/time.h"
#include "base/wall_time.h"
#include "config/config.h"
#include "core/lease.h"
#include "schedule/day_fields.h"

namespace redlock::report {

/// The occurrence was skipped because the lock was held. `lease` must have seen the holder.
std::string blocked_text(const config::Config& config, const core::Lease& lease, TimePoint now);
/// The same if the holder is `run`, which has exited with survivors. They may have exited since,
/// because without a keeper the lock is left to expire.
std::string survivors_text(const config::OccurrenceConfig& occurrence, const core::PastRun& run,
                           Duration lease_left);
/// COMMAND was not started because of the pause that `lease` has seen.
std::string paused_text(const config::LockConfig& lock, const core::Lease& lease, TimePoint now);
/// The scheduled occurrence was not started because of that pause. A poll may still start it.
std::string paused_time_text(const config::LockConfig& lock, const core::Lease& lease,
                             TimePoint now);
/// The occurrence, which already has this many `starts`, was skipped because of --max-delay.
std::string late_text(const config::OccurrenceConfig& occurrence, std::size_t starts, WallTime now);

/// An attempt for an occurrence in which COMMAND has exited with a status other than 0.
struct FailedAttempt {
  /// Counted from 1. The record keeps a limited number of starts, so a high one is a lower bound.
  std::size_t number = 0;
  int status = 0;
  /// Whether --attempts is used up, and whether --max-delay has passed.
  bool is_exhausted = false;
  bool is_late = false;

  bool allows_retry() const { return !is_exhausted && !is_late; }
};
/// States only what has happened: whether another run will retry the occurrence is unknown.
std::string failed_text(const config::LockConfig& lock, const FailedAttempt& attempt);

/// The occurrence was skipped because of `start`, which has a different schedule.
std::string other_schedule_text(const config::OccurrenceConfig& occurrence,
                                const core::Start& start);
/// The run was started at `time`, which matches only one day field of `schedule`.
std::string either_day_text(std::string_view schedule, const schedule::EitherDayTime& time);
/// The run was skipped because its `host` has already made `start` for the occurrence `id`.
std::string repeated_start_text(std::string_view id, const core::Start& start,
                                std::string_view host);

/// The clock of this host is `offset` ahead of the server's.
std::string server_clock_text(Seconds offset);
/// The clock of the previous `run` was `offset` ahead of this host's.
std::string peer_clock_text(const core::PastRun& run, Seconds offset);
/// The occurrence was skipped because of `success`, whose clock was `ahead` of this host's.
/// `started` is its start by the clock of this host.
std::string early_success_text(const config::LockConfig& lock, const core::Start& success,
                               WallTime started, Seconds ahead);

/// A server has deleted the record of the occurrence `id`, which runs may still request.
std::string eviction_text(std::string_view id);

}  // namespace redlock::report
