// An incident is something that many runs observe, but only one should report. This file has the
// rules for when it is reported; incident/finder.h decides which incidents a run has observed.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "config/config.h"
#include "store/incident_notices.h"
#include "store/schedule_marks.h"

namespace redlock::incident {

struct Incident {
  store::Notice notice;
  /// The printable text to log. Empty if the notice only keeps other runs from reporting.
  std::string message;
  store::OncePer once_per = store::OncePer::subject;
  /// For an incident about a run without a result: that run's ID, or a prefix of it.
  std::string unfinished_run = {};
  /// For an occurrence that was skipped because another run held the lock: that run's ID.
  std::string blocking_run = {};
};

struct Incidents {
  std::vector<Incident> all = {};
  /// The ID of this run.
  std::string run = {};
  /// The indexes of the servers that vote on who reports: those that have just replied.
  std::vector<std::size_t> servers = {};
};

/// Whether a repeated start of `occurrence` has to be reported. A single one may be a manual run or
/// a catch-up after a reboot, so `previous` must be for another occurrence, and recent.
bool is_recurring(const config::OccurrenceConfig& occurrence, const store::RepeatedStart& previous);

/// Why the occurrence was dropped, as the name of the last store::Notice::Kind in `incidents` that
/// explains it; empty if it was not dropped.
std::string skip_reason(const Incidents& incidents);

}  // namespace redlock::incident
