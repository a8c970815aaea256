// A notice is the stored form of an incident, which many runs observe but only one should report.
// See "Occurrence record" in store/README.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong.h"
#include "base/time.h"
#include "redis/reply.h"

namespace redlock::store {

inline constexpr std::string_view kNoticesId = "%00notices";

/// None of the texts is sanitized.
struct Notice {
  /// Stored by name. Later versions may add more, which are read as `other`.
  enum class Kind {
    held,            ///< the lock was held for something else; `detail` is the holder's token
    other_schedule,  ///< the ID was used under the schedule in `detail`
    wrong_clock,     ///< the ID was done before its time, by the run with the token in `detail`
    dialect,         ///< the trigger reads the schedule in `detail` differently
    late,            ///< the duration in `detail` (--max-delay) had passed
    repeated_start,  ///< the host had already started the ID; `detail` is the schedule
    other,           ///< no occurrence was dropped
  };

  Kind kind = Kind::other;
  /// Never empty. After a report, notices with this cause are not reported for a quiet period.
  std::string cause;
  /// What is reported at most once: the ID of the dropped occurrence or, for `other`, any text.
  /// Empty for a lasting condition, which is reported again when the quiet period has ended.
  std::string subject = {};
  std::string detail = {};
  /// The observer's host, and its time in seconds since the epoch.
  std::string host = {};
  std::int64_t time = 0;
};

const char* name_of(Notice::Kind kind);

/// The command that stores `notice` for the lock `key`, and offers `run` as its reporter. If that
/// is accepted, the cause is not reported again for `quiet_period`. An empty `run` only starts the
/// quiet period. `occurrence` is the ID of the observer's occurrence.
redis::Command notice_command(const LockKey& key, const Notice& notice, const std::string& run,
                              Duration quiet_period, std::string_view occurrence);
/// The reporter in its reply, which may be a text that is no run ID; nullopt after an error.
std::optional<std::string> parse_reporter(const redis::Reply& reply);

/// Parses the notices of a record, with a tab before each. Malformed ones are skipped.
std::vector<Notice> parse_notices(std::string_view text);

}  // namespace redlock::store
