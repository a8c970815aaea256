// Tells a run that has lost its key whether --break was the cause.
#pragma once

#include "base/log.h"
#include "config/config.h"
#include "os/signals.h"
#include "redis/tls.h"
#include "report/incidents.h"

namespace redlock::run {

/// Reads the history from Incidents::servers_after_loss, over new connections, and logs an error if
/// it shows a --break of this run. Failures are not logged, because the loss has been reported.
/// Sends nothing unless the key was lost. `tls` may be nullptr if no server uses TLS.
void report_break(const config::Config& config, const report::Incidents& incidents, redis::Tls* tls,
                  const os::InheritedSignals& signals, Log& log);

}  // namespace redlock::run
