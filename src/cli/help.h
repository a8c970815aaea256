// The output of -h, --help and -V.
#pragma once

#include <string>

#include "cli/options.h"

namespace redlock::cli {

/// Returns the text to print. The short help has the most common options and fits 80x24; the long
/// help has all options and exit statuses in 80 columns; the version is one line.
std::string text_of(Information what);

}  // namespace redlock::cli
