// Fuzzes the merge of a job's copies, and the output of the result. The input is the requested
// occurrence ID, followed by |LOCK|COUNTER|PAUSE|HISTORY|RECORD, the values of these keys, for each
// server. An empty value is a missing key. A server with the LOCK `down` cannot be read.
#include "job/merge.h"

#include <nlohmann/json.hpp>
#include <tuple>

#include "base/text.h"
#include "base/wall_time.h"
#include "core/deadlines.h"
#include "fuzz/fuzz.h"
#include "inspect/job_json.h"
#include "inspect/job_text.h"
#include "inspect/schedule_text.h"

namespace redlock::fuzz {
namespace {

using job::Job;
using job::JobCopies;
using job::JobCopy;

/// 2027-01-15 08:00 UTC. The times in the seeds are shortly before it.
constexpr WallTime kNow = from_unix(1'800'000'000);
constexpr std::size_t kMaxServers = 5;

redis::Reply take_value(std::string_view& text) {
  const std::string_view value = take_field(text, kSeparator);
  return stored_value(value, value.empty() ? redis::kPttlNoKey : store::kHistoryTtl.ms());
}

/// Parses the reply of lua/status.lua for a result of take_value().
store::LockStatus status_of(const redis::Reply& key, std::string_view counter) {
  using Kind = redis::Reply::Kind;
  const redis::Reply reply{.kind = Kind::array,
                           .elements = {key.elements[1],
                                        key.elements[0],
                                        {.kind = Kind::text, .text = std::string(counter)},
                                        {.kind = Kind::integer}}};
  return store::parse_lock_status(reply).value();
}

/// Fills a copy as job/read_job.cpp does.
JobCopy take_copy(std::string_view& text, const std::string& id) {
  const redis::Reply lock = take_value(text);
  const store::LockStatus status = status_of(lock, take_field(text, kSeparator));
  const std::optional<store::Pause> pause = status_of(take_value(text), "").pause;
  const std::optional<store::History> history = store::parse_history(take_value(text));
  const store::OccurrenceRecord record = store::parse_record(take_value(text), "key", id);

  JobCopy copy{.key = LockKey("lock:job"), .server = "server"};
  if (status.value.token == "down") {
    copy.lock_failure = redis::transient("timeout");
    return copy;
  }
  copy.locks[0] = status;
  copy.pause = pause ? pause : status.pause;
  copy.history = history.value_or(store::History());
  if (!history) copy.detail_failure = redis::failed("invalid history");
  copy.record = record;
  copy.starts = job::recent_starts(record);
  for (const core::StoredOccurrence& occurrence : record.occurrences) {
    for (const core::Start& start : occurrence.starts)
      copy.occurrence_ids.emplace(store::history_id(start.run), occurrence.id);
  }
  return copy;
}

Job merged(const JobCopies& copies, const std::string& id) {
  config::Config config;
  config.lock.occurrence.id = id;
  return job::merge(config, "job", copies, {.boot = {}, .wall = kNow});
}

/// Whether a quorum of the servers has replied and satisfies `condition`.
template <class Condition>
bool on_quorum(const JobCopies& copies, const Condition& condition) {
  const auto count = std::ranges::count_if(
      copies, [&condition](const JobCopy& copy) { return !copy.lock_failure && condition(copy); });
  return static_cast<std::size_t>(count) >= core::quorum_of(copies.size());
}

void check_lock(const Job& job, const JobCopies& copies) {
  const job::Lock& lock = job.lock();
  const auto is_free = [](const JobCopy& copy) { return !copy.locks.at(0).exists; };
  const auto has_holder = [&](const JobCopy& copy) {
    return !is_free(copy) && copy.locks.at(0).value.token == lock.status.value().value.token;
  };
  RR_ASSERT((lock.state == job::Lock::State::free) == on_quorum(copies, is_free));
  RR_ASSERT((lock.state == job::Lock::State::held) == on_quorum(copies, has_holder));
  if (job.is_available != job::Answer::yes) return;
  RR_ASSERT(on_quorum(copies, is_free));
  RR_ASSERT(on_quorum(copies, [](const JobCopy& copy) { return !copy.pause; }));
}

/// Whether a server has a start for the occurrence `id` that has succeeded.
bool has_success(const JobCopies& copies, const std::string& id) {
  return std::ranges::any_of(copies, [&id](const JobCopy& copy) {
    return std::ranges::any_of(copy.record.occurrences, [&id](const core::StoredOccurrence& each) {
      return each.id == id && core::find_success(each.starts) != nullptr;
    });
  });
}

/// No run and no success is invented, and a history without a quorum is marked as incomplete.
void check_runs(const Job& job, const JobCopies& copies) {
  RR_ASSERT(job.history.is_complete ==
            on_quorum(copies, [](const JobCopy& copy) { return copy.has_history(); }));
  for (const job::Run& run : job.history.runs) {
    RR_ASSERT(run.age >= Duration());
    const auto has_token = [&run](const JobCopy& copy) {
      return !copy.lock_failure && copy.locks.at(0).value.may_be_running(run.id);
    };
    if (run.is_running() && !run.took) RR_ASSERT(std::ranges::any_of(copies, has_token));
    if (run.is_running() || run.state == store::RunState::unrecorded) continue;
    RR_ASSERT(std::ranges::any_of(copies, [&run](const JobCopy& copy) {
      return std::ranges::any_of(copy.history.runs, [&run](const store::HistoryEntry& entry) {
        return entry.id == run.id && (!run.is_success() || entry.state == run.state);
      });
    }));
  }
  if (job.occurrence && job.occurrence->state == job::OccurrenceStatus::State::done)
    RR_ASSERT(has_success(copies, job.occurrence->id));
  if (job.schedule && job.schedule->next) RR_ASSERT(*job.schedule->next > kNow);
}

void check_output(const Job& job) {
  RR_ASSERT(nlohmann::json::accept(inspect::status_json(job).done()));
  RR_ASSERT(nlohmann::json::accept(inspect::history_json({}, job, /*may_miss_jobs=*/false)));
  std::string text = inspect::status_text(job);
  std::erase(text, '\n');
  text += inspect::last_run_text(job) + inspect::last_failure_text(job);
  text += inspect::running_text(job);
  if (job.occurrence) text += inspect::occurrence_text(*job.occurrence);
  for (const store::Notice& notice : job.history.skipped)
    text += inspect::skip_reason_text(job, notice);
  for (const std::string& line : inspect::schedule_lines(job, 3)) text += line;
  RR_ASSERT(is_printable(text));
}

/// What follows from counting servers.
auto votes_of(const Job& job) {
  return std::tuple(job.lock().state, job.is_available, job.pause.has_value(),
                    job.history.is_complete, job.is_schedule_unknown);
}

}  // namespace

void fuzz_merge(std::string_view text) {
  const std::string id(take_field(text, kSeparator));
  JobCopies copies{take_copy(text, id)};
  while (!text.empty() && copies.size() < kMaxServers) copies.push_back(take_copy(text, id));
  const Job job = merged(copies, id);
  check_lock(job, copies);
  check_runs(job, copies);
  check_output(job);

  // The order of the URLs does not matter, and three equal servers are like one.
  std::ranges::reverse(copies);
  if (copies.size() == 1) copies = JobCopies(3, copies.front());
  RR_ASSERT(votes_of(merged(copies, id)) == votes_of(job));
}

}  // namespace redlock::fuzz
