// Formats values for messages and reports.
#pragma once

#include <string>
#include <vector>

#include "base/wall_time.h"
#include "core/requests.h"

namespace redlock::report {

const char* name_of(core::RequestKind kind);
const char* name_of(core::ReplyCode reply_code);

std::string comma_separated(const std::vector<std::string>& parts);

/// Removes a trailing period, so that a server's error text can be embedded in a message.
std::string strip_trailing_period(std::string text);

/// Formats `time` in the local time zone.
std::string local_time(WallTime time);
/// Formats `time` as `2026-12-17T02:30:01Z`.
std::string utc_time(WallTime time);

}  // namespace redlock::report
