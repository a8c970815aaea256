// Checks of occurrences, based on what jobs and servers have done rather than on what runs report.
//
// Until a server loses data, the guarantees are unconditional. After that, an attempt must still
// respect each start and success that every quorum has, or that one responsive server has.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/lease_types.h"
#include "sim/simulator/server.h"

namespace redlock::sim {

class Host;
class World;

class OccurrenceChecks {
 public:
  explicit OccurrenceChecks(World& world) : world_(world) {}

  // Called for all runs; those without an occurrence are ignored.
  void on_attempt(const Host& host);
  void on_reply(const Host& host, const core::Outcome& outcome);
  void on_job_start(const Host& host);
  void on_job_success(const Host& host);
  void on_released(const Host& host, const core::Released& released);
  void on_run_end(const Host& host, const core::Verdict& verdict);
  void on_key_set(const Server& server, const Message& message);
  /// The server has stored the request's start, and has not released the key yet.
  void on_stored(Server& server, const Message& message);
  void on_data_loss(const Server& server);

 private:
  using Servers = std::set<std::size_t>;
  struct RunFacts {
    std::map<core::Attempt, Servers> votes;
    Servers stored_result;
    Servers released_with_success;  ///< they still had the run's key
  };
  struct Facts {
    std::map<std::uint64_t, RunFacts> runs;
    std::map<std::string, core::Attempt> jobs;  ///< the runs whose job has started
    bool succeeded = false;
    bool success_recorded = false;  ///< by a quorum, atomically with the release
    std::uint32_t results = 0;      ///< jobs whose run has ended
    /// When the run with the success or with the last permitted start ended.
    TimePoint finished_at = TimePoint::never();
    TimePoint data_lost_at = TimePoint::past();
  };
  /// The servers' records during a host's current attempt.
  struct View {
    /// By server: the starts at the beginning of the attempt, unless they were lost since.
    std::vector<core::Starts> stored;
    /// The other runs for which a server has reported an uncancelled start.
    std::set<std::string> counted;
    std::map<std::string, std::size_t> holders;  ///< how many servers have reported each
    /// The previous attempt found no holder to wait for, so no notification ends the pause after
    /// it.
    bool follows_backoff = false;
    /// The waiters ahead of the run, if the lock was already free when it joined a queue: after
    /// this attempt, and after the previous one.
    std::uint64_t ahead_at_free_lock = 0;
    std::uint64_t turns_before_attempt = 0;
  };

  /// Whether the host's attempt had to find a start that satisfies `matches`.
  template <class Predicate>
  bool must_find(const Host& host, Predicate matches) const;
  bool is_responsive(const Host& host, std::size_t server) const;
  void check_exhausted(const Host& host, const Facts& facts);
  void check_late(const Host& host, const Facts& facts);
  void check_cancelled(const Host& host);
  void check_prompt_exit(const Host& host, const Facts& facts);
  bool is_fault_free() const;
  std::size_t quorum() const;

  World& world_;
  std::map<std::string, Facts> facts_;  ///< by occurrence ID
  std::map<std::size_t, View> views_;   ///< by host
};

}  // namespace redlock::sim
