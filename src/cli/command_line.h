// Parses the command line with CLI11.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/option_table.h"

namespace redlock::cli {

struct CommandLine {
  OptionValues values;
  std::optional<std::string> name;
  /// NAME came directly after `--`.
  bool name_follows_separator = false;
  /// The operands after NAME, unmodified.
  std::vector<std::string> rest;
  bool has_action = false;
  /// The first option that only prints a text (-h, --help or -V), or nullptr.
  const Option* information = nullptr;
  /// Syntax errors. Parsing continues after one, because a later --help takes precedence.
  std::vector<std::string> errors;

  /// Whether `--`, `-c` or `--command` follows NAME, and so marks where COMMAND begins.
  bool has_separator() const;
};

/// Splits `args` into options, NAME and further operands. Options end at NAME, unless an action
/// precedes it. `--` makes the next argument an operand.
CommandLine parse_command_line(const std::vector<std::string>& args);

/// The length of the option name at the start of `arg`, including its dashes. A long name ends at
/// `=`, `:` or white space. Errors show only the name, because the rest could contain a password.
std::size_t option_name_size(std::string_view arg);

}  // namespace redlock::cli
