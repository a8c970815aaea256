// The activity log that test jobs write: one line per event, appended atomically. Mutual exclusion
// is verified from this log alone, independently of redlock-run's output.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

namespace redlock::test {

/// An event in a process of `run` at time `at` (CLOCK_BOOTTIME ns). `what` is enter, beat, leave or
/// term (SIGTERM was caught). An enter record includes REDLOCK_FENCE, or 0 if that is unset.
struct JobRecord {
  std::string what;
  std::string run;
  pid_t pid = 0;
  std::int64_t at = 0;
  std::int64_t fence = 0;
};

/// Appends a record for the calling process. The clock is read before the write, so the process was
/// certainly alive at the recorded time. Async-signal-safe after the first call.
void append_job_record(const char* path, const char* what, const char* run);

using JobLog = std::vector<JobRecord>;

/// All complete lines, in file order. A missing file is an empty log. Calls forbid_retry() if two
/// runs overlap or one has entered twice, unless the test case allows that.
JobLog read_log(const std::string& path);

/// The number of `what` records of `run`, or of all runs if `run` is empty.
std::size_t count(const JobLog& log, const std::string& what, const std::string& run = "");
/// The distinct pids in the records of `run`.
std::vector<pid_t> pids_of(const JobLog& log, const std::string& run);
/// Time of the first "enter" record of `run`; -1 if there is none.
std::int64_t entry_time(const JobLog& log, const std::string& run);
/// Time of the last record of any process of `run`; -1 if there is none.
std::int64_t last_activity_time(const JobLog& log, const std::string& run);

/// Describes the first two runs that overlap; empty if none do. A run lasts from its first "enter"
/// record to the last record of any of its processes.
std::string overlap(const JobLog& log);

/// The maximum number of concurrent runs.
std::size_t max_concurrent_runs(const JobLog& log);

/// Describes the first run whose fencing token does not exceed all earlier ones; empty if there is
/// none. A missing token counts as 0. A violation calls forbid_retry().
std::string fencing_violation(const JobLog& log);

}  // namespace redlock::test
