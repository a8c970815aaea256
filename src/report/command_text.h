// Describes problems with COMMAND and its processes.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "config/config.h"
#include "core/received_signals.h"
#include "core/stop_sequence.h"

namespace redlock::report {

/// Formats `pids` as `pid 12 (rsync), 13 (sh, uninterruptible), 14 (su, no permission to kill)`.
std::string list_processes(const std::vector<pid_t>& pids);

/// The message about `pids`, which have outlived COMMAND.
std::string leftover_text(const std::vector<pid_t>& pids, core::Leftover policy,
                          const core::ReceivedSignals& signals);

/// Why these processes have survived SIGKILL, starting with "; "; empty if that is unknown.
const char* survivor_hint(const std::vector<pid_t>& pids);

/// The message for an exec that failed with the errno `error`. It begins with the likely cause if
/// NAME may have been omitted, and hides the value if COMMAND is VARIABLE=VALUE.
std::string exec_error_text(const config::Config& config, int error);

/// A warning if `command` runs a program known to delegate its work to a daemon or another host,
/// where stopping COMMAND does not stop it; otherwise empty.
std::string remote_command_warning(const std::vector<std::string>& command);

}  // namespace redlock::report
