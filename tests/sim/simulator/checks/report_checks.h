// Checks that no occurrence fails silently. If a host starts a run for an occurrence and no job
// succeeds, then COMMAND has failed by itself, the job was paused on a quorum, or a host prints an
// error with -q. Also checks that "paused" is never concluded from a minority.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "core/supervision.h"
#include "sim/simulator/mail.h"
#include "sim/simulator/server.h"

namespace redlock::sim {

class ReportChecks {
 public:
  explicit ReportChecks(World& world) : world_(world) {}

  void on_granted(const Host& host);
  void on_job_start(const Host& host);
  void on_job_complete(const Host& host);
  void on_run_end(const Host& host, const core::Verdict& verdict);
  void on_runner_killed(const Host& host);
  /// Before the server executes it.
  void on_release(Server& server, const Message& message);
  void on_data_loss();
  /// Call when all runs have ended. The last one must have begun after all faults and leases had
  /// ended, because it reports a dead holder.
  void check_all_reported();

 private:
  struct Facts {
    /// A job has started or a run has ended. Exemption: a runner that is killed before either
    /// may leave no trace that another host could find.
    bool started = false;
    /// A job has exited by itself, a run has found a pause, or an exemption applies.
    bool excused = false;
    std::set<std::uint64_t> jobs;  ///< the runs whose job has started
    /// Those of them whose runner was killed, with the beginning of their last attempt.
    std::map<std::uint64_t, TimePoint> killed_jobs;
    std::set<std::string> killed_before_job;  ///< the other killed runs, by name
    bool is_skipped = false;                  ///< a run was blocked by other work, or was too late
    /// The beginning of the first run whose runner was killed.
    TimePoint killed_run_began = TimePoint::never();
  };

  bool was_paused_on_quorum(const Host& host) const;
  bool is_hidden(const Facts& facts) const;
  bool has_abandoned_start(const std::string& id, const Facts& facts) const;
  static bool explains(const Mail& mail, const std::string& id, const Facts& facts);

  World& world_;
  std::map<std::string, Facts> facts_;             ///< by occurrence ID
  std::map<std::uint64_t, TimePoint> granted_at_;  ///< by run
  /// When a server has recorded the end of a run late, and when that run was granted the lock.
  std::multimap<TimePoint, TimePoint> late_ends_;
  TimePoint data_lost_at_ = TimePoint::past();
};

}  // namespace redlock::sim
