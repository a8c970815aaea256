// Reads a password from a file or a command, to support expiring tokens and rotated secrets.
#pragma once

#include <string>

#include "base/result.h"

namespace redlock::redis {

/// At most one of `file` and `command` is set.
struct PasswordSource {
  std::string file = {};
  std::string command = {};  ///< for /bin/sh
  /// The working directory for `file` and `command`, if still accessible; empty if it is unknown.
  std::string directory = {};

  bool exists() const { return !file.empty() || !command.empty(); }
};

/// Returns the first line of the file or the command's output. Blocks without a timeout, but waits
/// at most 5 s for a pipe's writer. The error names the file or gives the command's exit status.
Result<std::string> read_password(const PasswordSource& source);

}  // namespace redlock::redis
