// Options as a command line and an environment give them. Used by all tests of options.
#pragma once

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <variant>

#include "cli/options.h"
#include "unit/words.h"

namespace redlock::cli {

using Variables = std::map<std::string, std::string>;

/// What look_up() finds. A test sets what it needs; nobody may rely on it being empty.
inline Variables variables;

/// As getenv(3).
inline const char* look_up(const char* name) {
  const auto found = variables.find(name);
  return found == variables.end() ? nullptr : found->second.c_str();
}

/// How `args` are refused; fails the test when they are not.
inline UsageError refusal(const Words& args, const Variables& environment = {}) {
  std::string command_line;
  for (const std::string& word : args) command_line.append("'").append(word).append("' ");
  CAPTURE(command_line);
  variables = environment;
  const auto result = parse_options(args, look_up);
  REQUIRE(std::holds_alternative<UsageError>(result));
  const UsageError error = std::get<UsageError>(result);
  CHECK(!error.message.empty());
  return error;
}

}  // namespace redlock::cli
