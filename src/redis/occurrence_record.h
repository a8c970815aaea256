// The text of an occurrence record. redis/lua/lib/occurrence.lua defines the format.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "core/node_io.h"

namespace redlock::redis {

/// The stored form of an occurrence ID, which may contain any bytes.
std::string encode_occurrence(std::string_view id);

/// The stored form of `start`, whose `token` must be set.
std::string format_start(const core::Start& start);

/// Parses the starts of one occurrence, with a tab before each; nullopt if one is malformed.
std::optional<core::Starts> parse_starts(std::string_view text);

/// The error message for an unreadable record of the lock `key`.
std::string invalid_record_text(const LockKey& key);

}  // namespace redlock::redis
