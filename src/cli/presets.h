// The presets: option values from the configuration file and from the environment.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/option_table.h"

namespace redlock::cli {

/// Converts `Max_Run`, `--max-run` and `export REDLOCK_RUN_MAX_RUN` to `max-run`.
std::string normalize_key(std::string_view name);

/// The user's file (in `config_home` if set, otherwise in `home`/.config) if it exists, otherwise
/// the one in /etc. Returns an empty string if neither exists. Both arguments may be nullptr.
std::string find_default_config(const char* config_home, const char* home);

/// Calls fail() if the file is unreadable or malformed, or has an unknown key. The message
/// has the line number, but no text from the file, which could be a password.
OptionValues file_values(const std::string& path);

/// An empty variable counts as unset, except for an option with kAllowEmpty.
OptionValues environment_values(config::GetEnv get_env);

/// A message for each option with kSafeguard whose variable is empty, unless another source has
/// supplied a value. `given` has the values from all sources.
std::vector<config::Config::Warning> empty_variables(const OptionValues& given,
                                                     config::GetEnv get_env);

/// A message for each unknown REDLOCK_RUN_* variable in the null-terminated `environment`, except
/// those that a container platform generates.
std::vector<config::Config::Warning> unknown_variables(char* const* environment);

}  // namespace redlock::cli
