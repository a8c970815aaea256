// Builds the servers' copies of a job for the tests of inspect::merge().
#pragma once

#include <cstdint>
#include <string>

#include "inspect/merge.h"

namespace redlock::test {

/// The time of each merge, in seconds since the epoch.
inline constexpr std::int64_t kMergeTime = 1'700'000'000;

inline inspect::JobCopy empty_copy() {
  return {.key = LockKey("lock:job"), .server = "server"};
}

inline inspect::JobCopy failed_copy() {
  inspect::JobCopy copy = empty_copy();
  copy.lock_failure = redis::transient("timeout");
  return copy;
}

/// A lock key with this value; free if it is empty.
inline store::LockStatus key_with(const std::string& token) {
  store::LockStatus status;
  status.exists = !token.empty();
  status.holder = token;
  return status;
}

inline inspect::Job merged(const inspect::JobCopies& copies, const config::Config& config = {},
                           std::int64_t now = kMergeTime) {
  return inspect::merge(config, "job", copies, {.boot = {}, .seconds = now});
}

}  // namespace redlock::test
