// Predicts whether the exec in spawn() would fail, without executing anything.
#pragma once

#include <string>

#include "base/time.h"

namespace redlock::os {

/// Returns the errno with which execvp(3) would fail for `command`, or 0 unless failure is certain.
/// Follows #! lines, including `#!/usr/bin/env PROGRAM`, but does not examine binaries. Returns 0
/// if the file system has not responded within `limit`. Requires block_signals().
int predict_exec_error(const std::string& command, Duration limit);

}  // namespace redlock::os
