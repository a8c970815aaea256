#include "core/incident.h"

namespace redlock::core {

bool is_dropped(const Lease& lease, const Verdict& verdict) {
  if (!lease.config().once || verdict.ending != Ending::held || !lease.last_held()) return false;

  // A wait can expire just as the last allowed start ends, before the run has seen its result.
  const bool has_start_left = !is_exhausted(lease.other_starts(), lease.config().max_starts, {});
  return has_start_left && !lease.is_held_for_occurrence();
}

std::optional<Start> unfinished_last_attempt(const Lease& lease, const Verdict& verdict) {
  if (verdict.ending != Ending::exhausted) return std::nullopt;

  // Check only the last updated start, which is listed first; the earlier ones have been reported
  // by their successors.
  const Starts starts = lease.other_starts();
  if (starts.empty() || starts.front().state != Start::State::running) return std::nullopt;
  return starts.front();
}

}  // namespace redlock::core
