// A notice is the stored form of an incident, which many runs observe but only one should report.
// See "Occurrence record" in store/README.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong.h"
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

/// Who reports a notice, and until when its cause is then not reported again.
struct Reporter {
  /// In seconds since the epoch. The earliest reporter therefore compares as the smallest.
  std::int64_t quiet_until = 0;
  /// The ID of a run, or any other text for nobody.
  std::string run = {};

  friend auto operator<=>(const Reporter&, const Reporter&) = default;
};

struct NoticeRequest {
  /// The lock in whose occurrence record the notice is stored.
  LockKey key;
  Notice notice;
  /// Becomes the reporter, unless the subject has one already or the cause is in a quiet period.
  Reporter candidate = {};
  /// When the problem has begun. The quiet period of an earlier notice does not apply to it.
  std::int64_t since = 0;
  /// Nothing is stored or reported if the run with the ID `holder` has started `occurrence`.
  std::string occurrence = {};
  std::string holder = {};
};

redis::Command notice_command(const NoticeRequest& request);
/// The reporter in its reply; nullopt after an error.
std::optional<Reporter> parse_reporter(const redis::Reply& reply);

/// Parses the notices of a record, with a tab before each. Malformed ones are skipped.
std::vector<Notice> parse_notices(std::string_view text);

}  // namespace redlock::store
