// Builds the Config from the command line, the environment and the configuration file. All input
// is validated before a server is contacted.
//
// A mistake that affects the action is a UsageError, even if the input has a meaning that could be
// obeyed. Input that may well be intended only adds to Config::warnings.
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
};

/// Parses and validates the arguments. Options end at NAME; the rest, after one optional `--`, is
/// COMMAND. The command line overrides the environment, which overrides the configuration file;
/// overridden values are not validated, and neither are presets that the action does not use. Only
/// the first error is returned. `environment` has the format of environ(7), or is nullptr; it is
/// only searched for unknown variables. `outer_ttl` is the TTL of an enclosing run, or zero.
std::variant<config::Config, Information, UsageError> parse_options(
    const std::vector<std::string>& args, config::GetEnv get_env,
    char* const* environment = nullptr, Duration outer_ttl = {});

}  // namespace redlock::cli
