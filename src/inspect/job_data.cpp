#include "inspect/job_data.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/deadlines.h"
#include "inspect/lock_view.h"
#include "os/clock.h"

namespace redlock::inspect {
namespace {

void add_skipped(std::vector<store::Notice>& skipped, const std::vector<store::Notice>& notices) {
  for (const store::Notice& notice : notices) {
    const auto is_same = [&notice](const store::Notice& known) {
      return known.subject == notice.subject && known.cause == notice.cause;
    };
    if (notice.kind == store::Notice::Kind::other || std::ranges::any_of(skipped, is_same))
      continue;
    skipped.insert(
        std::ranges::upper_bound(skipped, notice.time, std::greater(), &store::Notice::time),
        notice);
  }
}

}  // namespace

std::vector<Problem> problems_of(const JobCopies& copies) {
  std::vector<Problem> problems;
  for (const JobData& copy : copies) {
    const std::optional<redis::Failure>& error =
        copy.lock_error ? copy.lock_error : copy.detail_error;
    if (error) problems.emplace_back(copy.server, *error);
  }
  return problems;
}

bool is_complete(const JobCopies& copies) {
  return copies.size() - problems_of(copies).size() >= core::quorum_of(copies.size());
}

std::optional<store::Pause> pause_of(const JobCopies& copies) {
  std::vector<store::Pause> pauses;
  for (const JobData& copy : copies) {
    if (copy.pause) pauses.push_back(*copy.pause);
  }
  // A server that could not be read is no evidence of a pause.
  const std::size_t needed = servers_to_pause(copies.size());
  if (pauses.size() < needed) return std::nullopt;
  std::ranges::sort(pauses, std::less(), &store::Pause::remaining);
  return pauses[pauses.size() - needed];
}

bool is_pause_unknown(const JobCopies& copies) {
  std::size_t paused = 0;
  std::size_t failed = 0;
  for (const JobData& copy : copies) {
    if (copy.pause) ++paused;
    if (!copy.pause && copy.lock_error) ++failed;
  }
  return is_pause_undecided(paused, failed, copies.size());
}

NamedHistory history_of(const std::string& name, const JobCopies& copies) {
  NamedHistory result{
      .name = name, .key = copies.front().key, .job = {}, .pause = pause_of(copies)};
  std::vector<JobRecord> records;
  for (const JobData& copy : copies) {
    if (copy.lock_error || copy.detail_error || copy.history_denial) continue;
    result.record_problem.add(copy.server, copy.record.error);
    add_skipped(result.skipped, copy.notices);
    JobRecord record{.history = copy.history,
                     .reply_age = os::boot_now() - copy.history_read_at,
                     .occurrences = copy.occurrences};
    for (const auto& [slot, lock] : copy.locks) record.locks.push_back(lock);
    records.push_back(std::move(record));
  }
  result.job =
      merge_history(records, copies.size(), copies.size() - records.size(), os::wall_ms() / 1000);
  result.incomplete = records.size() < core::quorum_of(copies.size());
  return result;
}

}  // namespace redlock::inspect
