// How other common schedulers read a cron expression.
#pragma once

#include <string_view>
#include <vector>

#include "schedule/cron.h"

namespace redlock::schedule {

struct Reading {
  /// Refers to static storage.
  std::string_view scheduler;
  Cron cron;
};

/// The readings of the text of `cron` that match a civil time that `cron` does not. Omits the
/// schedulers that reject the text. Empty for most expressions.
std::vector<Reading> conflicting_readings(const Cron& cron);

}  // namespace redlock::schedule
