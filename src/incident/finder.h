// Finds the incidents that a run has to report although its result is routine, such as a dropped
// occurrence. Other runs observe them too, so they are logged through run/report_once.h.
#pragma once

#include <string>

#include "base/time.h"
#include "base/wall_time.h"
#include "config/config.h"
#include "core/lease.h"
#include "core/verdict.h"
#include "incident/incident.h"
#include "incident/observations.h"

namespace redlock::incident {

/// A run that has ended. Which incidents it has depends on nothing else.
struct EndedRun {
  const config::Config& config;
  const core::Lease& lease;
  const Observations& observed;
  core::Verdict verdict = {};
  TimePoint now = {};
  WallTime wall_now = {};
  /// The name of this host, not sanitized.
  std::string host = {};
  /// The messages go to a terminal, so a person has started the run.
  bool is_on_terminal = false;
  /// Only errors are logged (-q).
  bool is_quiet = false;
};

Incidents find_incidents(const EndedRun& run);

}  // namespace redlock::incident
