#include "inspect/job_talk.h"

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
  return {"*" + redis::pattern_of(config.lock.prefix) + redis_glob(config.inspect.glob) + "*"};
}

/// The records of one job from all deployments.
struct Memories {
  LockKey key;
  bool is_slot = false;
  std::vector<JobMemory> servers;
  std::set<std::size_t> deployments;
};

}  // namespace

JobTalk::JobTalk(const config::Config& config, std::size_t index)
    : KeyScan(patterns(config), is_cluster(config, index)),
      config_(config),
      in_cluster_(is_cluster(config, index)) {
  if (config.lock.name.get().empty()) return;
  slots_ = config.lock.slot_keys;
  look_up(config.lock.name.get(), config.lock.key);
}

bool JobTalk::note_key(const std::string& key) {
  const LockKey lock = redis::lock_beside(key).value_or(LockKey(key));
  const std::optional<std::string> name = redis::name_of(lock.get(), config_.lock.prefix);
  const bool wanted = name && ::fnmatch(config_.inspect.glob.c_str(), name->c_str(), 0) == 0;
  if (!wanted || jobs.contains(*name)) return false;
  look_up(*name, lock);
  return true;
}

void JobTalk::look_up(const std::string& name, const LockKey& key) {
  Job& job = jobs.emplace(name, Job{key}).first->second;
  read_history(key, [this, &job, key](redis::History history) {
    const auto slot = redis::split_slot(key);
    if (history.runs.empty() && slot) look_up_slot(job, slot->first, slot->second);
    for (const redis::PastRun& run : history.runs) {
      const bool asked = slots_.size() > 1 && run.slot <= slots_.size();
      if (run.took || run.slot == 0 || asked) continue;
      read_lock(job, redis::slot_key(job.key, run.slot, in_cluster_));
    }
    job.memory.history = std::move(history);
    job.heard = os::EventLoop::now();
  });
  if (slots_.empty()) return read_lock(job, key);
  for (const LockKey& slot : slots_) read_lock(job, slot);
}

void JobTalk::look_up_slot(Job& job, const LockKey& whole, std::uint32_t slot) {
  read_history(whole, [&job, slot](redis::History history) {
    if (history.runs.empty() || history.runs.front().slot == 0) return;
    std::erase_if(history.runs, [slot](const redis::PastRun& run) { return run.slot != slot; });
    job.is_slot = true;
    job.memory.history = std::move(history);
  });
}

void JobTalk::read_history(const LockKey& key, const std::function<void(redis::History)>& take) {
  const auto standard = std::make_shared<redis::Reply>();
  send(redis::recall(key, redis::HistoryKey::standard),
       [standard](const redis::Reply& reply) { *standard = reply; });
  send(redis::recall(key, redis::HistoryKey::tagged),
       [this, take, standard](const redis::Reply& tagged) {
         std::optional<redis::History> history = redis::parse_history(tagged);
         const std::optional<redis::History> shared = redis::parse_history(*standard);
         // Without permission for the tagged key, runs cannot have written it either.
         const bool unused = redis::is_denied_a_key(tagged.text);
         if (!shared) {
           refusal = redis::judge_instead(*standard);
         } else if (!history && !unused) {
           refusal = redis::judge_instead(tagged);
         } else {
           redis::History all = std::move(history).value_or(redis::History());
           all.merge(*shared);
           take(std::move(all));
         }
       });
}

void JobTalk::read_lock(Job& job, const LockKey& key) {
  read_status(key, job.key, [this, &job, key](const redis::Reply& reply) {
    if (!slots_.empty()) locks.emplace(key.get(), reply);
    const std::optional<redis::LockStatus> seen = redis::parse_lock_status(reply);
    if (seen) job.memory.locks.push_back(*seen);
    // Without its lock, a running job would be reported as dead.
    if (!seen && !refusal) refusal = redis::judge_instead(reply);
  });
}

std::list<JobTalk> visit_jobs(const config::Config& config, redis::Survey& survey) {
  if (config.lock.name.get().empty()) return scan_masters<JobTalk>(config, survey);
  return survey.query<JobTalk>(redis::Scope::one, config);
}

std::vector<NamedHistory> join_all(const config::Config& config, const std::list<JobTalk>& visits,
                                   std::int64_t now) {
  std::map<std::string, Memories> jobs;
  std::vector<bool> silent(config.servers.urls.size());
  for (const JobTalk& visit : visits) {
    if (visit.failure || visit.refusal) {
      silent[visit.deployment] = true;
      continue;
    }
    for (const auto& [name, job] : visit.jobs) {
      Memories& memories = jobs[name];
      if (!memories.deployments.insert(visit.deployment).second) continue;
      memories.key = job.key;
      memories.is_slot = memories.is_slot || job.is_slot;
      memories.servers.push_back(job.memory);
      memories.servers.back().since = os::EventLoop::now() - job.heard;
    }
  }
  const auto count = static_cast<std::size_t>(std::count(silent.begin(), silent.end(), true));
  std::vector<NamedHistory> histories;
  for (const auto& [name, memories] : jobs) {
    if (memories.is_slot && config.lock.name.get().empty()) continue;
    JobHistory job = join(memories.servers, config.servers.urls.size(), count, now);
    if (!job.runs.empty()) histories.push_back({name, memories.key, std::move(job)});
  }
  return histories;
}

}  // namespace redlock::inspect
