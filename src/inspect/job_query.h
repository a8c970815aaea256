// Reads jobs from one server. The keys of a job cannot be read atomically, because an ACL may omit
// some, and a migration or a sharding proxy may put them on different nodes. The steps are:
//   1. the history, the occurrence record and the pause;
//   2. the lock and its slots;
//   3. the history and the record again, if a run may have ended since step 1.
// The result describes the time of step 2.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "client/batch_client.h"
#include "config/config.h"
#include "inspect/job_data.h"

namespace redlock::inspect {

class JobQuery : public client::Pipeline {
 public:
  /// Returns the jobs to read from a server. They must outlive the query.
  using SelectJobs = std::function<std::vector<JobData*>(const client::ServerResult&)>;

  JobQuery(const config::Config& config, SelectJobs select_jobs, std::size_t index);

 private:
  enum class Step { records, locks, recheck, done };
  using OnHistory = std::function<void(store::History)>;

  void finish_batch() override;
  void read_records(JobData& job);
  void read_runs(JobData& job, const OnHistory& on_history);
  void read_history(JobData& job, const LockKey& key, const OnHistory& on_history);
  void read_occurrences(JobData& job, bool is_recheck);
  void read_archive(JobData& job);
  void read_pause(JobData& job, const LockKey& key);
  void read_locks(JobData& job);
  void read_lock(JobData& job, const LockKey& key, std::uint32_t slot,
                 const std::function<void()>& then = {});
  void find_slots(JobData& job);
  void probe_slots(JobData& job);
  void read_possible_slot(JobData& job, const LockKey& key);
  void recheck(JobData& job);
  bool is_listing() const { return config_.lock.name.get().empty(); }

  const config::Config& config_;
  const SelectJobs select_jobs_;
  std::vector<JobData*> jobs_;
  Step next_step_ = Step::records;
};

/// 1 to N with --slots N, otherwise 0.
std::set<std::uint32_t> configured_slots(const config::Config& config);
/// The key that a run with these servers uses for `slot` of the job `key`; `key` itself for 0.
LockKey key_of_slot(const config::Config& config, const LockKey& key, std::uint32_t slot);

/// Reads the configured job, with all slots that it has used, from each deployment.
JobCopies query_job(const config::Config& config, client::BatchClient& client);

}  // namespace redlock::inspect
