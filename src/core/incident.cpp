#include "core/incident.h"

#include <map>

#include "core/deadlines.h"

namespace redlock::core {

bool is_dropped(const Lease& lease, const Verdict& verdict) {
  return lease.config().once && verdict.ending == Ending::held && !lease.is_held_for_occurrence();
}

std::optional<Start> unfinished_last_attempt(const Lease& lease, const Verdict& verdict) {
  if (verdict.ending != Ending::exhausted) return std::nullopt;
  // Servers list the last updated start first. An earlier one was reported by its successor.
  const Starts starts = lease.other_starts();
  if (starts.empty() || starts.front().state != Start::State::running) return std::nullopt;
  return starts.front();
}

/// The reporter is the run that a quorum of the servers has named or, without such a run, the one
/// with the smallest ID among those named. A failed request may have registered `run`, so it counts
/// as a vote for `run`.
bool is_reporter(const std::string& run, const std::vector<std::optional<std::string>>& reporters,
                 std::size_t servers) {
  std::map<std::string, std::size_t> votes;
  for (const std::optional<std::string>& reporter : reporters) ++votes[reporter.value_or(run)];
  for (const auto& [reporter, count] : votes) {
    if (count >= quorum_of(servers)) return reporter == run;
  }
  return votes.empty() || votes.begin()->first == run;
}

}  // namespace redlock::core
