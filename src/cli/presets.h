// Option values from the environment and the configuration file.
#pragma once

#include <string>
#include <vector>

#include "cli/option_table.h"

namespace redlock::cli {

OptionValues environment_values(config::GetEnv get_env);

/// Calls fail() if the file is unreadable or malformed, or has an unknown key.
OptionValues file_values(const std::string& path);

/// A message for each unknown REDLOCK_RUN_* variable in the null-terminated `environment`, except
/// those that a container platform generates.
std::vector<config::Config::Warning> unknown_variables(char* const* environment);

}  // namespace redlock::cli
