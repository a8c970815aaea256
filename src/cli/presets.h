// The presets: option values from the configuration file and from the environment.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/option_table.h"

namespace redlock::cli {

/// Converts `Max_Run`, `--max-run` and `export REDLOCK_RUN_MAX_RUN` to `max-run`.
std::string normalize_key(std::string_view name);

/// Returns the user's configuration file (in `config_home`, or else `home`/.config) if it exists,
/// otherwise the one in /etc, or "" if neither exists. Both arguments may be nullptr.
std::string find_default_config(const char* config_home, const char* home);

/// Reads the option values in the configuration file. Calls fail() if it is unreadable, malformed
/// or has an unknown key; the message quotes no text from the file, which could be a password.
OptionValues file_values(const std::string& path);

/// Reads the REDLOCK_RUN_* variables. An empty one counts as unset, except with kAllowEmpty.
OptionValues environment_values(config::GetEnv get_env);

/// A message for each option with kSafeguard whose variable is empty, unless another source has
/// supplied a value. `given` has the values from all sources.
std::vector<config::Config::Warning> empty_variables(const OptionValues& given,
                                                     config::GetEnv get_env);

/// A message for each unknown REDLOCK_RUN_* variable in the null-terminated `environment`, except
/// those that a container platform generates.
std::vector<config::Config::Warning> unknown_variables(char* const* environment);

}  // namespace redlock::cli
