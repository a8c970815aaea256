// Why a server could not be read.
#pragma once

#include <string>
#include <vector>

#include "redis/errors.h"

namespace redlock::inspect {

struct Problem {
  Problem(const std::string& server, const redis::Failure& error)
      : text(server + ": " + error.reason), code(error.kind) {}

  /// "SERVER: REASON", printable.
  std::string text;
  redis::Failure::Kind code;
};

/// The exit status of a result that is incomplete because of `problems`: 69, 77 or 78.
int exit_status_of(const std::vector<Problem>& problems);

}  // namespace redlock::inspect
