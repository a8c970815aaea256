// The details of a start: what the occurrence record stores about it besides its origin and result.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/wall_time.h"

namespace redlock::core {

/// A start may lack its details, and an archived one always does.
struct StartDetails {
  /// schedule::canonical_text() and schedule::zone_name(); empty without --schedule, or if unknown.
  std::string schedule = {};
  std::string zone = {};
  /// When the occurrence and the following one are due; kEpoch without --schedule.
  WallTime due = {};
  WallTime next_due = {};
  /// Whether the schedule follows systemd's rule for daylight saving time.
  bool has_systemd_dst = false;
  /// How far the host's clock is ahead of the server's; nullopt if that is unknown.
  std::optional<Seconds> clock_offset = {};
  /// Known once the run has ended: its duration, and the signal forwarded to COMMAND, or 0.
  std::optional<std::int64_t> took_ms = {};
  int forwarded_signal = 0;
};

}  // namespace redlock::core
