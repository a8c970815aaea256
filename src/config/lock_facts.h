// What a job is told about its lock.
#pragma once

#include <cstdint>

#include "base/strong.h"
#include "base/time.h"

namespace redlock::config {

struct LockFacts {
  LockName name;
  LockKey key;
  Token token;
  FencingToken fence;
  Duration ttl;
  /// From 1; 0: the lock has only one.
  std::uint32_t slot = 0;
};

}  // namespace redlock::config
