// The code with which the reply of a script begins, if the script changes anything.
#pragma once

#include <cstdint>
#include <optional>

#include "redis/reply.h"

namespace redlock::store {

/// Must equal the codes in lua/lib/common.lua. Each command states which ones it can return.
enum class ScriptCode : std::int64_t {
  ok = 1,
  held = 0,
  wrong_type = -1,
  not_found = -2,
  stale_attempt = -3,
  invalid_counter = -4,
  below_min_uptime = -5,
  finished = -6,
  invalid_record = -7,
  invalid_archive = -8,
  shared_record = -9,
  not_recorded = -10,
  too_many_pauses = -11,
};

/// Returns nullopt unless `reply` is an array that starts with an integer.
inline std::optional<ScriptCode> code_of(const redis::Reply& reply) {
  const auto& parts = reply.elements;
  if (parts.empty() || parts[0].kind != redis::Reply::Kind::integer) return std::nullopt;
  return ScriptCode{parts[0].integer};
}

}  // namespace redlock::store
