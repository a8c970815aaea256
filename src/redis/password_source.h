// Passwords that stand in a file or that a command prints: tokens that expire, secrets that rotate.
#pragma once

#include <string>

#include "base/result.h"

namespace redlock::redis {

/// At most one of them is set.
struct PasswordSource {
  std::string file = {};
  std::string command = {};  ///< for /bin/sh
  /// Where both are looked for; empty: here.
  std::string directory = {};

  bool exists() const { return !file.empty() || !command.empty(); }
};

/// The first line of what is there now. Blocks for as long as that takes, but no longer than 5 s
/// for somebody who is to write into a pipe. The error says what is wrong with which file, or how
/// the command ended.
Result<std::string> read_password(const PasswordSource& source);

}  // namespace redlock::redis
