// A notice is the stored form of an incident, which many runs observe but only one should report.
// See "Occurrence record" in store/README.md.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/strong.h"
#include "base/wall_time.h"
#include "core/lock_value.h"
#include "core/occurrence.h"
#include "redis/reply.h"

namespace redlock::store {

/// How long runs do not report a cause again; under a day, so that a nightly job reports every
/// night.
inline constexpr Seconds kQuietPeriod = std::chrono::hours(12);
/// The Notice::cause of a scheduled time that a pause has skipped. Its kind is `other`, and its
/// subject ends with the occurrence ID.
inline constexpr const char* kPausedCause = "paused";

/// A stored incident. None of its texts is sanitized.
struct Notice {
  /// Why an occurrence was dropped. It is stored by name; an unknown name is read as `other`.
  enum class Kind {
    held,            ///< the lock was held for something else, by `holder`
    other_schedule,  ///< the ID was used under the schedule in `detail`
    wrong_clock,     ///< the ID was done before its time, by the run `holder`
    dialect,         ///< the scheduler interprets the schedule in `detail` differently
    late,            ///< the duration in `detail` (--max-delay) had passed
    repeated_start,  ///< the host had already started the ID; `detail` is the schedule
    other,           ///< no occurrence was dropped
  };

  Kind kind = Kind::other;
  /// Groups the notices that share a quiet period, in which only the first is reported. Not empty.
  std::string cause;
  /// What is reported at most once: the ID of the dropped occurrence or, for `other`, any text.
  /// Empty for a lasting condition, which is reported again when the quiet period has ended.
  std::string subject = {};
  std::string detail = {};
  /// The host that has observed the incident, and when.
  std::string host = {};
  WallTime time = {};
  /// Stored without its user and note, and only if its run has acquired the lock.
  core::LockValue holder = {};
  /// Only in a notice that was read: when a run has reported it, or the earlier notice in whose
  /// quiet period it is. nullopt if nobody has, or only on a terminal.
  std::optional<WallTime> reported = {};
};

/// The Notice::holder for the run of `start`.
core::LockValue lock_value_of(const core::Start& start);

const char* name_of(Notice::Kind kind);

/// Who reports a notice, and until when its cause is then not reported again.
struct Reporter {
  /// The end of the quiet period. Reporters sort by it, earliest first.
  WallTime quiet_until = {};
  /// The ID of the run that reports; any other text means that nobody does.
  std::string run = {};

  friend auto operator<=>(const Reporter&, const Reporter&) = default;
};

/// Which earlier notices make a notice with a subject a duplicate.
enum class OncePer {
  subject,            ///< all with that subject
  subject_and_cause,  ///< only those that also have its cause
};

struct NoticeRequest {
  /// The lock in whose occurrence record the notice is stored.
  LockKey key;
  Notice notice;
  OncePer once_per = OncePer::subject;
  /// The proposed reporter. It loses if the subject has one, or the cause is in a quiet period.
  Reporter candidate = {};
  /// When the problem began. Older notices do not suppress this one.
  WallTime since = {};
  /// Nothing is stored or reported if the run with the ID `blocking_run` has started `occurrence`.
  std::string occurrence = {};
  std::string blocking_run = {};
};

redis::Command notice_command(const NoticeRequest& request);
/// Returns the reporter from the reply to notice_command(); nullopt after an error.
std::optional<Reporter> parse_reporter(const redis::Reply& reply);

}  // namespace redlock::store
