// Marks are facts about a job that no start records; most of them affect its due time. Times are in
// seconds since the epoch. See "Occurrence record" in store/README.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/strong.h"
#include "redis/reply.h"
#include "store/start_details.h"

namespace redlock::store {

inline constexpr std::string_view kMarksId = "%00marks";

/// A run with --schedule that did not acquire the lock.
struct RefusedRun {
  /// When the first and the latest run with this schedule have written the mark.
  std::int64_t first_time = 0;
  std::int64_t time = 0;
  StartDetails details = {};
};

/// When the last pause ends or has ended. The pause key cannot tell, because it expires.
struct PauseEnd {
  /// When this was written, by --pause or --resume.
  std::int64_t time = 0;
  /// nullopt if only --resume ends the pause.
  std::optional<std::int64_t> end = {};
};

struct Marks {
  /// The last run whose schedule is stored in no start of its occurrence. It was blocked or too
  /// late, or the occurrence was started under another schedule or by 1.0.0, which stores none.
  std::optional<RefusedRun> schedule = {};
  /// The last run that a pause has refused. This also covers the pauses of version 1.0.0.
  std::optional<RefusedRun> paused = {};
  std::optional<PauseEnd> pause_end = {};
  /// A pause by name has acknowledged the failures that ended until this time.
  std::optional<std::int64_t> acknowledged = {};
};

/// The command that stores `pause` for the lock `key`, if that has an occurrence record.
redis::Command pause_end_command(const LockKey& key, const PauseEnd& pause);
/// The time to store as Marks::acknowledged for a pause by name at `time`. If `lock_value` is the
/// token of a running job, it precedes that run, whose failure or death is then still reported.
std::int64_t acknowledged_time(std::int64_t time, std::string_view lock_value);
/// The command that stores `time` as Marks::acknowledged, if the job has an occurrence record.
redis::Command acknowledge_command(const LockKey& key, std::int64_t time);

/// The last scheduled occurrence that a host has started more than once.
struct RepeatedStart {
  std::string occurrence;
  /// When the following occurrence is due.
  std::int64_t next_due = 0;
};

/// The command that stores `repeat` at `time`, if the job has an occurrence record.
redis::Command repeated_start_command(const LockKey& key, std::int64_t time,
                                      const RepeatedStart& repeat);
/// From its reply, the mark that it has replaced. nullopt after an error, or if there was no
/// different one.
std::optional<RepeatedStart> parse_replaced_repeat(const redis::Reply& reply);

/// Parses the marks of a record, with a tab before each. Malformed and unknown ones are skipped.
Marks parse_marks(std::string_view text);

}  // namespace redlock::store
