// Checks of jobs that a signal or --max-run has stopped: their result, and when the lock is
// released.
//
// The lock must be kept while the job's child in another session is alive, if a signal has stopped
// the job or --max-run could not kill the child. The manual allows these exceptions: a lost lease,
// a dead guard, a failed SIGKILL for another reason, and --leftover release after the grace period.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "core/requests.h"
#include "core/verdict.h"

namespace redlock::sim {

class Host;
class World;

class StopChecks {
 public:
  explicit StopChecks(World& world) : world_(world) {}

  void on_run_start(const Host& host);
  /// A signal is sent to the runner.
  void on_signal(const Host& host, int number);
  void on_hangup(const Host& host);
  /// The runner or the guard sends a signal to the job.
  void on_signal_sent(const Host& host);
  void on_job_end(const Host& host, core::CommandStatus status);
  /// The guard has reported the child as a leftover process.
  void on_leftover(const Host& host);
  /// The original runner sends `request` and exits.
  void on_keeper(const Host& host, const core::Request& request);
  /// `request` has the result of the job.
  void on_release(const Host& host, const core::Request& request);

 private:
  /// The current run of a host.
  struct Facts {
    bool got_signal = false;  ///< TERM or HUP
    /// TERM or a hangup, before the guard could know that the job and its child had ended.
    bool got_stop_during_work = false;
    bool got_term = false;
    // In simulation time.
    TimePoint hup_at = TimePoint::past();
    TimePoint exited_at = TimePoint::never();
    // As of that exit.
    bool exited_with_0 = false;
    bool was_stopped = false;
    bool was_delayed = false;  ///< the guard was paused, and learned of the exit later
    bool has_keeper = false;
    std::optional<core::RunEnd> first_result;  ///< stored by the original runner
    bool has_released = false;
  };

  bool may_be_working(const Host& host);
  void check_result(const Host& host, const core::Verdict& verdict);
  bool must_keep_lock(const Host& host, const core::Verdict& verdict);

  World& world_;
  std::map<std::size_t, Facts> runs_;  ///< by host
};

}  // namespace redlock::sim
