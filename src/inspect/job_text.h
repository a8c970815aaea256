// The parts of a job that several actions print as text. All results are printable.
#pragma once

#include <string>

#include "base/log.h"
#include "job/job.h"

namespace redlock::inspect {

/// Lines with the pause, the state of the lock and, with several servers, its state on each. For
/// several slots, a summary and one line per slot.
std::string status_text(const job::Job& job);
/// The slots that --status shows: all of --slots, or else those that are taken.
std::vector<const job::Lock*> shown_slots(const job::Job& job);
/// The value in `status`, but with the start time that the job's history has for its run.
core::LockValue shown_value(const job::Job& job, const store::LockStatus& status);

/// A line for each of the job's `pauses`, and another for its glob.
std::string pauses_text(const job::Job& job);
/// Which servers have the pause and which do not, and how to repair that.
std::string partial_pause_text(const job::PauseSpread& spread);

/// Describes how `run` has ended, such as "ok" or "exit status 3", or returns "running".
std::string result_text(const job::Run& run);
/// The time, host and result of the last finished run; empty if there is none.
std::string last_run_text(const job::Job& job);
/// The time, host and result of the last failed run; empty if there is none.
std::string last_failure_text(const job::Job& job);
/// Returns `running on web1 for 3m05s`, or an empty string if the job is not running.
std::string running_text(const job::Job& job);

/// Why the occurrence of `notice` was skipped.
std::string skip_reason_text(const job::Job& job, const store::Notice& notice);

/// Returns a text like `occurrence 'v2': done; attempt 1 started on web-07 at ... and succeeded`.
std::string occurrence_text(const job::OccurrenceStatus& occurrence);
/// Says that an occurrence record is unreadable; empty if none is, or if the ACL is the cause.
std::string record_problem_text(const job::Job& job);
/// Logs record_problem_text() as a warning.
void warn_about_record(const job::Job& job, Log& log);

}  // namespace redlock::inspect
