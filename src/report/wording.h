// The words for single things that lines are made of.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/strong.h"
#include "core/node_io.h"
#include "core/stop_schedule.h"

namespace redlock::report {

const char* word_for(core::RequestKind kind);
const char* word_for(core::Answer answer);

/// `pid 12 (rsync), 13 (sh, uninterruptible), 14 (su, no permission to kill)`.
std::string list_processes(const std::vector<pid_t>& pids);

/// What to do about processes that SIGKILL did not end.
std::string advice_on(const std::vector<pid_t>& pids);

/// `a, b, c`.
std::string list_of(const std::vector<std::string>& parts);

/// A server's words, to go on behind them.
std::string without_full_stop(std::string text);

/// That `command` could not be executed, and why, `error` being the errno of exec. If `name` is a
/// program, that one was perhaps meant, and NAME forgotten.
std::string cannot_run(const std::string& command, int error, const LockName& name);

/// A question for whoever has forgotten NAME before `sh -c '...'`, or -r before a URL; empty if
/// `name` is neither a program that starts others nor a URL.
std::string advice_on_name(const LockName& name);

/// Seconds since the epoch as date and time of this host.
std::string local_time(std::int64_t since);
/// The same as programs read it, `2026-12-17T02:30:01Z`.
std::string utc_time(std::int64_t since);

/// What becomes of processes that COMMAND left behind.
const char* fate_of_leftovers(core::Leftover policy);

}  // namespace redlock::report
