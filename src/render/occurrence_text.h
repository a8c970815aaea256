// Describes an occurrence and its starts, as printable text and as JSON.
#pragma once

#include <string>
#include <string_view>

#include "config/config.h"
#include "core/occurrence.h"

namespace redlock::render {

/// An occurrence ID with control characters escaped; a valid one is never truncated.
std::string printable_occurrence(std::string_view id);

/// Returns "occurrence 'ID'".
std::string occurrence_name(std::string_view id);

/// Where and when the run started: "on web-07 at 2026-12-25 02:30:01".
std::string origin_text(const core::Origin& origin);
std::string origin_text(const core::Start& start);
/// How a run ended, given that it no longer holds the lock: "exited with status 3".
std::string ending_text(const core::Start& start);

/// How to let the occurrence of `lock` run again. It ends with arguments that are quoted for a
/// shell, or are placeholders if they cannot be printed. With other servers or another prefix they
/// would denote another job; the servers are not shown, because a URL may need a password.
std::string forget_advice(const config::LockConfig& lock);
/// The option that permits one more attempt after the `starts` that count: "--attempts 2".
std::string retry_option(const core::Starts& starts);
/// The causes of a repeated start on `host`, and how to allow it.
std::string repeated_start_advice(std::string_view host);
/// What to do about an occurrence that was started under another schedule.
inline constexpr const char* kOtherScheduleAdvice =
    "give each job its own NAME, and use the same schedule on all hosts";
/// Why a scheduler starts a job at further times, and how to run it then.
std::string either_day_advice(std::string_view portable_schedule);
/// How to make up for a scheduled time that a pause has skipped.
inline constexpr const char* kPausedTimeAdvice =
    "unless a later start runs this occurrence, start the job's command line by hand, without "
    "--max-delay, once this pause has ended";

/// The message for a skipped run: "already done: occurrence 'ID' ran DETAILS; to run it again...".
std::string already_done_text(const config::LockConfig& lock, std::string_view details);
/// The message for an occurrence that has no attempts left, given the starts that count.
std::string exhausted_text(const config::LockConfig& lock, const core::Starts& starts);
/// The message for a previous run without a result.
std::string unfinished_text(const core::Origin& origin);

/// Formats `start` as JSON: host, pid, began, outcome, exit_status, signal and, if stored,
/// forwarded_signal, schedule and time_zone. The outcome is `unfinished` if no end is recorded.
std::string start_json(const core::Start& start);

}  // namespace redlock::render
