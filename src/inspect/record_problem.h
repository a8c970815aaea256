// Why the occurrence record of a lock could not be read.
#pragma once

#include <optional>
#include <string>

#include "store/occurrences.h"

namespace redlock::inspect {

struct RecordProblem {
  /// "SERVER: REASON", printable; empty if there is no problem.
  std::string text;
  /// The cause is not a missing permission. An ACL may omit the record of a lock that has no
  /// occurrences, so text output does not report a denial by default.
  bool is_fault = false;

  /// Adds the error of a server, if any. A fault takes precedence over a denial.
  void add(const std::string& server, const std::optional<store::RecordError>& error) {
    if (!error || is_fault) return;
    text = server + ": " + error->reason;
    is_fault = !error->refused;
  }
};

}  // namespace redlock::inspect
