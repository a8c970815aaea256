// Reports whether --break was the reason why a run has lost its lock.
#pragma once

#include "incident/incident.h"
#include "run/runtime.h"

namespace redlock::run {

/// If the lock key was lost, reads the history over new connections, and logs an error if it shows
/// a --break of this run. A failed read is not logged, because the loss itself has been reported.
void report_break(const config::Config& config, const ProcessContext& context,
                  const incident::Incidents& incidents, Log& log);

}  // namespace redlock::run
