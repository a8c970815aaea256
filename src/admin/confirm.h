// The confirmation prompt of the destructive commands.
#pragma once

#include <string>

#include "base/log.h"
#include "config/config.h"

namespace redlock::admin {

/// Prompts with `question` unless --yes was given. `action` completes "use --yes to". Returns the
/// exit status: 0 to proceed, 75 if the user declined, 64 without a terminal.
int confirm(const config::Config& config, const std::string& action, const std::string& question,
            Log& log);

}  // namespace redlock::admin
