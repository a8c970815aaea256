// Maps the result of a run to an exit status. The statuses are a stable interface, documented in
// --help and the man page.
#pragma once

#include "core/supervision.h"

namespace redlock::config {

/// The exit statuses follow sysexits(3) before COMMAND starts, and resemble timeout(1) afterwards.
enum ExitCode : int {
  kExitUsage = 64,
  kExitUnavailable = 69,
  kExitInternal = 70,
  kExitOsError = 71,
  kExitHeld = 75,
  kExitDenied = 77,
  kExitConfig = 78,
  kExitLost = 122,
  kExitSurvivors = 123,
  kExitMaxRun = 124,
  kExitNotExecutable = 126,
  kExitNotFound = 127,
};

/// The process terminates with `signal`, or exits with `code` if `signal` is 0 or is not fatal.
struct ProcessExit {
  int code = 0;
  int signal = 0;
};

/// The exit status for an exec that failed with errno `error`.
ExitCode exec_failure_code(int error);

/// Maps `verdict` to an exit. `held_code` is -E; with `skip_on_error` it also replaces 69 and 77.
ProcessExit process_exit(const core::Verdict& verdict, int held_code, bool skip_on_error = false);

}  // namespace redlock::config
