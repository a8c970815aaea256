// Detects a NAME that was probably meant as the start of COMMAND or as a server.
#pragma once

#include "cli/command_line.h"
#include "cli/settings.h"

namespace redlock::cli {

/// Adds to `settings.warnings` if the NAME of a run is a program that starts another, or a URL.
/// Unrelated jobs would then share a lock, so that is an error unless the rest of `line` indicates
/// that NAME is intended. `line` must have a NAME.
void check_name(Settings& settings, const CommandLine& line);

}  // namespace redlock::cli
