// The lease details that a job receives in its environment.
#pragma once

#include <cstdint>
#include <string>

#include "base/strong.h"
#include "base/time.h"

namespace redlock::config {

struct LeaseDetails {
  LockName name;
  LockKey key;
  Token token;
  FencingToken fence;
  Duration ttl;
  /// 1-based; 0 if the lock has a single slot.
  std::uint32_t slot = 0;
  /// Empty if the run has none.
  std::string occurrence = {};
};

}  // namespace redlock::config
