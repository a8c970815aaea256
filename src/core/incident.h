// Finds the incidents that a run must report although its own result is routine (is_routine()).
// Also selects which of the runs that observe an incident reports it.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "core/deadlines.h"
#include "core/lease.h"
#include "core/verdict.h"

namespace redlock::core {

/// Whether the run has given up its occurrence because the lock's holder is doing other work. If
/// so, Lease::last_held() is that holder.
bool is_dropped(const Lease& lease, const Verdict& verdict);

/// The last start of an occurrence that has used up --attempts, if that start has no result.
std::optional<Start> unfinished_last_attempt(const Lease& lease, const Verdict& verdict);

/// Each run that observes an incident offers itself as the `candidate` to the servers, which reply
/// with the first run that has done so. `replies` has nullopt where a request was sent but has
/// failed, which counts as a vote for `candidate`, because it may have been executed. `servers`
/// also counts those that were not asked.
///
/// Returns the reporter that a quorum has named, or else the smallest one. At least one run gets
/// itself, and exactly one if all runs get replies from the same servers.
template <class Reporter>
Reporter select_reporter(const Reporter& candidate,
                         const std::vector<std::optional<Reporter>>& replies, std::size_t servers) {
  std::map<Reporter, std::size_t> votes;
  for (const std::optional<Reporter>& reply : replies) ++votes[reply.value_or(candidate)];

  for (const auto& [reporter, count] : votes) {
    if (count >= quorum_of(servers)) return reporter;
  }
  return votes.empty() ? candidate : votes.begin()->first;
}

}  // namespace redlock::core
