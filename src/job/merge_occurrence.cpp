// Decides which occurrence --status shows, and its state.
#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <tuple>

#include "base/wall_time.h"
#include "core/deadlines.h"
#include "core/occurrence.h"
#include "job/merge.h"

namespace redlock::job {
namespace {

bool is_running(const core::Start& start, const Job& job) {
  return start.state == core::Start::State::running && job.lock().may_be_running(start.run);
}

using Recency = std::tuple<bool, std::ptrdiff_t, WallTime>;

/// A sort key that is larger for a later start. The history orders the runs that it lists; only
/// older ones are compared by the clocks of their hosts.
Recency recency_of(const core::Start& start, const Job& job) {
  const Run* const run = job.history.find(start.run);
  if (run == nullptr) return {false, 0, start.began()};
  return {true, job.history.runs.data() - run, kEpoch};
}

core::Starts counted_starts(const JobCopies& copies, const std::string& id) {
  core::Starts starts;
  for (const JobCopy& copy : copies) {
    const auto found = std::ranges::find(copy.record.occurrences, id, &core::StoredOccurrence::id);
    if (found != copy.record.occurrences.end()) core::merge(starts, found->starts);
  }

  std::erase_if(starts, std::not_fn(&core::Start::counts));
  return starts;
}

/// The ID of the running occurrence, or else the most recent one; empty if nothing has started.
/// Only the first of each record is a candidate, because a record's order depends on no clock.
std::string current_id(const Job& job, const JobCopies& copies) {
  std::string latest;
  std::optional<Recency> latest_start;
  for (const JobCopy& copy : copies) {
    bool is_first = true;
    for (const core::StoredOccurrence& occurrence : copy.record.occurrences) {
      const core::Starts starts = counted_starts(copies, occurrence.id);
      for (const core::Start& start : starts) {
        if (is_running(start, job)) return occurrence.id;
        if (!is_first || recency_of(start, job) <= latest_start) continue;
        latest = occurrence.id;
        latest_start = recency_of(start, job);
      }
      is_first = is_first && starts.empty();
    }
  }
  return latest;
}

/// Sets `problem` and `is_relevant` unless a quorum has returned both the lock and the record.
void check_quorum(OccurrenceStatus& occurrence, const JobCopies& copies) {
  std::size_t readable = 0;
  std::optional<Problem> problem;
  for (std::size_t i = 0; i < copies.size(); ++i) {
    if (copies[i].lock_failure) continue;
    if (!copies[i].record.error) ++readable;
    add_record_problem(problem, copies, i);
  }

  if (readable >= core::quorum_of(copies.size())) return;
  occurrence.problem = problem ? problem->text() : "too few servers replied";
  occurrence.is_relevant = !occurrence.id.empty() || (problem && !problem->is_denial());
}

OccurrenceStatus::State state_of(const OccurrenceStatus& occurrence, const Job& job) {
  using enum OccurrenceStatus::State;
  const core::Starts& starts = occurrence.starts;
  if (core::find_success(starts) != nullptr) return done;
  if (!occurrence.problem.empty()) return unknown;
  if (starts.empty()) return not_started;
  if (is_running(starts.front(), job)) return running;
  if (core::is_exhausted(starts, occurrence.max_starts, /*holder_ids=*/{})) return exhausted;
  return starts.front().state == core::Start::State::failed ? failed : unfinished;
}

}  // namespace

std::optional<OccurrenceStatus> merge_occurrence(const config::OccurrenceConfig& requested,
                                                 const Job& job, const JobCopies& copies) {
  OccurrenceStatus occurrence{.id = requested.exists() ? requested.id : current_id(job, copies),
                              .max_starts = requested.max_starts};

  // Sorts the starts: successful, running, then the latest. Ties keep the order of the record.
  std::multimap<std::tuple<bool, bool, Recency>, core::Start, std::greater<>> ranked;
  for (const core::Start& start : counted_starts(copies, occurrence.id)) {
    const bool has_succeeded = start.state == core::Start::State::succeeded;
    ranked.emplace(std::tuple(has_succeeded, is_running(start, job), recency_of(start, job)),
                   start);
  }
  for (const auto& [rank, start] : ranked) occurrence.starts.push_back(start);

  if (core::find_success(occurrence.starts) == nullptr) check_quorum(occurrence, copies);
  if (occurrence.id.empty() && occurrence.problem.empty()) return std::nullopt;

  occurrence.state = state_of(occurrence, job);
  return occurrence;
}

}  // namespace redlock::job
