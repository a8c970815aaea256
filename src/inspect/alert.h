// A line of output of --overdue or --within, and the filter with which --remind limits them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/strong.h"
#include "job/problem.h"

namespace redlock::inspect {

/// The topic of the alert that a check has no earlier state. It is printed only once.
inline constexpr const char* kFirstCheck = "first check";

struct Alert {
  /// Printable, and without a newline.
  std::string text;
  /// Identifies the problem among those of the job, whatever `text` says; empty if there is none.
  std::string topic;
  /// nullopt for a problem of the whole check.
  std::optional<LockKey> job = {};
  /// When the problem has begun, in seconds since the epoch. Earlier reports were about another.
  std::int64_t since = 0;
  /// It is the result for a job, and goes to stdout. Other alerts are logged as errors.
  bool is_result = false;
  /// Another check has printed it recently, so -q omits it.
  bool is_repeat = false;
};

/// Sets `is_repeat` in the alerts. The problems are those of reading the jobs.
using MarkRepeats = std::function<void(std::vector<Alert>&, const job::Problems&)>;

}  // namespace redlock::inspect
