// Commands that read fencing counters, which show that a lock or a slot has been used.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "redis/reply.h"

namespace redlock::store {

/// Reads the start of the counter `key`. GET would return a value of any size.
redis::Command counter_command(const std::string& key);
/// The same as a script, for an ACL that denies that command.
redis::Command counter_script_command(const std::string& key);
/// Parses the reply to either command; nullopt for an error, a missing key or another value.
std::optional<std::int64_t> parse_counter(const redis::Reply& reply);

/// Finds those of the `locks` that have a counter. The reply is an array of their positions,
/// counted from 1.
redis::Command find_used_command(const std::vector<LockKey>& locks);

}  // namespace redlock::store
