// Combines --once-for, --schedule and --attempts with the other options.
#pragma once

#include <cstdint>

#include "cli/settings.h"

namespace redlock::cli {

/// Completes `settings.lock.occurrence`, and shortens the wait to end when the next occurrence is
/// due. `now_ms` counts from the epoch. Calls fail() for invalid input.
void resolve_occurrence(Settings& settings, config::GetEnv get_env, std::int64_t now_ms);

}  // namespace redlock::cli
