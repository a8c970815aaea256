// The syntax of the configuration file: `key = value` lines, where the keys are long option names.
// Values are never expanded or executed.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace redlock::cli {

struct ConfigLine {
  std::string key;  ///< normalized
  std::string value;
  std::string location;  ///< FILE:LINE, for messages
};

/// Converts `Max_Run`, `--max-run` and `export REDLOCK_RUN_MAX_RUN` to `max-run`.
std::string normalize_key(std::string_view name);

/// Ignores blank lines, lines that begin with `#`, and whitespace around keys and values. The error
/// names the file and, for a syntax error, the line.
Result<std::vector<ConfigLine>> read_config(const std::string& path);

/// The user's file (in `config_home` if set, otherwise in `home`/.config) if it exists, otherwise
/// the one in /etc. Returns an empty string if neither exists. Both arguments may be nullptr.
std::string find_default_config(const char* config_home, const char* home);

}  // namespace redlock::cli
