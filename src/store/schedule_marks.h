// Marks are facts about a job that no start records; most of them affect its due time. Times are in
// seconds since the epoch. See "Occurrence record" in store/README.md.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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

/// The end time of a pause that lasts until --resume.
inline constexpr std::int64_t kEndless = std::numeric_limits<std::int64_t>::max();

/// The periods in which a job was paused. The pause key cannot tell that, because it expires.
struct PauseLog {
  /// One pause, from `begin` to `end`, both inclusive.
  struct Period {
    std::int64_t begin = 0;
    std::int64_t end = 0;
  };

  /// When --pause or --resume has written this log.
  std::int64_t time = 0;
  /// The pauses, the earliest first.
  std::vector<Period> periods = {};
  /// All times until this one count as paused, because an older version has not stored which were.
  std::int64_t unknown_until = 0;
};

/// The failures and missed times that the last --pause NAME has acknowledged, so they do not alert.
struct Acknowledgement {
  /// Runs that ended by this time are acknowledged. It precedes any run that was still in progress.
  std::int64_t failures = 0;
  /// Scheduled times up to this one are acknowledged.
  std::int64_t misses = 0;

  friend auto operator<=>(const Acknowledgement&, const Acknowledgement&) = default;
};

struct Marks {
  /// The last run whose schedule is stored in no start of its occurrence. It was blocked or too
  /// late, or the occurrence was started under another schedule or by 1.0.0, which stores none.
  std::optional<RefusedRun> schedule = {};
  /// The last run that a pause has refused. This also covers the pauses of version 1.0.0.
  std::optional<RefusedRun> paused = {};
  /// When the job was paused. If set, it has at least one period.
  std::optional<PauseLog> pauses = {};
  std::optional<Acknowledgement> acknowledged = {};
};

/// The command that stores `log` for the lock `key`. Version 1.1.0 reads only `excused_until`,
/// which may be kEndless, and expects no success for any time until then.
redis::Command pause_log_command(const LockKey& key, const PauseLog& log,
                                 std::int64_t excused_until);
redis::Command acknowledge_command(const LockKey& key, const Acknowledgement& acknowledged);

/// The last scheduled occurrence that a host has started more than once.
struct RepeatedStart {
  std::string occurrence;
  /// When the following occurrence is due.
  std::int64_t next_due = 0;
};

/// The command that stores `repeat` as a mark of the lock `key`; `time` is the current time.
redis::Command repeated_start_command(const LockKey& key, std::int64_t time,
                                      const RepeatedStart& repeat);
/// Returns the previous mark from the reply to repeated_start_command(); nullopt after an error, or
/// if there was no different one.
std::optional<RepeatedStart> parse_replaced_repeat(const redis::Reply& reply);

/// Parses the marks of a record, with a tab before each. Malformed and unknown ones are skipped.
Marks parse_marks(std::string_view text);

}  // namespace redlock::store
