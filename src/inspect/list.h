// --list: all locks that are held.
#pragma once

#include "base/log.h"
#include "config/config.h"
#include "redis/survey.h"

namespace redlock::inspect {

/// Shows them on stdout, and says on `log` what went wrong. Returns the exit status: 0 however many
/// there are.
int list_locks(const config::Config& config, redis::Survey& survey, Log& log);

}  // namespace redlock::inspect
