// --break: takes a lock away from its holder.
#pragma once

#include "base/log.h"
#include "config/config.h"
#include "redis/survey.h"

namespace redlock::inspect {

/// Shows the lock, asks unless --yes was given, and removes the key if its holder has not changed
/// since. Returns the exit status: 0 if the lock is free now, or was; 75 if the holder has changed,
/// or the user said no; 64 if there is no terminal to ask at.
int take_lock_away(const config::Config& config, redis::Survey& survey, Log& log);

}  // namespace redlock::inspect
