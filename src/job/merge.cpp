// Decides whether a job is held, paused or available.
#include "job/merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "core/deadlines.h"
#include "store/keys.h"

namespace redlock::job {
namespace {

void merge_problems(Job& job, const JobCopies& copies) {
  for (std::size_t i = 0; i < copies.size(); ++i) {
    const JobCopy& copy = copies[i];
    if (copy.lock_failure) job.lock_problems.push_back({i, copy.server, *copy.lock_failure});
    if (copy.history_denial) job.history_denials.push_back({i, copy.server, *copy.history_denial});

    const auto& failure = copy.lock_failure ? copy.lock_failure : copy.detail_failure;
    if (failure) {
      job.problems.push_back({i, copy.server, *failure});
    } else {
      add_record_problem(job.record_problem, copies, i);
      if (copy.record.error) job.record_problems.push_back({i, copy.server, *copy.record.error});
    }
  }

  job.is_schedule_unknown =
      job.problems.size() + job.record_problems.size() >= blocking_count(copies.size());
}

/// Lists each pause once, with the time for which it prevents a quorum or, if too few servers have
/// it for that, the time for which all of those have it.
std::vector<StoredPause> list_pauses(const JobCopies& copies) {
  std::vector<store::GlobPause> all;
  for (const JobCopy& copy : copies) all.append_range(copy.pauses);
  std::ranges::stable_sort(all, std::greater(), &store::GlobPause::remaining);

  std::vector<StoredPause> listed;
  for (const store::GlobPause& pause : all) {
    const auto same = std::ranges::find_if(
        listed, [&pause](const StoredPause& other) { return other.has_same_owner(pause); });
    if (same == listed.end()) {
      listed.push_back({pause, 1});
    } else if (++same->servers <= blocking_count(copies.size())) {
      *same = {pause, same->servers};
    }
  }

  std::ranges::stable_sort(listed, std::greater(), &StoredPause::remaining);
  return listed;
}

void merge_pause(Job& job, const JobCopies& copies) {
  job.pauses = list_pauses(copies);

  std::vector<store::Pause> pauses;
  std::size_t unread = 0;
  for (const JobCopy& copy : copies) {
    if (copy.pause) pauses.push_back(*copy.pause);
    if (copy.lock_failure && !copy.pause) ++unread;
    if (!copy.lock_failure) job.pause_spread.add(copy.server, copy.pause.has_value());
  }

  const std::size_t needed = blocking_count(copies.size());
  if (pauses.size() >= needed) {
    std::ranges::sort(pauses, std::less(), &store::Pause::remaining);
    job.pause = pauses[pauses.size() - needed];
    return;
  }

  job.is_pause_unknown = pauses.size() + unread >= needed;
  job.is_pause_denied = std::ranges::any_of(copies, &JobCopy::is_pause_denied);
}

Lock::Server server_of(const JobCopy& copy, std::uint32_t slot) {
  if (copy.lock_failure) return {.name = copy.server, .error = copy.lock_failure->reason};

  const auto found = copy.locks.find(slot);
  store::LockStatus status = found == copy.locks.end() ? store::LockStatus() : found->second;
  if (copy.pause) status.pause = copy.pause;
  return {.name = copy.server, .status = std::move(status)};
}

/// Sets the status and the state from `lock.servers`.
void count_votes(Lock& lock) {
  std::size_t replied = 0;
  std::size_t free = 0;
  std::map<std::string, std::size_t> tokens;
  for (const Lock::Server& server : lock.servers) {
    if (server.status) ++replied;
    if (server.status && !server.has_key()) ++free;

    if (!server.has_key()) continue;
    const std::size_t votes = ++tokens[server.status->value.token];
    if (votes <= lock.agreeing) continue;
    lock.agreeing = votes;
    lock.status = server.status;
  }

  // Takes the largest TTL, fencing token and queue length of the servers that have this holder.
  for (const Lock::Server& server : lock.servers) {
    if (!server.has_key() || server.status->value.token != lock.status->value.token) continue;
    lock.status->remaining = std::max(lock.status->remaining, server.status->remaining);
    lock.status->fence = std::max(lock.status->fence, server.status->fence);
    lock.status->waiting = std::max(lock.status->waiting, server.status->waiting);
  }

  const std::size_t quorum = core::quorum_of(lock.servers.size());
  if (lock.agreeing >= quorum) {
    lock.state = Lock::State::held;
  } else if (free >= quorum) {
    lock.state = Lock::State::free;
  } else if (replied >= quorum) {
    lock.state = Lock::State::split;
  }
}

void merge_locks(const config::Config& config, Job& job, const JobCopies& copies) {
  const std::set<std::uint32_t> configured = configured_slots(config);
  std::set<std::uint32_t> slots = configured;
  for (const JobCopy& copy : copies) {
    for (const auto& [slot, status] : copy.locks) slots.insert(slot);
  }

  for (const std::uint32_t slot : slots) {
    Lock lock{.name = slot == 0 ? job.name : fmt::format("{}#{}", job.name, slot),
              .key = key_of_slot(config, job.key, slot),
              .slot = slot};
    for (const JobCopy& copy : copies) lock.servers.push_back(server_of(copy, slot));
    count_votes(lock);
    if (lock.status) lock.occurrence = occurrence_of(lock.status->value.run, copies);

    std::vector<Lock>& locks = configured.contains(slot) ? job.locks : job.other_slots;
    locks.push_back(std::move(lock));
  }
}

/// Whether `is_free` holds for enough of the job's locks that a run could start.
template <class Predicate>
bool has_room(const Job& job, const Predicate& is_free) {
  if (job.has_slots_option()) return std::ranges::any_of(job.locks, is_free);
  // Without --slots the number of slots is unknown, so any slot that is taken means no room.
  return is_free(job.lock()) && std::ranges::all_of(job.other_slots, is_free);
}

bool has_occurrence_ids(const JobCopy& copy) {
  return !copy.occurrence_ids.empty();
}

bool has_counter_above_history(const JobCopy& copy) {
  return std::ranges::any_of(
      copy.locks, [&copy](const auto& lock) { return lock.second.fence > copy.history.fence; });
}

Answer availability_of(const Job& job) {
  const auto is_free = [](const Lock& lock) { return lock.state == Lock::State::free; };
  // Assumes the best case, in which the servers that have failed do not have the key.
  const auto may_be_free = [](const Lock& lock) {
    const auto keys = std::ranges::count_if(lock.servers, &Lock::Server::has_key);
    return std::cmp_less(keys, blocking_count(lock.servers.size()));
  };

  if (!has_quorum(job.lock_problems, job.server_count())) return Answer::unknown;
  if (job.pause || !has_room(job, may_be_free)) return Answer::no;
  return has_room(job, is_free) && !job.is_pause_unknown ? Answer::yes : Answer::unknown;
}

}  // namespace

Job merge(const config::Config& config, std::string name, const JobCopies& copies, const Now& now) {
  Job job{.name = std::move(name),
          .key = copies.front().key,
          .is_slot = std::ranges::any_of(copies, &JobCopy::is_slot),
          .now = now.wall};

  merge_problems(job, copies);
  merge_pause(job, copies);
  merge_locks(config, job, copies);
  job.history = merge_runs(job, copies, now);
  if (!job.has_slots_option())
    job.occurrence = merge_occurrence(config.lock.occurrence, job, copies);
  merge_past_pauses(job, copies);

  const Events events = collect_events(job, copies);
  merge_recorded_runs(job, events);
  job.schedule = merge_schedule(job, events);

  job.has_record = job.schedule || std::ranges::any_of(copies, has_occurrence_ids);
  job.has_unlisted_token = std::ranges::any_of(copies, has_counter_above_history);
  job.is_available = availability_of(job);
  return job;
}

std::string occurrence_of(const std::string& run, const JobCopies& copies) {
  for (const JobCopy& copy : copies) {
    const auto found = copy.occurrence_ids.find(store::history_id(run));
    if (found != copy.occurrence_ids.end()) return found->second;
  }
  return {};
}

void add_record_problem(std::optional<Problem>& problem, const JobCopies& copies,
                        std::size_t index) {
  const JobCopy& copy = copies[index];
  if (copy.record.error && (!problem || problem->is_denial()))
    problem = Problem{index, copy.server, *copy.record.error};
}

std::set<std::uint32_t> configured_slots(const config::Config& config) {
  if (config.lock.slot_keys.size() <= 1) return {0};
  std::set<std::uint32_t> slots;
  for (std::uint32_t slot = 1; slot <= config.lock.slot_keys.size(); ++slot) slots.insert(slot);
  return slots;
}

LockKey key_of_slot(const config::Config& config, const LockKey& key, std::uint32_t slot) {
  return slot == 0 ? key : store::slot_key(key, slot, config.servers.has_cluster());
}

}  // namespace redlock::job
