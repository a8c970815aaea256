#include "inspect/job_query.h"

#include <fnmatch.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "redis/error_reply.h"
#include "redis/lock_status.h"
#include "redis/lock_text.h"

namespace redlock::inspect {
namespace {

/// Matches lock keys and their auxiliary keys, which start with a brace.
std::vector<std::string> patterns(const config::Config& config) {
  if (!config.lock.name.get().empty()) return {};
  return {"*" + redis::escape_pattern(config.lock.prefix) + redis_glob(config.inspect.glob) + "*"};
}

/// The records of one job from all deployments.
struct JobRecords {
  LockKey key;
  bool is_slot = false;
  std::vector<JobRecord> servers;
  std::set<std::size_t> deployments;
  RecordProblem problem;
};

}  // namespace

JobQuery::JobQuery(const config::Config& config, std::size_t index)
    : KeyScan(patterns(config), is_cluster(config, index)),
      config_(config),
      in_cluster_(is_cluster(config, index)) {
  if (config.lock.name.get().empty()) return;
  slots_ = config.lock.slot_keys;
  read_job(config.lock.name.get(), config.lock.key);
}

bool JobQuery::on_key(const std::string& key) {
  const LockKey lock = redis::lock_of_auxiliary_key(key).value_or(LockKey(key));
  const std::optional<std::string> name = redis::name_of(lock.get(), config_.lock.prefix);
  const bool wanted = name && ::fnmatch(config_.inspect.glob.c_str(), name->c_str(), 0) == 0;
  if (!wanted || jobs.contains(*name)) return false;
  read_job(*name, lock);
  return true;
}

void JobQuery::read_job(const std::string& name, const LockKey& key) {
  Job& job = jobs.emplace(name, Job{key}).first->second;
  read_history(key, [this, &job, key](redis::History history) {
    const auto slot = redis::split_slot(key);
    if (history.runs.empty() && slot) read_slot_history(job, slot->first, slot->second);
    for (const redis::HistoryEntry& run : history.runs) {
      const bool requested = slots_.size() > 1 && run.slot <= slots_.size();
      if (run.took || run.slot == 0 || requested) continue;
      read_lock(job, redis::slot_key(job.key, run.slot, in_cluster_));
    }
    job.record.history = std::move(history);
    job.received_at = os::EventLoop::now();
  });
  // The lock comes last, because that command determines the server (Routing::sticky).
  if (slots_.size() <= 1 && config_.action != config::Action::break_lock) read_occurrences(job);
  if (slots_.empty()) return read_lock(job, key);
  for (const LockKey& slot : slots_) read_lock(job, slot);
}

void JobQuery::read_slot_history(Job& job, const LockKey& base_key, std::uint32_t slot) {
  read_history(base_key, [&job, slot](redis::History history) {
    if (history.runs.empty() || history.runs.front().slot == 0) return;
    std::erase_if(history.runs,
                  [slot](const redis::HistoryEntry& run) { return run.slot != slot; });
    job.is_slot = true;
    job.record.history = std::move(history);
  });
}

void JobQuery::read_history(const LockKey& key,
                            const std::function<void(redis::History)>& on_history) {
  const auto standard = std::make_shared<redis::Reply>();
  send(redis::history_command(key, redis::HistoryKey::standard),
       [standard](const redis::Reply& reply) { *standard = reply; });
  send(redis::history_command(key, redis::HistoryKey::tagged),
       [this, on_history, standard](const redis::Reply& tagged) {
         std::optional<redis::History> history = redis::parse_history(tagged);
         const std::optional<redis::History> shared = redis::parse_history(*standard);
         // Without permission for the tagged key, runs cannot have written it either.
         const bool unused = redis::is_key_denied(tagged.text);
         if (!shared) {
           read_error = redis::classify_unexpected(*standard);
         } else if (!history && !unused) {
           read_error = redis::classify_unexpected(tagged);
         } else {
           redis::History all = std::move(history).value_or(redis::History());
           all.merge(*shared);
           on_history(std::move(all));
         }
       });
}

void JobQuery::read_occurrences(Job& job) {
  send(redis::record_command(job.key), [this, &job](const redis::Reply& reply) {
    redis::OccurrenceRecord record =
        redis::parse_record(reply, job.key, config_.lock.occurrence.id);
    std::map<std::string, std::string>& ids = job.record.occurrences;
    for (const redis::Occurrence& occurrence : record.occurrences) {
      for (const core::Start& start : occurrence.starts) {
        // A scan reads many records, so it keeps only the latest run and those in the history.
        const std::string run = start.run.substr(0, kIdDigits);
        const bool needed =
            !slots_.empty() || ids.empty() ||
            std::ranges::count(job.record.history.runs, run, &redis::HistoryEntry::id) > 0;
        if (needed) ids.emplace(run, occurrence.id);
      }
    }
    job.occurrence_record.error = record.error;
    if (config_.action == config::Action::status) job.occurrence_record = std::move(record);
  });
}

void JobQuery::read_lock(Job& job, const LockKey& key) {
  // --history shows no waiters, and must work without permission for the wait queue.
  const auto queue =
      config_.action == config::Action::history ? std::nullopt : std::optional(job.key);
  read_status(redis::status_command(key, queue), [this, &job, key](const redis::Reply& reply) {
    if (!slots_.empty()) locks.emplace(key.get(), reply);
    const std::optional<redis::LockStatus> status = redis::parse_lock_status(reply);
    if (status) job.record.locks.push_back(*status);
    // Without its lock, a running job would be reported as dead.
    if (!status && !read_error) read_error = redis::classify_unexpected(reply);
  });
}

std::list<JobQuery> query_jobs(const config::Config& config, redis::QueryClient& client) {
  if (config.lock.name.get().empty()) return scan_masters<JobQuery>(config, client);
  return client.query<JobQuery>(redis::Scope::one, config);
}

std::vector<NamedHistory> merge_histories(const config::Config& config,
                                          const std::list<JobQuery>& queries, std::int64_t now) {
  std::map<std::string, JobRecords> jobs;
  std::vector<bool> failed(config.servers.urls.size());
  for (const JobQuery& query : queries) {
    if (query.failure || query.read_error) {
      failed[query.deployment] = true;
      continue;
    }
    for (const auto& [name, job] : query.jobs) {
      JobRecords& records = jobs[name];
      if (!records.deployments.insert(query.deployment).second) continue;
      records.key = job.key;
      records.is_slot = records.is_slot || job.is_slot;
      records.problem.add(query.server, job.occurrence_record.error);
      records.servers.push_back(job.record);
      records.servers.back().reply_age = os::EventLoop::now() - job.received_at;
    }
  }
  const auto count = static_cast<std::size_t>(std::count(failed.begin(), failed.end(), true));
  std::vector<NamedHistory> histories;
  for (const auto& [name, records] : jobs) {
    if (records.is_slot && config.lock.name.get().empty()) continue;
    JobHistory job = merge_history(records.servers, config.servers.urls.size(), count, now);
    if (!job.runs.empty())
      histories.push_back({name, records.key, std::move(job), records.problem});
  }
  return histories;
}

}  // namespace redlock::inspect
