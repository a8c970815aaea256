// What -h, --help and -V show.
#pragma once

#include <string>

namespace redlock::cli {

/// What people use every day, on a screen of 24 lines.
std::string short_help();
/// All options and exit statuses.
std::string long_help();
/// Name and version, one line.
std::string version();

}  // namespace redlock::cli
