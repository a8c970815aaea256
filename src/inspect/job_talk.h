// Asks a server about jobs: who has the lock, and what is remembered of the runs.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "inspect/job_history.h"
#include "inspect/key_scan.h"
#include "redis/history.h"

namespace redlock::inspect {

/// About the lock of the options or, without a name, about all that match their glob.
class JobTalk : public KeyScan {
 public:
  JobTalk(const config::Config& config, bool in_cluster);

  struct Job {
    LockKey key;
    JobMemory memory = {};
    TimePoint heard = {};
    /// The history is that of a job with several slots, of which this is one.
    bool is_slot = false;
  };
  /// By name.
  std::map<std::string, Job> jobs;
  /// With a name: what was said of the lock, or of each slot.
  std::vector<redis::Reply> locks;
  /// Why there is no history.
  std::optional<core::Outcome> refusal;

 private:
  void note_key(const std::string& key) override;
  void look_up(const std::string& name, const LockKey& key);
  void look_up_slot(Job& job, const LockKey& whole, std::uint32_t slot);
  void recall(const LockKey& key, const std::function<void(redis::History)>& take);
  void look_at(Job& job, const LockKey& key);

  const config::Config& config_;
  const bool in_cluster_;
  /// With a name: the keys of its lock, one or several.
  std::vector<LockKey> slots_;
};

/// Talks with one server of each deployment or, without a name, with all masters.
std::vector<redis::Visit> visit_jobs(const config::Config& config, redis::Survey& survey);

/// The jobs of which a run is known, by name. `now`: seconds since the epoch.
std::vector<NamedHistory> join_all(const config::Config& config,
                                   const std::vector<redis::Visit>& visits, std::int64_t now);

}  // namespace redlock::inspect
