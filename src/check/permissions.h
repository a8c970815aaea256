// Evaluates which commands and keys a server denies, and which ACL rules would allow them. Performs
// no I/O.
#pragma once

#include <string_view>
#include <vector>

#include "check/findings.h"

namespace redlock::check {

/// The ACL pattern for the names of the locks that --check and --remind use.
inline constexpr std::string_view kOwnNames = "redlock-run?--*";

/// Whether locking requires this command, given in lower case.
bool is_required(std::string_view command);

/// The findings about the commands and keys that runs and the monitor use. Errors that only mean a
/// failed request are left to the caller, unless locking requires the command.
std::vector<Finding> check_permissions(const ServerFacts& facts, const config::Config& config);

}  // namespace redlock::check
