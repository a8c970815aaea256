#include "inspect/job_history.h"

#include <algorithm>
#include <map>
#include <utility>

#include "core/deadlines.h"
#include "store/token.h"

namespace redlock::inspect {
namespace {

constexpr std::size_t kMaxRuns = 20;
/// A host clock that differs from the server's record by more seconds than this is wrong. The
/// limits are asymmetric because a stalled server writes the record late.
constexpr std::int64_t kMaxAhead = 5;
constexpr std::int64_t kMaxBehind = 60;
constexpr std::int64_t kDay = 86'400;

/// A run, and the number of servers that recorded it.
struct MergedRun {
  store::HistoryEntry run;
  std::size_t servers = 0;
};
/// By run ID prefix.
using Runs = std::map<std::string, MergedRun>;

/// The time since the start of the run.
Duration time_since_start(const store::HistoryEntry& run) {
  return run.age + run.took.value_or(Duration());
}

Duration seconds_between(std::int64_t since, std::int64_t now) {
  return Duration::seconds(std::clamp<std::int64_t>(now - since, 0, 1LL << 40));
}

Runs merge_runs(const std::vector<JobRecord>& records) {
  Runs runs;
  for (const JobRecord& record : records) {
    for (store::HistoryEntry run : record.history.runs) {
      run.age = run.age + record.reply_age;
      MergedRun& known = runs[run.id];
      // Some servers may have missed the end, or recorded a late start when the key was restored.
      const bool better = known.servers++ == 0 || (run.took && !known.run.took) ||
                          (run.took.has_value() == known.run.took.has_value() &&
                           time_since_start(run) > time_since_start(known.run));
      const bool broken = run.outcome == "broken" || known.run.outcome == "broken";
      if (better) known.run = run;
      if (broken && !known.run.took) known.run.outcome = "broken";
    }
  }
  return runs;
}

struct MergedHolder {
  store::Holder origin;
  std::uint32_t slot = 0;
  std::size_t servers = 0;
};

/// The holders of the lock or its slots, by run ID prefix.
std::map<std::string, MergedHolder> holders(const std::vector<JobRecord>& records) {
  std::map<std::string, MergedHolder> found;
  for (const JobRecord& record : records) {
    for (const store::LockStatus& lock : record.locks) {
      const auto holder = lock.exists ? store::parse_holder(lock.holder) : std::nullopt;
      if (!holder) continue;
      MergedHolder& known = found[lock.holder.substr(0, kIdDigits)];
      known = {*holder, lock.slot, known.servers + 1};
    }
  }
  return found;
}

/// When the run began, in seconds since the epoch.
std::int64_t started(const store::HistoryEntry& run, std::int64_t now) {
  const std::int64_t estimated = now - time_since_start(run).ms() / 1000;
  const std::int64_t ahead = run.origin.since - estimated;
  // If the key was restored during the run, the server recorded that time as the start.
  const bool late = !run.took && ahead < 0;
  return late || (ahead <= kMaxAhead && ahead >= -kMaxBehind) ? run.origin.since : estimated;
}

/// Infers an unrecorded run from a higher fencing token, which is also a timestamp.
std::optional<store::HistoryEntry> infer_unrecorded_run(const std::vector<JobRecord>& records,
                                                        std::size_t min_servers, std::int64_t now) {
  std::uint64_t recorded = 0;
  for (const JobRecord& record : records) {
    const store::History& history = record.history;
    recorded = std::max(recorded, history.fence);
    // A history that was lost and recreated has no token to compare.
    if (!history.runs.empty() && history.fence == 0) return std::nullopt;
  }
  std::size_t servers = 0;
  std::uint64_t last = 0;
  for (const JobRecord& record : records) {
    std::uint64_t issued = 0;
    for (const store::LockStatus& lock : record.locks) issued = std::max(issued, lock.fence);
    if (issued > recorded) ++servers;
    last = std::max(last, issued);
  }
  if (servers < min_servers) return std::nullopt;
  const auto since = static_cast<std::int64_t>(last / 1000);
  const Duration age = seconds_between(since, now);
  if (age > store::kHistoryTtl || since > now + kDay) return std::nullopt;
  store::HistoryEntry run;
  run.origin.since = since;
  run.age = age;
  run.outcome = "unrecorded";
  return run;
}

/// The time since the last success. Merged runs are more accurate than the summary of one server,
/// which may have recorded the success late.
std::optional<Duration> success_age(const std::vector<JobRun>& runs,
                                    const std::vector<JobRecord>& records) {
  std::optional<Duration> latest;
  const auto consider = [&latest](Duration age) { latest = std::min(latest.value_or(age), age); };
  for (const JobRun& run : runs) {
    if (run.outcome == "success") consider(run.age);
  }
  if (latest) return latest;
  for (const JobRecord& record : records) {
    if (record.history.success_age) consider(*record.history.success_age + record.reply_age);
  }
  return latest;
}

std::string occurrence_of(const JobRun& run, const std::vector<JobRecord>& records) {
  for (const JobRecord& record : records) {
    const auto found = record.occurrences.find(run.id);
    if (found != record.occurrences.end()) return found->second;
  }
  return {};
}

/// Removes the runs that ended first, so that a long run outlasts the short ones that it overlaps.
void limit_runs(std::vector<JobRun>& runs) {
  const auto rank = [](const JobRun& run) { return std::pair(run.outcome != "running", run.age); };
  while (runs.size() > kMaxRuns) {
    const auto oldest = std::ranges::max_element(runs, {}, rank);
    if (oldest->outcome == "running") return;
    runs.erase(oldest);
  }
}

}  // namespace

JobHistory merge_history(const std::vector<JobRecord>& records, std::size_t servers,
                         std::size_t failed, std::int64_t now) {
  const std::size_t quorum = core::quorum_of(servers);
  // The failed servers may have been part of a run's quorum.
  const std::size_t min_servers = quorum - std::min(failed, quorum - 1);
  JobHistory job;
  const auto add = [&job, now](store::HistoryEntry run) {
    const std::int64_t since = started(run, now);
    if (run.outcome == "running") run.age = std::max(run.age, seconds_between(since, now));
    job.runs.push_back({std::move(run), since});
  };
  const auto held = holders(records);
  Runs runs = merge_runs(records);
  for (auto& [id, known] : runs) {
    if (!known.run.took) {
      // An attempt that got the lock on a minority of servers never ran anything.
      if (known.servers < min_servers) continue;
      const auto holder = held.find(id);
      const bool runs_now = holder != held.end() && !holder->second.origin.finished;
      if (known.run.outcome != "broken") known.run.outcome = runs_now ? "running" : "unknown";
    }
    add(std::move(known.run));
  }
  bool complete = true;
  for (const auto& [id, holder] : held) {
    if (runs.contains(id) || holder.servers < min_servers) continue;
    complete = false;
    store::HistoryEntry run;
    run.id = id;
    run.origin = holder.origin;
    run.slot = holder.slot;
    run.age = seconds_between(run.origin.since, now);
    run.outcome = run.origin.finished ? "unrecorded" : "running";
    add(std::move(run));
  }
  if (complete) {
    if (auto run = infer_unrecorded_run(records, min_servers, now)) add(std::move(*run));
  }
  std::sort(job.runs.begin(), job.runs.end(), [](const JobRun& a, const JobRun& b) {
    return time_since_start(a) < time_since_start(b);
  });
  job.success_age = success_age(job.runs, records);
  limit_runs(job.runs);
  for (JobRun& run : job.runs) run.occurrence = occurrence_of(run, records);
  return job;
}

Succeeded has_succeeded(const JobHistory& job, Duration span) {
  if (job.success_age && *job.success_age <= span) return Succeeded::yes;
  const bool hidden = std::any_of(job.runs.begin(), job.runs.end(), [span](const JobRun& run) {
    return run.outcome == "unrecorded" && run.age <= span;
  });
  return hidden ? Succeeded::unknown : Succeeded::no;
}

}  // namespace redlock::inspect
