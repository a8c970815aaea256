// The text of an occurrence record. store/lua/lib/record.lua defines the format.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/requests.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "store/notices.h"

namespace redlock::store {

/// What an occurrence record stores with a start. Version 1.0.0 stores none of it, and neither does
/// an archive. Times are in seconds since the epoch.
struct StartDetails {
  /// schedule::Cron::text() and schedule::zone_name(); empty without --schedule, or if unknown.
  std::string schedule = {};
  std::string zone = {};
  /// When the occurrence and the following one are due; 0 without --schedule.
  std::int64_t due = 0;
  std::int64_t next_due = 0;
  /// How many seconds the host's clock is ahead of the server's; nullopt if that is unknown.
  std::optional<std::int64_t> clock_offset = {};
  /// Set with the result: core::RunEnd::took in ms, and core::Verdict::forwarded_signal.
  std::optional<std::int64_t> took_ms = {};
  int forwarded_signal = 0;
};

/// The stored form of an occurrence ID, which may contain any bytes.
std::string encode_occurrence(std::string_view id);

/// Percent-encodes '%', control characters and the characters in `reserved`.
std::string percent_encode(std::string_view text, std::string_view reserved);
/// The inverse, for any `reserved`.
std::string percent_decode(std::string_view text);

/// Replaces the note of `token` by `details`, as `HOST [NAME=VALUE;...]:PID:SINCE`.
std::string with_details(const std::string& token, const StartDetails& details);
/// The details in the token of a stored start. Unknown names are ignored.
StartDetails details_of(const core::Start& start);

/// The stored form of `start`, whose `token` must be set.
std::string format_start(const core::Start& start);

/// Parses the starts of one occurrence, with a tab before each; nullopt if one is malformed.
std::optional<core::Starts> parse_starts(std::string_view text);

/// The error message for the record or archive `key` if it is unreadable.
std::string invalid_record_text(std::string_view key);

struct Occurrence {
  /// Decoded and not sanitized; never empty.
  std::string id;
  core::Starts starts;
};

/// Parses one line of a record; nullopt if it is malformed or has no starts.
std::optional<Occurrence> parse_occurrence(std::string_view line);

/// The record of a lock on one server.
struct OccurrenceRecord {
  /// The last updated first. Empty if the key does not exist, or after an error.
  std::vector<Occurrence> occurrences = {};
  /// The latest first.
  std::vector<Notice> notices = {};
  /// Set if the record is unreadable or invalid.
  std::optional<redis::Failure> error = {};
  /// The `error` is that the key contains other data.
  bool is_invalid = false;

  /// The occurrence ID of the run with this ID; empty if there is none.
  std::string id_of_run(std::string_view run) const;
};

/// The command that reads the record or archive `key`, without extending its expiry.
redis::Command record_command(const std::string& key);
/// Parses its reply. If `id` is given, malformed lines of other occurrences are skipped, as by a
/// run for that ID. Otherwise they make the record invalid.
OccurrenceRecord parse_record(const redis::Reply& reply, std::string_view key,
                              std::string_view id = {});

}  // namespace redlock::store
