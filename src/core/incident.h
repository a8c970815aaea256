// What a run that has given up must report although its own result is routine (is_routine()), and
// which of the runs that have observed the same incident reports it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "core/lease.h"
#include "core/verdict.h"

namespace redlock::core {

/// Whether the run has dropped its occurrence, because Lease::last_held() is not working on it.
bool is_dropped(const Lease& lease, const Verdict& verdict);

/// The last start of an occurrence that has used up --attempts, if that start has no result.
std::optional<Start> unfinished_last_attempt(const Lease& lease, const Verdict& verdict);

/// Each run that observes an incident registers with the servers, which reply with the first run
/// that has done so. `reporters` has these replies, with nullopt where a request was sent but has
/// failed. `servers` also counts those that were not asked.
///
/// Returns whether `run` must report the incident. That is true for at least one run, and for
/// exactly one if all runs get replies from the same servers.
bool is_reporter(const std::string& run, const std::vector<std::optional<std::string>>& reporters,
                 std::size_t servers);

}  // namespace redlock::core
