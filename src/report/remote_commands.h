// Detects commands that delegate their work to a daemon or another host. That work is outside the
// job's process tree, so stopping COMMAND does not stop it.
#pragma once

#include <string>
#include <vector>

namespace redlock::report {

/// A warning if `command` runs a known program of this kind; otherwise empty.
std::string remote_command_warning(const std::vector<std::string>& command);

}  // namespace redlock::report
