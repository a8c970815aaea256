// The text of an occurrence record. redis/lua/lib/occurrence.lua defines the format.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/node_io.h"
#include "redis/commands.h"
#include "redis/reply.h"

namespace redlock::redis {

/// The stored form of an occurrence ID, which may contain any bytes.
std::string encode_occurrence(std::string_view id);

/// The stored form of `start`, whose `token` must be set.
std::string format_start(const core::Start& start);

/// Parses the starts of one occurrence, with a tab before each; nullopt if one is malformed.
std::optional<core::Starts> parse_starts(std::string_view text);

/// The error message for an unreadable record of the lock `key`.
std::string invalid_record_text(const LockKey& key);

struct Occurrence {
  /// Decoded and not sanitized; never empty.
  std::string id;
  core::Starts starts;
};

struct RecordError {
  /// Printable.
  std::string reason;
  /// An authentication or permission error.
  bool refused = false;
};

/// The record of a lock on one server.
struct OccurrenceRecord {
  /// The last updated first. Empty if the key does not exist, or after an error.
  std::vector<Occurrence> occurrences = {};
  /// Set if the record is unreadable or invalid.
  std::optional<RecordError> error = {};

  /// The occurrence ID of the run with this ID; empty if there is none.
  std::string id_of_run(std::string_view run) const;
};

/// The command that reads the record of the lock `key`, without extending its expiry.
Command record_command(const LockKey& key);
/// Parses its reply. If `id` is given, malformed lines of other occurrences are skipped, as by a
/// run for that ID. Otherwise they make the record invalid.
OccurrenceRecord parse_record(const Reply& reply, const LockKey& key, std::string_view id = {});

}  // namespace redlock::redis
