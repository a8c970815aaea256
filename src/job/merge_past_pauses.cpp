// Decides when a job was paused, and what has been acknowledged.
#include <algorithm>
#include <functional>
#include <utility>

#include "base/wall_time.h"
#include "job/merge.h"

namespace redlock::job {
namespace {

/// Returns the latest mark that a quorum may have stored: with three servers, the middle one. A
/// pause that only a minority has stored has not prevented any run. `order` maps a mark to a pair
/// whose first member is its time; marks from the future are ignored. `unread` servers are assumed
/// to have the mark.
template <class Mark, class Order>
std::optional<Mark> confirmed_mark(const Job& job, const JobCopies& copies,
                                   std::optional<Mark> store::Marks::* member, std::size_t unread,
                                   Order order) {
  std::vector<Mark> marks;
  for (const JobCopy& copy : copies) {
    const std::optional<Mark>& mark = copy.record.marks.*member;
    if (mark && order(*mark).first <= job.now + kMaxEarly) marks.push_back(*mark);
  }

  const std::size_t needed = min_confirming(job.server_count(), unread);
  if (marks.size() < needed) return std::nullopt;
  std::ranges::sort(marks, std::greater(), order);
  return marks[needed - 1];
}

/// Shortens the last period of `log` if that pause has ended without a mark.
/// `refused` is the scheduled time of the last run that a pause has refused.
void correct_last_period(store::PauseLog& log, const Job& job, WallTime refused) {
  WallTime& end = log.periods.back().end;
  if (!job.pause && end > job.now + kMaxEarly) end = std::max(log.time, refused);
  end = std::min(end, job.now);
  for (const Run& run : job.history.runs) {
    if (run.started > log.time + kMaxEarly) end = std::min(end, run.started);
  }
}

}  // namespace

void merge_past_pauses(Job& job, const JobCopies& copies) {
  const std::size_t unread = job.problems.size() + job.record_problems.size();
  const auto acknowledged =
      confirmed_mark(job, copies, &store::Marks::acknowledged, unread,
                     [](const auto& mark) { return std::pair(mark.misses, mark.failures); });
  job.acknowledged = acknowledged.value_or(store::Acknowledgment());

  // Of two logs written in one second, the one that ends earlier is newer: it is from --resume.
  const auto log_order = [](const store::PauseLog& mark) {
    return std::pair(mark.time, -mark.periods.back().end.time_since_epoch());
  };
  store::PauseLog& log = job.pause_log;
  log = confirmed_mark(job, copies, &store::Marks::pauses, unread, log_order)
            .value_or(store::PauseLog());

  // A server that has missed a --resume marks every run, so this mark needs a visible quorum.
  job.paused_run =
      confirmed_mark(job, copies, &store::Marks::paused, /*unread=*/0,
                     [](const auto& mark) { return std::pair(mark.details.due, mark.time); });
  const WallTime refused = job.paused_run ? job.paused_run->details.due : kEpoch;
  if (!log.periods.empty()) correct_last_period(log, job, refused);

  // A run was refused after the last period. That pause has no mark, as when it was set without
  // access to a record of the job, so it is unknown when it began.
  const WallTime logged_until = log.periods.empty() ? kEpoch : log.periods.back().end + kMaxEarly;
  if (refused > logged_until) {
    log.unknown_until = refused - Seconds(1);
    log.periods.push_back({refused, refused});
  }

  if (!job.pause) return;
  const WallTime since = std::clamp(job.pause->origin.since, kEpoch, job.now);
  if (log.periods.empty() || log.periods.back().end < since) log.periods.push_back({since, since});
  const Duration left = job.pause->remaining;
  log.periods.back().end = left.is_infinite() ? job.now : job.now + whole_seconds(left);
}

}  // namespace redlock::job
