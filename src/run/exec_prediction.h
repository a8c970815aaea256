// Predicts whether COMMAND can be executed, without starting it.
#pragma once

#include <string>

namespace redlock::run {

/// Returns the errno with which execvp(3) would fail for `command`, or 0 unless failure is certain.
/// Follows #! lines, including `#!/usr/bin/env PROGRAM`, but does not examine binaries. Returns 0
/// if the file system has not responded within 1 s. Requires os::block_signals().
int predict_exec_error(const std::string& command);

}  // namespace redlock::run
