// Logs the incidents of a run. Many runs observe the same incident, but only one logs it as an
// error, so that cron sends one mail.
#pragma once

#include "incident/incident.h"
#include "run/process_context.h"

namespace redlock::run {

/// Stores each incident on the servers, over new connections. It is logged as an error if they
/// select this run or cannot be reached, and otherwise as a warning. A repeated start is removed
/// from `incidents` unless incident::is_recurring(). Sends nothing if there is no incident.
void report_once(const config::Config& config, const ProcessContext& context,
                 incident::Incidents& incidents, Log& log);

}  // namespace redlock::run
