// Logs the incidents of a run, so that only one of the runs that observe each causes a mail.
#pragma once

#include "base/log.h"
#include "config/config.h"
#include "os/signals.h"
#include "redis/tls.h"
#include "report/incidents.h"

namespace redlock::run {

/// Stores each incident on the servers, over new connections. It is logged as an error if they
/// select this run or cannot be reached, and otherwise as a warning. Sends nothing if there is no
/// incident. Removes a repeated start from `incidents` unless report::is_recurring(). `tls` may be
/// nullptr if no server uses TLS.
void report_once(const config::Config& config, report::Incidents& incidents, redis::Tls* tls,
                 const os::InheritedSignals& signals, Log& log);

}  // namespace redlock::run
