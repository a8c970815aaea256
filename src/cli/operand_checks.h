// Detects operands that were probably not meant as NAME and COMMAND.
#pragma once

#include "cli/command_line.h"
#include "cli/settings.h"

namespace redlock::cli {

/// Checks the operands of a run; `line` must have a NAME. Calls fail() only if COMMAND could not be
/// executed anyway, and otherwise adds to `settings.warnings`.
void check_operands(Settings& settings, const CommandLine& line, config::GetEnv get_env);

}  // namespace redlock::cli
