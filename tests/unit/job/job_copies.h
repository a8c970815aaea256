// Builds the servers' copies of a job for the tests of job::merge().
#pragma once

#include <cstdint>
#include <string>

#include "job/merge.h"
#include "store/token.h"
#include "support/base/wall_time.h"

namespace redlock::test {

/// The time of each merge, in seconds since the epoch.
inline constexpr std::int64_t kMergeTime = 1'700'000'000;

inline job::JobCopy empty_copy() {
  return {.key = LockKey("lock:job"), .server = "server"};
}

inline job::JobCopy failed_copy() {
  job::JobCopy copy = empty_copy();
  copy.lock_failure = redis::transient("timeout");
  return copy;
}

/// A lock key with this value; free if it is empty.
inline store::LockStatus key_with(const std::string& token) {
  store::LockStatus status;
  status.exists = !token.empty();
  status.value = store::parse_token(token);
  return status;
}

inline job::Job merged(const job::JobCopies& copies, const config::Config& config = {},
                       std::int64_t now = kMergeTime) {
  return job::merge(config, "job", copies, {.boot = {}, .wall = from_unix(now)});
}

}  // namespace redlock::test
