#include "inspect/occurrence_view.h"

#include <algorithm>
#include <functional>
#include <map>
#include <tuple>
#include <utility>

#include "core/deadlines.h"
#include "inspect/record_problem.h"
#include "report/occurrence_text.h"
#include "store/token.h"

namespace redlock::inspect {
namespace {

using OccurrenceRecords = std::vector<store::OccurrenceRecord>;

/// If no majority agrees on the lock, one server with the run's token is enough.
bool is_running(const core::Start& start, const LockView& lock) {
  if (start.state != core::Start::State::running || lock.state == LockView::State::free) {
    return false;
  }
  const auto holds = [&start](const std::optional<store::LockStatus>& status) {
    const auto holder = status ? store::parse_holder(status->holder) : std::nullopt;
    return holder && !holder->finished && status->holder.starts_with(start.run + '.');
  };
  if (lock.state == LockView::State::held) return holds(lock.holder);
  return std::ranges::any_of(lock.servers, holds, &LockView::Server::status);
}

core::Starts counted_starts(const OccurrenceRecords& records, const std::string& id) {
  core::Starts starts;
  for (const store::OccurrenceRecord& record : records) {
    const auto found = std::ranges::find(record.occurrences, id, &store::Occurrence::id);
    if (found != record.occurrences.end()) core::merge(starts, found->starts);
  }
  std::erase_if(starts, std::not_fn(&core::Start::counts));
  return starts;
}

/// Empty if nothing has started. The order within a record does not depend on the hosts' clocks, so
/// start times decide only between servers.
std::string current_id(const OccurrenceRecords& records, const LockView& lock) {
  const auto runs = [&lock](const core::Start& start) { return is_running(start, lock); };
  std::string latest;
  std::int64_t latest_time = -1;
  for (const store::OccurrenceRecord& record : records) {
    bool is_first = true;
    for (const store::Occurrence& occurrence : record.occurrences) {
      const core::Starts starts = counted_starts(records, occurrence.id);
      if (std::ranges::any_of(starts, runs)) return occurrence.id;
      if (starts.empty() || !std::exchange(is_first, false)) continue;
      const std::int64_t time = report::start_time(report::latest_start(starts));
      if (time <= latest_time) continue;
      latest = occurrence.id;
      latest_time = time;
    }
  }
  return latest;
}

/// Sets `problem` and `is_relevant` unless a quorum has returned both the lock and the record.
void check_quorum(OccurrenceView& view, const LockView& lock, const OccurrenceRecords& records) {
  std::size_t readable = 0;
  RecordProblem problem;
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (!lock.servers[i].status) continue;
    if (!records[i].error) ++readable;
    problem.add(lock.servers[i].name, records[i].error);
  }
  if (readable >= core::quorum_of(records.size())) return;
  view.problem = problem.text.empty() ? "too few servers replied" : problem.text;
  view.is_relevant = !view.id.empty() || problem.is_fault;
}

OccurrenceView::State state_of(const OccurrenceView& view, const LockView& lock) {
  using enum OccurrenceView::State;
  if (core::find_success(view.starts) != nullptr) return done;
  if (!view.problem.empty()) return unknown;
  if (view.starts.empty()) return not_started;
  if (is_running(view.starts.front(), lock)) return running;
  if (view.max_starts > 0 && view.starts.size() >= view.max_starts) return exhausted;
  return view.starts.front().state == core::Start::State::failed ? failed : unfinished;
}

}  // namespace

std::optional<OccurrenceView> occurrence_view(const config::OccurrenceConfig& requested,
                                              const LockView& lock,
                                              const OccurrenceRecords& records) {
  OccurrenceView view{.id = requested.exists() ? requested.id : current_id(records, lock),
                      .max_starts = requested.max_starts};
  // Starts within the same second keep the order of the record.
  std::multimap<std::tuple<bool, bool, std::int64_t>, core::Start, std::greater<>> ranked;
  for (const core::Start& start : counted_starts(records, view.id)) {
    ranked.emplace(std::tuple(start.state == core::Start::State::succeeded, is_running(start, lock),
                              report::start_time(start)),
                   start);
  }
  for (const auto& [rank, start] : ranked) view.starts.push_back(start);
  if (core::find_success(view.starts) == nullptr) check_quorum(view, lock, records);
  if (view.id.empty() && view.problem.empty()) return std::nullopt;
  view.state = state_of(view, lock);
  return view;
}

}  // namespace redlock::inspect
