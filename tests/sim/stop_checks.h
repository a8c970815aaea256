// Checks of jobs that a signal or --max-run has stopped: their result, and when the lock is
// released.
//
// The lock must be kept while a step is alive, if a signal has ended COMMAND or --max-run could not
// kill the step. The manual allows these exceptions: a TERM after that, or before --max-run; a lost
// lease; a dead guard; and --max-run during the wait for a step that was not signalled.
#pragma once

#include <cstddef>
#include <map>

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
  /// The runner or the guard sends a signal to the job.
  void on_signal_sent(const Host& host);
  void on_job_end(const Host& host, core::CommandStatus status);
  /// The run has announced that it waits for its step.
  void on_wait(const Host& host);
  /// `request` has the result of the job.
  void on_release(const Host& host, const core::Request& request);

 private:
  /// The current run of a host.
  struct Facts {
    bool got_signal = false;  ///< TERM or HUP
    bool got_term = false;
    bool got_term_during_work = false;  ///< before the job and its step had ended
    bool got_term_after_exit = false;
    bool has_exited = false;
    bool exited_with_0 = false;
    /// The runner or the guard was paused when the job ended, and learned of that later.
    bool was_delayed = false;
    bool is_waiting = false;
    bool has_released = false;
  };

  void check_result(const Host& host, const core::Verdict& verdict);
  bool must_keep_lock(const Host& host, const core::Verdict& verdict);

  World& world_;
  std::map<std::size_t, Facts> runs_;  ///< by host
};

}  // namespace redlock::sim
