// Builds the Config from the command line, the environment and the configuration file. All input
// is validated before a server is contacted.
#pragma once

#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "config/config.h"

namespace redlock::cli {

/// A text to print on stdout instead of running: -h, --help or -V.
enum class Information { short_help, long_help, version };

struct UsageError {
  /// The exit status, 64 or 78; 127 if an action without its dashes was parsed as NAME.
  int code = config::kExitUsage;
  std::string message;
  bool json = false;
  /// For an error found after the options and NAME of a run were accepted: a Config in which only
  /// the name, the key and `output` are valid, which is enough to update the report files.
  std::shared_ptr<const config::Config> run = {};
  /// The messages about the input that was accepted before the error. They may explain it.
  std::vector<config::Config::Warning> warnings = {};
};

/// Parses and validates the arguments. Options end at NAME; the rest, after one optional `--`, is
/// COMMAND. The command line overrides the environment, which overrides the configuration file;
/// overridden values are not validated. Only the first error is returned.
std::variant<config::Config, Information, UsageError> parse_options(
    const std::vector<std::string>& args, config::GetEnv get_env);

}  // namespace redlock::cli
