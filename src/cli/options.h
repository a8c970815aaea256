// The command line, the environment and the configuration file, read into what the program needs.
// Touches nothing: every mistake is found before a server is asked.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "config/config.h"

namespace redlock::cli {

/// To be printed on stdout instead of a run: -h, --help or -V.
enum class Information { daily_help, all_help, version };

/// What is wrong and how to mend it. `code`: the exit status, 64 or 78.
struct UsageError {
  int code = config::kExitUsage;
  std::string message;
  /// To be told as an object.
  bool json = false;
};

/// Options end at NAME; what follows it is COMMAND, byte for byte, after one optional `--`. An
/// option that is not given is looked for in the environment as REDLOCK_RUN_ and its long name, and
/// then in the configuration file.
std::variant<config::Config, Information, UsageError> parse_options(
    const std::vector<std::string>& args, config::GetEnv get_env);

}  // namespace redlock::cli
