// The details of a start, which the occurrence record stores in the note of its token.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/wall_time.h"
#include "core/requests.h"

namespace redlock::store {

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

/// Replaces the note of `token` by `details`, as `HOST [NAME=VALUE;...]:PID:SINCE`.
std::string with_details(const std::string& token, const StartDetails& details);
/// The details in the token of a stored start. Unknown names are ignored.
StartDetails details_of(const core::Start& start);
/// Formats the details that --schedule determines. parse_details() reads any list of details.
std::string format_schedule(const StartDetails& details);
StartDetails parse_details(std::string_view text);

/// When `start` began, by the clock of its host; kEpoch, which sorts first, if that is unknown.
WallTime start_time(const core::Start& start);

}  // namespace redlock::store
