// Whether another run may come for the same occurrence. No run can know that, because it does not
// see the scheduler or the other hosts, so these functions tell what its own options suggest. A
// job is *polled* if the scheduler starts it more often than it is due.
#pragma once

#include "config/config.h"

namespace redlock::config {

/// A failed start does not use up the occurrence, so any run may be a retry.
inline bool allows_retries(const LockConfig& lock) {
  return lock.occurrence.max_starts != 1;
}

/// The user has declared that the job is polled, with --max-delay, even if that is inf. Only then
/// may a run leave its work to a later start.
inline bool is_polled(const LockConfig& lock) {
  return lock.occurrence.has_max_delay;
}
/// Polling would explain the options. That suffices to accept a start at an unscheduled time.
inline bool may_be_polled(const LockConfig& lock) {
  return is_polled(lock) || allows_retries(lock);
}

/// The runs that started together wait with -w, so one of them can retry without a later start.
inline bool has_waiters(const LockConfig& lock) {
  return lock.wait > Duration();
}
/// The options name something that would retry a failure.
inline bool has_means_of_retry(const LockConfig& lock) {
  return has_waiters(lock) || is_polled(lock);
}

/// As is_polled() and may_be_polled(), but false if the waiters explain the options instead.
inline bool relies_on_polls(const LockConfig& lock) {
  return is_polled(lock) && !has_waiters(lock);
}
inline bool may_rely_on_polls(const LockConfig& lock) {
  return may_be_polled(lock) && !has_waiters(lock);
}

}  // namespace redlock::config
