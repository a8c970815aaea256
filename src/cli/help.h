// The output of -h, --help and -V.
#pragma once

#include <string>

#include "cli/options.h"

namespace redlock::cli {

/// The most common options; fits on an 80x24 screen.
std::string short_help();
/// All options and exit statuses, in 80 columns.
std::string long_help();
/// One of the two above, or a line with the program name and version.
std::string text_of(Information what);

}  // namespace redlock::cli
