// Reads the lock status, the run history and the occurrences of jobs from a server.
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
#include "redis/occurrence_record.h"

namespace redlock::inspect {

/// Covers the configured lock or, without a name, all locks that match the glob.
class JobQuery : public KeyScan {
 public:
  JobQuery(const config::Config& config, std::size_t index);

  struct Job {
    LockKey key;
    JobRecord record = {};
    /// Only --status keeps more than the error.
    redis::OccurrenceRecord occurrence_record = {};
    TimePoint received_at = {};
    /// The name refers to one slot of a job with several.
    bool is_slot = false;
  };
  /// By name.
  std::map<std::string, Job> jobs;
  /// With a name: the status reply for each slot, by key.
  std::map<std::string, redis::Reply> locks;
  /// Why the history could not be read or interpreted.
  std::optional<core::Outcome> read_error;

 private:
  bool on_key(const std::string& key) override;
  void read_job(const std::string& name, const LockKey& key);
  void read_slot_history(Job& job, const LockKey& base_key, std::uint32_t slot);
  void read_history(const LockKey& key, const std::function<void(redis::History)>& on_history);
  void read_occurrences(Job& job);
  void read_lock(Job& job, const LockKey& key);

  const config::Config& config_;
  const bool in_cluster_;
  /// With a name: the keys of its lock, one or several.
  std::vector<LockKey> slots_;
};

/// Queries one server of each deployment or, without a name, all masters.
std::list<JobQuery> query_jobs(const config::Config& config, redis::QueryClient& client);

/// The jobs with at least one run, sorted by name. `now` is in seconds since the epoch.
std::vector<NamedHistory> merge_histories(const config::Config& config,
                                          const std::list<JobQuery>& queries, std::int64_t now);

}  // namespace redlock::inspect
