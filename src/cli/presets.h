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

/// Calls fail() if the variable of an option with kSafeguard is empty, unless another source has
/// supplied a value, or `action` does not use it. `given` has the values from all sources.
void reject_empty_variables(const OptionValues& given, config::Action action,
                            config::GetEnv get_env);

/// Calls fail() for an unknown REDLOCK_RUN_* variable that resembles a setting of `action`. Returns
/// a warning for each other unknown one, except those that a container platform generates.
/// `environment` is null-terminated, or nullptr.
std::vector<std::string> check_unknown_variables(char* const* environment, config::Action action);

}  // namespace redlock::cli
