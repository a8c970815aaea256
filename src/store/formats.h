// Converts between values and the stored text that README.md describes. Only the store may include
// this file: its other headers take and return values. A parser accepts any text, because any
// client may have written it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/occurrence.h"
#include "core/origin.h"
#include "core/requests.h"
#include "core/start_details.h"
#include "store/incident_notices.h"
#include "store/schedule_marks.h"

namespace redlock::store {

// ---- The value of a lock key; see also token.h

/// Formats an ORIGIN: `HOST:PID:SINCE`, or `HOST [USER: NOTE]:PID:SINCE`.
std::string format_origin(const core::Origin& origin);
/// Parses an ORIGIN; nullopt if it is malformed.
std::optional<core::Origin> parse_origin(std::string_view text);
/// Removes the user and the note, or the details of a start, from a token.
std::string without_note(std::string token);
/// `break RUNID@ORIGIN`, with which the --break of `by` replaces the token of `run`.
std::string format_break(std::string_view run, const core::Origin& by);
/// `paused by ORIGIN`.
std::string format_pause(const core::Origin& by);

// ---- The history

/// The "DURATION OUTCOME" fields of a history entry.
std::string format_run_end(const core::RunEnd& end);
/// Parses a result of previous_run() in lua/lib/acquire.lua; nullopt if it is empty or malformed.
std::optional<core::PastRun> parse_previous_run(std::string_view text);

// ---- The occurrence record

inline constexpr std::string_view kMarksId = "%00marks";
inline constexpr std::string_view kNoticesId = "%00notices";

/// The stored form of an occurrence ID, which may contain any bytes.
std::string encode_occurrence(std::string_view id);
/// Parses one line of a record; nullopt if it is malformed or has no starts.
std::optional<core::StoredOccurrence> parse_occurrence(std::string_view line);

/// The stored form of `start`, whose `token` must be set.
std::string format_start(const core::Start& start);
/// Parses the starts of one occurrence, with a tab before each; nullopt if one is malformed.
std::optional<core::Starts> parse_starts(std::string_view text);

/// Replaces the note of `token` by `details`, as `HOST [NAME=VALUE;...]:PID:SINCE`.
std::string with_details(const std::string& token, const core::StartDetails& details);
/// Formats the details that --schedule determines.
std::string format_schedule(const core::StartDetails& details);
/// Parses any list of details. Unknown names are ignored.
core::StartDetails parse_details(std::string_view text);

/// Parse the marks and the notices of a record, with a tab before each. Malformed ones and unknown
/// marks are skipped.
Marks parse_marks(std::string_view text);
std::vector<Notice> parse_notices(std::string_view text);

}  // namespace redlock::store
