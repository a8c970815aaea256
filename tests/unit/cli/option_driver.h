// Helpers for testing parse_options() with a fake environment.
#pragma once

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <string_view>
#include <variant>

#include "cli/options.h"
#include "unit/cli/words.h"

namespace redlock::cli {

using Variables = std::map<std::string, std::string>;

/// The fake environment. It is shared between tests, so do not assume that it is empty.
inline Variables variables;

/// getenv(3) for the fake environment. Unless a test provides its own configuration file, an empty
/// one replaces the machine's /etc/redlock-run.conf.
inline const char* fake_getenv(const char* name) {
  if (const auto found = variables.find(name); found != variables.end())
    return found->second.c_str();
  const bool is_config = std::string_view(name) == "REDLOCK_RUN_CONFIG";
  return is_config && !variables.contains("XDG_CONFIG_HOME") ? "/dev/null" : nullptr;
}

/// The error for `args`. Fails the test if they are accepted.
inline UsageError usage_error(const Words& args, const Variables& environment = {}) {
  std::string command_line;
  for (const std::string& word : args) command_line.append("'").append(word).append("' ");
  CAPTURE(command_line);
  variables = environment;
  const auto result = parse_options(args, fake_getenv);
  REQUIRE(std::holds_alternative<UsageError>(result));
  const UsageError error = std::get<UsageError>(result);
  CHECK(!error.message.empty());
  return error;
}

}  // namespace redlock::cli
