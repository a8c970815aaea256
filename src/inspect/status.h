// --status: who has a lock.
#pragma once

#include "config/config.h"
#include "redis/survey.h"

namespace redlock::inspect {

/// Shows the lock on stdout. Returns the exit status: 0 if it is free, or a slot is; 75 if it is
/// held; 69 or 77 if too few servers have answered.
int show_status(const config::Config& config, redis::Survey& survey);

}  // namespace redlock::inspect
