// The record of a chaos run, and the invariant checks on it. The checks perform no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "support/jobs/job_log.h"

namespace redlock::chaos {

/// One run of redlock-run, from start to end (CLOCK_BOOTTIME ns).
struct RunRecord {
  std::string name;
  std::int64_t started = 0;
  std::int64_t ended = 0;
  std::string termination;
  std::string err;
  /// Additional exits that are allowed because a fault was injected into its processes.
  std::vector<std::string> allowed_exits;
};

/// No majority of servers could be reached from `from` to `until`.
struct Outage {
  std::int64_t from = 0;
  std::int64_t until = 0;
};

struct Record {
  std::int64_t ttl = 0;
  test::JobLog log;
  std::vector<RunRecord> runs;
  std::vector<Outage> outages;
};

/// The exit of a run that no fault affected.
extern const std::string kNormalExit;
/// The exit after a lost lease.
extern const std::string kLeaseLostExit;

/// Jobs that ran concurrently. Like every check, returns one line per violation.
std::vector<std::string> overlaps(const Record& record);
/// Fencing tokens that did not increase.
std::vector<std::string> fencing_violations(const Record& record);
/// Jobs still running during an outage after the last lease must have expired.
std::vector<std::string> lease_overruns(const Record& record);
/// Exits that no injected fault explains, in particular lost leases.
std::vector<std::string> unexpected_exits(const Record& record);
/// The violations from all checks.
std::vector<std::string> violations(const Record& record);

}  // namespace redlock::chaos
