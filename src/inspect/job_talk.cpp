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

/// The keys of a lock, and those beside it, which begin with a brace.
std::vector<std::string> patterns(const config::Config& config) {
  if (!config.lock.name.get().empty()) return {};
  return {"*" + redis::pattern_of(config.lock.prefix) + redis_glob(config.inspect.glob) + "*"};
}

/// A job as all servers remember it.
struct Memories {
  LockKey key;
  bool is_slot = false;
  std::vector<JobMemory> servers;
};

}  // namespace

JobTalk::JobTalk(const config::Config& config, bool in_cluster)
    : KeyScan(patterns(config), in_cluster), config_(config), in_cluster_(in_cluster) {
  if (config.lock.name.get().empty()) return;
  slots_ = config.lock.slot_keys;
  look_up(config.lock.name.get(), config.lock.key);
}

void JobTalk::note_key(const std::string& key) {
  const LockKey lock = redis::lock_beside(key).value_or(LockKey(key));
  const std::optional<std::string> name = redis::name_of(lock.get(), config_.lock.prefix);
  const bool wanted = name && ::fnmatch(config_.inspect.glob.c_str(), name->c_str(), 0) == 0;
  if (wanted && !jobs.contains(*name)) look_up(*name, lock);
}

void JobTalk::look_up(const std::string& name, const LockKey& key) {
  Job& job = jobs.emplace(name, Job{key}).first->second;
  recall(key, [this, &job, key](redis::History history) {
    const auto slot = redis::split_slot(key);
    if (history.runs.empty() && slot) look_up_slot(job, slot->first, slot->second);
    for (const redis::PastRun& run : history.runs) {
      const bool asked = slots_.size() > 1 && run.slot <= slots_.size();
      if (run.took || run.slot == 0 || asked) continue;
      look_at(job, redis::slot_key(job.key, run.slot, in_cluster_));
    }
    job.memory.history = std::move(history);
    job.heard = os::EventLoop::now();
  });
  if (slots_.empty()) return look_at(job, key);
  for (const LockKey& slot : slots_) look_at(job, slot);
}

void JobTalk::look_up_slot(Job& job, const LockKey& whole, std::uint32_t slot) {
  recall(whole, [&job, slot](redis::History history) {
    if (history.runs.empty() || history.runs.front().slot == 0) return;
    std::erase_if(history.runs, [slot](const redis::PastRun& run) { return run.slot != slot; });
    job.is_slot = true;
    job.memory.history = std::move(history);
  });
}

void JobTalk::recall(const LockKey& key, const std::function<void(redis::History)>& take) {
  const auto standard = std::make_shared<redis::Reply>();
  ask(redis::recall(key, redis::HistoryKey::standard),
      [standard](const redis::Reply& reply) { *standard = reply; });
  ask(redis::recall(key, redis::HistoryKey::tagged),
      [this, take, standard](const redis::Reply& tagged) {
        std::optional<redis::History> history = redis::parse_history(tagged);
        const std::optional<redis::History> shared = redis::parse_history(*standard);
        // Runs cannot use a standard key on another node, nor a tagged key without permission.
        // ASK is the reply for a missing key during a slot migration.
        const bool unused = redis::is_denied_a_key(tagged.text) || tagged.text.starts_with("ASK ");
        if (!shared && !(history && standard->text.starts_with("MOVED "))) {
          refusal = redis::judge_instead(*standard);
        } else if (!history && !unused) {
          refusal = redis::judge_instead(tagged);
        } else {
          redis::History all = std::move(history).value_or(redis::History());
          if (shared) all.merge(*shared);
          take(std::move(all));
        }
      });
}

void JobTalk::look_at(Job& job, const LockKey& key) {
  ask(redis::look_at(key, job.key), [this, &job](const redis::Reply& reply) {
    if (locks.size() < slots_.size()) locks.push_back(reply);
    const std::optional<redis::LockStatus> seen = redis::parse_lock_status(reply);
    if (seen) job.memory.locks.push_back(*seen);
  });
}

std::vector<redis::Visit> visit_jobs(const config::Config& config, redis::Survey& survey) {
  const redis::Scope scope =
      config.lock.name.get().empty() ? redis::Scope::masters : redis::Scope::one;
  return survey.ask(scope, [&config](std::size_t deployment) {
    const bool in_cluster = config.servers.urls[deployment].kind == redis::Url::Kind::cluster;
    return std::make_unique<JobTalk>(config, in_cluster);
  });
}

std::vector<NamedHistory> join_all(const config::Config& config,
                                   const std::vector<redis::Visit>& visits, std::int64_t now) {
  std::map<std::string, Memories> jobs;
  std::vector<bool> silent(config.servers.urls.size());
  for (const redis::Visit& visit : visits) {
    const auto* const talk = visit.talk_as<JobTalk>();
    if (talk == nullptr || visit.failure || talk->refusal) {
      silent[visit.deployment] = true;
      continue;
    }
    for (const auto& [name, job] : talk->jobs) {
      Memories& memories = jobs[name];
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
