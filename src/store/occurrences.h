// Reads the occurrence record; see "Occurrence record" in store/README.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/occurrence.h"
#include "redis/errors.h"
#include "redis/reply.h"
#include "store/incident_notices.h"
#include "store/schedule_marks.h"

namespace redlock::store {

std::string invalid_record_text(std::string_view key);

/// The occurrence record of a lock on one server.
struct OccurrenceRecord {
  /// The most recently updated occurrence is first. Empty if the key is missing, or after an error.
  std::vector<core::StoredOccurrence> occurrences = {};
  /// The stored incidents, the latest first.
  std::vector<Notice> notices = {};
  Marks marks = {};
  /// Set if the record is unreadable or invalid.
  std::optional<redis::Failure> error = {};
  /// Whether `error` is set because the key contains something other than a record.
  bool is_invalid = false;

  /// The occurrence ID of the run with this ID; empty if there is none.
  std::string id_of_run(std::string_view run) const;
};

/// The command that reads the record or archive `key`, without extending its expiry.
redis::Command record_command(const std::string& key);
/// Parses the reply to record_command(). A malformed line makes the record invalid, unless `id` is
/// given and the line is for another occurrence: a run for `id` would skip it too.
OccurrenceRecord parse_record(const redis::Reply& reply, std::string_view key,
                              std::string_view id = {});

}  // namespace redlock::store
