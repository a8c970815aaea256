#include "inspect/job_query.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/printable.h"
#include "base/text.h"
#include "os/clock.h"
#include "redis/errors.h"
#include "store/keys.h"
#include "store/lock_status.h"
#include "store/scripts.h"
#include "store/token.h"

namespace redlock::inspect {
namespace {

/// The limit of --slots. Runs choose a slot at random, and do not store the number of slots.
constexpr std::uint32_t kLastSlot = 1000;

/// Keeps the first error. `content` is what `key` should hold.
void set_read_error(std::optional<redis::Failure>& error, const std::string& key,
                    const char* content, const redis::Reply& reply) {
  if (error) return;
  error = redis::classify_unexpected(reply);
  error->reason = fmt::format("cannot read '{}': {}", printable(key), error->reason);
  if (reply.text.find("WRONGTYPE") == std::string::npos && reply.elements.empty()) return;
  error = redis::failed(fmt::format("the key '{}' does not contain a valid {}; delete or rename it",
                                    printable(key), content));
}

/// Like store::parse_history(), but nullopt if any line is malformed: it may have been a run.
std::optional<store::History> parse_intact_history(const redis::Reply& reply) {
  std::optional<store::History> history = store::parse_history(reply);
  if (!history || reply.elements[1].integer == store::scripts::kPttlNoKey) return history;
  std::string_view text = reply.elements[0].text;
  if (!text.ends_with('\n')) return std::nullopt;
  std::string_view header = take_field(text, "\n");
  for (int field = 0; field < 4; ++field) {
    if (!parse_integer<std::uint64_t>(take_field(header, " "))) return std::nullopt;
  }
  if (std::ranges::count(text, '\n') != std::ssize(history->runs)) return std::nullopt;
  return history;
}

bool has_slot_runs(const store::History& history) {
  return std::ranges::any_of(history.runs,
                             [](const store::HistoryEntry& run) { return run.slot > 0; });
}

/// `run` is a run ID, a token or a HistoryEntry::id.
bool has_run(const store::History& history, const std::string& run) {
  return std::ranges::count(history.runs, run.substr(0, kIdDigits), &store::HistoryEntry::id) > 0;
}

bool holds_lock(const JobData& job, const std::string& run) {
  return std::ranges::any_of(job.locks, [&run](const auto& lock) {
    return lock.second.holder.starts_with(run) && !lock.second.holder.ends_with('+');
  });
}

/// Whether the history and the record agree with the locks.
bool is_consistent(const JobData& job) {
  for (const store::HistoryEntry& run : job.history.runs) {
    if (!run.took && !holds_lock(job, run.id)) return false;
  }
  for (const store::Occurrence& occurrence : job.record.occurrences) {
    for (const core::Start& start : occurrence.starts) {
      if (start.state == core::Start::State::running && !holds_lock(job, start.run)) return false;
    }
  }
  return std::ranges::all_of(
      job.locks, [&job](const auto& lock) { return lock.second.fence <= job.history.fence; });
}

/// A listing reads many records, so it keeps only the latest run and those that it can show.
void index_occurrences(JobData& job, const store::OccurrenceRecord& record, bool keeps_all) {
  for (const store::Occurrence& occurrence : record.occurrences) {
    for (const core::Start& start : occurrence.starts) {
      if (keeps_all || job.occurrences.empty() || has_run(job.history, start.run) ||
          holds_lock(job, start.run))
        job.occurrences.emplace(start.run.substr(0, kIdDigits), occurrence.id);
    }
  }
}

}  // namespace

JobQuery::JobQuery(const config::Config& config, SelectJobs select_jobs, std::size_t /*index*/)
    : Pipeline(config.lock.name.get().empty() ? Routing::follow : Routing::sticky),
      config_(config),
      select_jobs_(std::move(select_jobs)) {}

/// Redirects reorder the commands of a batch, so a step starts only when the previous one has
/// ended.
void JobQuery::finish_batch() {
  if (has_commands()) return;
  switch (next_step_) {
    case Step::records:
      jobs_ = select_jobs_(*this);
      for (JobData* job : jobs_) read_records(*job);
      next_step_ = config_.action == config::Action::list ? Step::done : Step::locks;
      break;
    case Step::locks:
      for (JobData* job : jobs_) read_locks(*job);
      next_step_ = Step::recheck;
      break;
    case Step::recheck:
      for (JobData* job : jobs_) recheck(*job);
      next_step_ = Step::done;
      break;
    case Step::done:
      break;
  }
}

void JobQuery::read_records(JobData& job) {
  if (config_.action == config::Action::list) {
    // Without a history, the order does not matter.
    read_lock(job, job.key, 0, [this, &job] {
      if (store::parse_holder(job.locks[0].holder)) read_occurrences(job, false);
    });
  } else {
    read_runs(job, [&job](store::History history) { job.history = std::move(history); });
    read_occurrences(job, false);
  }
  read_pause(job, job.key);
}

/// The runs of NAME#N are in the history of NAME, unless it has one of its own.
void JobQuery::read_runs(JobData& job, const OnHistory& on_history) {
  read_history(job, job.key, [this, &job, on_history](store::History own) {
    job.history_read_at = os::boot_now();
    const auto slot = store::split_slot(job.key);
    if (!own.runs.empty() || !slot) return on_history(std::move(own));
    read_history(job, slot->first, [&job, on_history, own, slot](const store::History& all) {
      store::History history = own;
      job.is_slot = has_slot_runs(all);
      // The history of a forgotten job has no runs, and its token covers all slots.
      if (job.is_slot || all.runs.empty()) history.fence = std::max(own.fence, all.fence);
      // `success_age` is not copied, because it may be that of another slot.
      for (const store::HistoryEntry& run : all.runs) {
        if (run.slot == slot->second) history.runs.push_back(run);
      }
      on_history(std::move(history));
    });
  });
}

/// Errors are stored in `job`; `on_history` receives what could be read.
void JobQuery::read_history(JobData& job, const LockKey& key, const OnHistory& on_history) {
  const auto merged = std::make_shared<store::History>();
  for (const store::HistoryKey which : {store::HistoryKey::standard, store::HistoryKey::tagged}) {
    send(store::history_command(key, which), [=, this, &job](const redis::Reply& reply) {
      const bool denied = redis::is_key_denied(reply.text);
      // Without permission for one of the other keys, runs cannot have written it either.
      const bool is_primary = which == store::HistoryKey::standard && key == job.key;
      if (const std::optional<store::History> history = parse_intact_history(reply)) {
        merged->merge(*history);
      } else if (!denied || is_primary) {
        const bool tolerated = denied && config_.action != config::Action::history;
        set_read_error(tolerated ? job.history_denial : job.detail_error,
                       store::history_key(key, which), "history", reply);
      }
      if (which == store::HistoryKey::tagged) on_history(std::move(*merged));
    });
  }
}

void JobQuery::read_occurrences(JobData& job, bool is_recheck) {
  if (config_.lock.slot_keys.size() > 1 || config_.action == config::Action::break_lock) return;
  const std::string key = store::occurrence_key(job.key);
  send(store::record_command(key), [this, &job, key, is_recheck](const redis::Reply& reply) {
    store::OccurrenceRecord record = store::parse_record(reply, key, config_.lock.occurrence.id);
    // An invalid or denied record is reported as such, and does not affect the rest.
    if (record.error && !record.error->invalid && !redis::is_key_denied(reply.text))
      set_read_error(job.detail_error, key, "occurrence record", reply);
    job.notices = record.notices;
    index_occurrences(job, record, !is_listing());
    job.record.error = record.error;
    if (is_listing()) return;
    for (store::Occurrence& occurrence : record.occurrences) {
      std::erase_if(occurrence.starts, [&](const core::Start& start) {
        return is_recheck && start.state == core::Start::State::running &&
               !holds_lock(job, start.run) && job.record.id_of_run(start.run).empty();
      });
    }
    job.record = std::move(record);
  });
  if (config_.lock.occurrence.exists()) read_archive(job);
}

/// Adds the archived starts of the requested occurrence to the record, which is read first.
void JobQuery::read_archive(JobData& job) {
  const std::string& id = config_.lock.occurrence.id;
  const std::string key = store::archive_key(job.key, id);
  send(store::record_command(key), [&job, &id, key](const redis::Reply& reply) {
    // Runs of this user do not use the archive either.
    if (job.record.error || redis::is_key_denied(reply.text)) return;
    const store::OccurrenceRecord archive = store::parse_record(reply, key, id);
    job.record.error = archive.error;
    if (archive.error && !archive.error->invalid)
      set_read_error(job.detail_error, key, "occurrence record", reply);
    const auto archived = std::ranges::find(archive.occurrences, id, &store::Occurrence::id);
    if (archived == archive.occurrences.end()) return;
    const auto recent = std::ranges::find(job.record.occurrences, id, &store::Occurrence::id);
    if (recent == job.record.occurrences.end()) return job.record.occurrences.push_back(*archived);
    // A start without a result may have been added since the record and the lock were read.
    core::Starts ended = archived->starts;
    std::erase_if(ended,
                  [](const auto& start) { return start.state == core::Start::State::running; });
    core::merge(recent->starts, ended);
  });
}

void JobQuery::read_pause(JobData& job, const LockKey& key) {
  const std::string pause_key = store::pause_key(key);
  send(store::single_key_status_command(pause_key), [&job, pause_key](const redis::Reply& reply) {
    if (const std::optional<store::LockStatus> status = store::parse_lock_status(reply)) {
      if (status->pause) job.pause = status->pause;
    } else if (redis::is_key_denied(reply.text)) {
      job.pause_denied = true;
    } else {
      set_read_error(job.lock_error, pause_key, "pause", reply);
    }
  });
}

void JobQuery::read_locks(JobData& job) {
  if (job.is_slot && !is_listing()) read_pause(job, store::split_slot(job.key).value().first);
  std::set<std::uint32_t> slots = configured_slots(config_);
  for (const store::HistoryEntry& run : job.history.runs) {
    if (!run.took && !job.is_slot) slots.insert(run.slot);
  }
  // A long run may have been dropped from the history, and older versions do not write one.
  // After an error the result is unknown anyway. A server that requires a password would close the
  // connection on this large request, which would hide that cause.
  if (!is_listing() && !job.lock_error) find_slots(job);
  for (const std::uint32_t slot : slots) read_lock(job, key_of_slot(config_, job.key, slot), slot);
  if (!has_slot_runs(job.history)) return;
  for (const std::string& key : job.scanned_slots) read_possible_slot(job, LockKey(key));
}

void JobQuery::read_lock(JobData& job, const LockKey& key, std::uint32_t slot,
                         const std::function<void()>& then) {
  job.locks.try_emplace(slot);
  const bool shows_waiters = config_.action != config::Action::history;
  const auto queue = shows_waiters ? std::optional(job.key) : std::nullopt;
  read_status(store::status_command(key, queue), [=, &job](const redis::Reply& reply) {
    std::optional<store::LockStatus> status = store::parse_lock_status(reply);
    if (!status) return set_read_error(job.lock_error, key.get(), "lock", reply);
    if (!status->has_valid_counter)
      set_read_error(job.detail_error, store::fence_key(key), "counter", reply);
    // Permissions for the wait queue are optional.
    const redis::Reply queue_error{.kind = redis::Reply::Kind::error, .text = status->queue_error};
    if (shows_waiters && !status->waiting &&
        redis::classify_unexpected(queue_error).kind != redis::Failure::Kind::refused)
      set_read_error(job.detail_error, store::waiters_key(job.key), "wait queue", queue_error);
    if (slot == 0 && !job.pause) job.pause = status->pause;
    status->slot = slot;
    job.locks[slot] = std::move(*status);
    if (then) then();
  });
}

/// Every slot that was ever used has a counter.
void JobQuery::find_slots(JobData& job) {
  std::vector<std::string> counters;
  for (std::uint32_t slot = 1; slot <= kLastSlot; ++slot)
    counters.push_back(store::fence_key(key_of_slot(config_, job.key, slot)));
  send(redis::eval_command(store::scripts::kFindKeys, counters), [this,
                                                                  &job](const redis::Reply& reply) {
    for (const redis::Reply& slot : reply.elements)
      read_possible_slot(job,
                         key_of_slot(config_, job.key, static_cast<std::uint32_t>(slot.integer)));
    if (reply.kind == redis::Reply::Kind::array) return;
    // These errors also prevent runs with slots, unless the history shows otherwise.
    const bool rejected = redis::is_key_denied(reply.text) || redis::is_cross_slot(reply.text) ||
                          redis::is_script_rejected(reply.text);
    if (redis::needs_fewer_keys(reply) || (rejected && has_slot_runs(job.history)))
      return probe_slots(job);
    if (!rejected && !job.lock_error) job.lock_error = redis::classify_unexpected(reply);
  });
}

/// Like find_slots(), with one command for each slot.
void JobQuery::probe_slots(JobData& job) {
  for (std::uint32_t slot = 1; slot <= kLastSlot; ++slot) {
    const LockKey key = key_of_slot(config_, job.key, slot);
    send({"PTTL", store::fence_key(key)}, [this, &job, key](const redis::Reply& reply) {
      if (reply.integer != store::scripts::kPttlNoKey && !redis::is_key_denied(reply.text))
        read_possible_slot(job, key);
    });
  }
}

/// Reads KEY#N, and discards it if it is the lock of a separate job with the name NAME#N.
void JobQuery::read_possible_slot(JobData& job, const LockKey& key) {
  const auto parts = store::split_slot(key);
  if (!parts || job.locks.contains(parts->second)) return;
  const std::uint32_t slot = parts->second;
  read_lock(job, key, slot, [this, &job, key, slot] {
    read_history(job, key, [&job, slot](const store::History& own) {
      const store::LockStatus& lock = job.locks.at(slot);
      if (lock.exists ? has_run(own, lock.holder) : own.fence > 0) job.locks.erase(slot);
    });
  });
}

void JobQuery::recheck(JobData& job) {
  if (job.lock_error || is_consistent(job)) return;
  read_runs(job, [&job](store::History history) {
    // A run that has started after step 2 would appear to have died.
    std::erase_if(history.runs, [&job](const store::HistoryEntry& run) {
      return !run.took && !holds_lock(job, run.id) && !has_run(job.history, run.id);
    });
    job.history = std::move(history);
  });
  read_occurrences(job, true);
}

std::set<std::uint32_t> configured_slots(const config::Config& config) {
  if (config.lock.slot_keys.size() <= 1) return {0};
  std::set<std::uint32_t> slots;
  for (std::uint32_t slot = 1; slot <= config.lock.slot_keys.size(); ++slot) slots.insert(slot);
  return slots;
}

LockKey key_of_slot(const config::Config& config, const LockKey& key, std::uint32_t slot) {
  const bool in_cluster =
      std::ranges::count(config.servers.urls, redis::Url::Kind::cluster, &redis::Url::kind) > 0;
  return slot == 0 ? key : store::slot_key(key, slot, in_cluster);
}

JobCopies query_job(const config::Config& config, client::BatchClient& client) {
  JobCopies copies(config.servers.urls.size(), {.key = config.lock.key});
  const JobQuery::SelectJobs select = [&copies](const client::ServerResult& server) {
    return std::vector{&copies[server.server_index]};
  };
  for (const JobQuery& query : client.query<JobQuery>(client::Scope::one, config, select)) {
    copies[query.server_index].server = query.server;
    if (query.failure) copies[query.server_index].lock_error = query.failure;
  }
  return copies;
}

}  // namespace redlock::inspect
