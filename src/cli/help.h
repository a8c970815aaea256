// The output of -h, --help and -V.
#pragma once

#include <string>

namespace redlock::cli {

/// The most common options; fits on an 80x24 screen.
std::string short_help();
/// All options and exit statuses, in 80 columns.
std::string long_help();
/// The program name and version, on one line.
std::string version();

}  // namespace redlock::cli
