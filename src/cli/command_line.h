// The command line, split at NAME: options stand before it, COMMAND behind it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/option_names.h"

namespace redlock::cli {

/// An option as it was written.
struct WrittenOption {
  std::string name;                       ///< `-x` or `--long`
  const OptionInfo* info = nullptr;       ///< nullptr: there is none of that name
  std::optional<std::string> value = {};  ///< may be missing, or be there where none is taken
};

struct CommandLine {
  std::vector<WrittenOption> options;
  std::optional<std::string> name;
  /// What follows NAME, byte for byte.
  std::vector<std::string> rest;
  /// There was an action: no COMMAND follows, and options may stand behind NAME.
  bool acts = false;
};

/// Never fails: what is wrong with an option shows in it.
CommandLine split_command_line(const std::vector<std::string>& args);

}  // namespace redlock::cli
