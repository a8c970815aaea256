// The output of -h, --help and -V.
#pragma once

#include <string>

#include "cli/options.h"

namespace redlock::cli {

/// The short help has the most common options, and fits on an 80x24 screen. The long help has all
/// options and exit statuses, in 80 columns. The version is one line with the program's name.
std::string text_of(Information what);

}  // namespace redlock::cli
