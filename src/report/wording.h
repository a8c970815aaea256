// Formats values for messages and reports.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/strong.h"
#include "core/node_io.h"
#include "core/stop_schedule.h"

namespace redlock::report {

const char* name_of(core::RequestKind kind);
const char* name_of(core::Answer answer);

/// `pid 12 (rsync), 13 (sh, uninterruptible), 14 (su, no permission to kill)`.
std::string list_processes(const std::vector<pid_t>& pids);

/// The remedy for processes that survived SIGKILL.
std::string unkillable_hint(const std::vector<pid_t>& pids);

/// `a, b, c`.
std::string list_of(const std::vector<std::string>& parts);

/// Removes a trailing period, so that a server's error text can be embedded in a message.
std::string without_full_stop(std::string text);

/// The message for an exec that failed with the errno `error`. If `name` is itself a program, it
/// suggests that NAME was omitted.
std::string cannot_run(const std::string& command, int error, const LockName& name);

/// A warning if `name` is an interpreter or wrapper (NAME was probably omitted) or a URL (-r was);
/// otherwise empty.
std::string advice_on_name(const LockName& name);

/// Formats seconds since the epoch in the local time zone.
std::string local_time(std::int64_t since);
/// Formats seconds since the epoch as `2026-12-17T02:30:01Z`.
std::string utc_time(std::int64_t since);

/// Describes what `policy` does with leftover processes.
const char* leftover_action_text(core::Leftover policy);

}  // namespace redlock::report
