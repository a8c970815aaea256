// Decides which runs have happened and when, and the time of the last success.
//
// A server measures ages from the time at which it has executed a request. They are too small if
// it did so late: after it was frozen, or when the holder restored a lost key. They are wrong in
// either direction if its clock was stepped. The start time in a run's token is independent of the
// servers, but only as good as the clocks of that host and of this one. No single source is
// therefore trusted if there are others.
#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <utility>

#include "base/wall_time.h"
#include "core/deadlines.h"
#include "job/merge.h"

namespace redlock::job {
namespace {

using store::RunState;

/// Two sources agree on a time if they differ by at most this. Tokens have whole seconds.
constexpr Duration kAgreement = Duration::seconds(2);
/// Run::started is the time in the run's token, unless that is more than this far ahead of or
/// behind the merged time. More is allowed behind, because servers may record a run late.
constexpr Seconds kMaxAhead{5};
constexpr Seconds kMaxBehind{60};

/// The copies of the servers whose history could be read.
using Histories = std::vector<const JobCopy*>;

/// The entries of one run on all servers.
struct RunEntries {
  /// The entry of one server, preferably one that has the run's result.
  store::HistoryEntry entry;
  /// The time since the start, according to each server that lists the run.
  std::vector<Duration> start_ages;
  /// How many of the servers that list the run have a history that may have been trimmed.
  std::size_t in_full_histories = 0;
};

WallTime start_by_our_clock(const store::HistoryEntry& run, const Now& now) {
  return now.wall - whole_seconds(run.start_age());
}

/// The time elapsed since `since`; negative if that is in the future.
Duration age_of(WallTime since, const Now& now) {
  constexpr Seconds kLimit{1LL << 32};
  return to_duration(std::clamp(now.wall - since, -kLimit, kLimit));
}

void keep_latest(std::optional<Duration>& latest, Duration age) {
  latest = std::min(latest.value_or(age), age);
}

/// Groups the history entries of all servers by run. The map's key is the run's HistoryEntry::id.
std::map<std::string, RunEntries> collect_entries(const Histories& copies, const Now& now) {
  std::map<std::string, RunEntries> runs;
  for (const JobCopy* copy : copies) {
    for (const store::HistoryEntry& entry : copy->history.runs) {
      RunEntries& run = runs[entry.id];
      // Prefers an entry with the end or a --break, which some servers may have missed.
      const bool adds_result = (entry.took || entry.state == RunState::broken) && !run.entry.took;
      const bool adds_break = entry.took && entry.broken_by && !run.entry.broken_by;
      if (run.start_ages.empty() || adds_result || adds_break) run.entry = entry;

      run.start_ages.push_back(entry.start_age() + (now.boot - copy->history_read_at));
      if (copy->history.is_full) ++run.in_full_histories;
    }
  }
  return runs;
}

bool agree(Duration a, Duration b) {
  return std::max(a, b) - std::min(a, b) <= kAgreement;
}

/// The number of servers that agree with `age` as the time since the start of `run`.
std::ptrdiff_t count_agreeing(const RunEntries& run, Duration age) {
  return std::ranges::count_if(run.start_ages, [age](Duration other) { return agree(age, other); });
}

/// The time since the start of a run: the largest that two sources (servers, or the host) agree on,
/// because a late record makes it too small. nullopt if no two agree.
std::optional<Duration> agreed_start_age(const RunEntries& run, Duration by_host) {
  std::optional<Duration> agreed;
  for (const Duration age : run.start_ages) {
    if (agree(age, by_host) || count_agreeing(run, age) > 1)
      agreed = std::max(agreed.value_or(age), age);
  }
  return agreed;
}

/// Appends `run` with its start time: that in its token if plausible, else derived from its age.
void add_run(std::vector<Run>& runs, store::HistoryEntry run, const Now& now) {
  const WallTime estimated = start_by_our_clock(run, now);
  const Seconds ahead = run.origin.since - estimated;
  // The stored end may be the time of the release, which an outage can delay by a whole lease.
  const Seconds max_delay = run.took ? whole_seconds(core::kMaxAutoTtl) : Seconds(0);
  const bool is_plausible = ahead <= kMaxAhead && ahead >= -(kMaxBehind + max_delay);

  const WallTime started = is_plausible ? run.origin.since : estimated;
  runs.push_back({std::move(run), started});
}

RunState state_without_end(const Job& job, const store::HistoryEntry& run) {
  const auto has_run = [&run](const Lock* lock) { return lock->may_be_running(run.id); };
  if (std::ranges::any_of(job.all_locks(), has_run)) return RunState::running;
  return run.state == RunState::broken ? RunState::broken : RunState::unknown;
}

/// Adds the runs that the histories list. A real run is on at least `min_servers` of the `copies`.
void add_recorded_runs(RunHistory& history, const Job& job, const Histories& copies,
                       std::size_t min_servers, const Now& now) {
  const auto full = static_cast<std::size_t>(
      std::ranges::count_if(copies, [](const JobCopy* copy) { return copy->history.is_full; }));
  for (auto& [id, run] : collect_entries(copies, now)) {
    store::HistoryEntry& entry = run.entry;

    // Skips an attempt that got the lock on only a minority of the servers: it never ran COMMAND.
    if (!entry.took && run.start_ages.size() < min_servers) continue;
    if (!entry.took) entry.state = state_without_end(job, entry);

    const Duration took = entry.took.value_or(Duration());
    const Duration by_host = age_of(entry.origin.since, now);
    // Skips a run that so many full histories lack that a quorum must have trimmed it: it is older
    // than the listed runs, even if one server has recorded it late. If its host's clock confirms
    // its time, however, those histories are out of date, and it is kept.
    const std::size_t lacking = full - run.in_full_histories;
    if (lacking >= blocking_count(job.server_count()) && count_agreeing(run, by_host) == 0)
      continue;

    std::optional<Duration> age = agreed_start_age(run, by_host);
    // Uses the age of a single server that no other contradicts, rather than two wall clocks.
    if (!age && run.start_ages.size() == 1 && lacking == 0) age = run.start_ages.front();
    if (!age) {
      // The sources disagree, so this uses the oldest time, which cannot make the job look healthy.
      age = std::max(std::ranges::max(run.start_ages), by_host);
      if (entry.state == RunState::success)
        keep_latest(history.unconfirmed_success_age, std::ranges::min(run.start_ages) - took);
    }

    entry.age = std::max(*age - took, Duration());
    add_run(history.runs, std::move(entry), now);
  }
}

/// Adds a run that has no entry and has started after the recorded runs of its slot. Its age comes
/// only from its host's clock, so it is capped at the age of the latest of those runs.
void add_latest_run(std::vector<Run>& runs, store::HistoryEntry run, const Now& now) {
  run.age = age_of(run.origin.since, now);
  for (const Run& earlier : runs) {
    if (earlier.slot == run.slot)
      run.age = std::min(run.age, earlier.start_age() - Duration::nanoseconds(1));
  }

  run.age = std::max(run.age, Duration());
  add_run(runs, std::move(run), now);
}

/// The origin of the run that has acquired the lock. --break has replaced it, but the fencing token
/// is the time of its start in ms.
core::Origin origin_of_run(const store::LockStatus& lock) {
  if (lock.value.is_written_by_run()) return lock.value.origin;
  return {.host = "unknown", .since = from_unix(static_cast<std::int64_t>(lock.fence / 1000))};
}

/// Adds the holders that no history lists. Returns whether there was one.
bool add_unlisted_holders(RunHistory& history, const Job& job, std::size_t min_servers,
                          const Now& now) {
  bool added = false;
  for (const Lock* lock : job.all_locks()) {
    if (lock->agreeing < min_servers) continue;
    const core::LockValue& value = lock->status->value;
    if (!value.has_acquired() || history.find(value.run) != nullptr) continue;

    add_latest_run(history.runs,
                   {.id = store::history_id(value.run),
                    .slot = lock->slot,
                    .origin = origin_of_run(*lock->status),
                    .state = value.may_be_running() ? RunState::running : RunState::unrecorded},
                   now);
    added = true;
  }
  return added;
}

/// Adds an `unrecorded` run if the counters exceed every fencing token in the histories. A fencing
/// token is a time in ms since the epoch, so the counter also tells when that run has started.
void add_run_of_counter(std::vector<Run>& runs, const Histories& copies, std::size_t min_servers,
                        std::size_t servers, const Now& now) {
  std::uint64_t recorded = 0;
  std::size_t recording = 0;
  for (const JobCopy* copy : copies) {
    if (copy->history.fence > 0) ++recording;
    recorded = std::max(recorded, copy->history.fence);
    // Adds nothing if a history was lost and recreated, because it has no token to compare.
    if (!copy->history.runs.empty() && copy->history.fence == 0) return;
  }

  // If a server has no history, requires a counter more than kMaxAhead after the last start. A run
  // raises all counters to the largest in its quorum, which may be the token of a failed contender
  // that only the server without a history had recorded.
  if (recording < servers) {
    for (const Run& run : runs) {
      // Takes the later of both start times, because Run::started may come from a slow clock.
      const WallTime started = std::max(run.started, start_by_our_clock(run, now));
      recorded = std::max(recorded, static_cast<std::uint64_t>(to_unix(started)) * 1000);
    }
    recorded += static_cast<std::uint64_t>(std::chrono::milliseconds(kMaxAhead).count());
  }

  std::size_t issuing = 0;
  std::uint64_t last = 0;
  for (const JobCopy* copy : copies) {
    std::uint64_t issued = 0;
    for (const auto& [slot, lock] : copy->locks) issued = std::max(issued, lock.fence);
    if (issued > recorded) ++issuing;
    last = std::max(last, issued);
  }

  const WallTime since = from_unix(static_cast<std::int64_t>(last / 1000));
  if (issuing < min_servers || since > now.wall + std::chrono::days(1)) return;
  if (age_of(since, now) > store::kHistoryTtl) return;

  add_latest_run(runs, {.origin = {.host = "", .since = since}, .state = RunState::unrecorded},
                 now);
}

/// Sets the age of the last success. One server that lists that run is enough, since its time was
/// checked. After the run is trimmed, the servers keep only its age, which a quorum must confirm.
void set_last_success(RunHistory& history, const Histories& copies, std::size_t servers,
                      const Now& now) {
  std::optional<Duration> listed;
  for (const Run& run : history.runs) {
    if (run.is_success()) keep_latest(listed, run.age);
  }

  std::vector<Duration> ages;
  for (const JobCopy* copy : copies) {
    const store::History& own = copy->history;
    const auto successes =
        std::ranges::count(own.runs, RunState::success, &store::HistoryEntry::state);
    if (listed && successes > 0) {
      ages.push_back(*listed);
    } else if (own.success_age) {
      ages.push_back(*own.success_age + (now.boot - copy->history_read_at));
    }
  }
  if (ages.empty()) return;

  std::ranges::sort(ages);
  const std::size_t quorum = core::quorum_of(servers);
  const Duration confirmed = ages[std::min(quorum, ages.size()) - 1];
  history.success_age = std::min(listed.value_or(confirmed), confirmed);

  // Notes a more recent success as unconfirmed if failed or emptied servers might have had it.
  const std::size_t needed = min_confirming(servers, servers - ages.size());
  const Duration best_case = ages[needed - 1];
  if (best_case + kAgreement < confirmed) keep_latest(history.unconfirmed_success_age, best_case);
}

void set_last_failure(RunHistory& history, const Histories& copies, const Now& now) {
  std::vector<Run> failures;
  for (const JobCopy* copy : copies) {
    const std::optional<store::HistoryEntry>& trimmed = copy->history.trimmed_failure;
    if (trimmed) add_run(failures, *trimmed, now);
  }

  std::ranges::copy_if(history.runs, std::back_inserter(failures), &Run::is_failure);
  if (!failures.empty()) history.last_failure = std::ranges::max(failures, {}, &Run::started);
}

/// Trims `runs` to the size of a history, dropping those that ended first, and never a running one.
void limit_runs(std::vector<Run>& runs) {
  const auto rank = [](const Run& run) { return std::pair(!run.is_running(), run.age); };
  while (runs.size() > store::kMaxHistoryEntries) {
    const auto oldest = std::ranges::max_element(runs, {}, rank);
    if (oldest->is_running()) return;
    runs.erase(oldest);
  }
}

void add_notice(std::vector<store::Notice>& notices, const store::Notice& notice) {
  const auto is_same = [&notice](const store::Notice& known) {
    return known.subject == notice.subject && known.cause == notice.cause;
  };
  if (const auto known = std::ranges::find_if(notices, is_same); known != notices.end()) {
    // A server that has missed a report takes the next notice for a new one.
    known->reported = std::min(known->reported, notice.reported);
    return;
  }

  const auto position =
      std::ranges::upper_bound(notices, notice.time, std::greater(), &store::Notice::time);
  notices.insert(position, notice);
}

}  // namespace

RunHistory merge_runs(const Job& job, const JobCopies& copies, const Now& now) {
  Histories readable;
  for (const JobCopy& copy : copies) {
    if (copy.has_history()) readable.push_back(&copy);
  }
  if (readable.empty()) return {.is_complete = false};

  const std::size_t min_servers = min_confirming(copies.size(), copies.size() - readable.size());
  RunHistory history{.is_complete = readable.size() >= core::quorum_of(copies.size())};
  add_recorded_runs(history, job, readable, min_servers, now);
  // Infers a run from the fencing counter only if no unlisted holder explains its value.
  const bool has_unlisted_holder = add_unlisted_holders(history, job, min_servers, now);
  if (!has_unlisted_holder)
    add_run_of_counter(history.runs, readable, min_servers, copies.size(), now);

  std::ranges::sort(history.runs, {}, &Run::start_age);
  set_last_success(history, readable, copies.size(), now);
  set_last_failure(history, readable, now);
  limit_runs(history.runs);

  for (Run& run : history.runs) run.occurrence = occurrence_of(run.id, copies);
  for (const JobCopy* copy : readable) {
    for (const store::Notice& notice : copy->record.notices) {
      if (notice.kind != store::Notice::Kind::other) add_notice(history.skipped, notice);
      if (notice.cause == store::kPausedCause && !notice.subject.empty())
        add_notice(history.paused, notice);
    }
  }
  return history;
}

}  // namespace redlock::job
