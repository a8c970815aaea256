// Option values from the REDLOCK_RUN_* variables.
#pragma once

#include <vector>

#include "cli/option_table.h"

namespace redlock::cli {

OptionValues environment_values(config::GetEnv get_env);

/// A message for each unknown REDLOCK_RUN_* variable in the null-terminated `environment`, except
/// those that a container platform generates.
std::vector<config::Config::Warning> unknown_variables(char* const* environment);

}  // namespace redlock::cli
