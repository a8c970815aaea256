// A host's guard and job: the real core::StopSequence with simulated processes. Like the real
// guard, it keeps running if the runner hangs or dies.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "core/stop_sequence.h"
#include "core/supervision.h"
#include "sim/simulator/process.h"
#include "sim/simulator/schedule.h"

namespace redlock::sim {

class Host;
class World;

struct Job {
  Duration duration = Duration::seconds(1);
  bool exits_on_signal = true;    ///< false: only SIGKILL terminates it
  Duration exit_delay = {};       ///< from the stop signal to exit
  Duration max_start_delay = {};  ///< maximum delay from Spawn to exec
  int status = 0;                 ///< exit status on normal completion
  bool executable = true;
  bool handles_signals = false;  ///< it exits with 0 on a signal, before its work is done
  /// How long a child in another session outlives COMMAND. Only SIGKILL ends it earlier.
  Duration child = {};
  bool is_child_unkillable = false;
};

class Guard {
 public:
  Guard(World& world, Host& host);

  // Requests from the runner.
  void start(const core::Spawn& spawn, const Job& job);
  void publish(const core::Publish& request);
  void stop(const core::StopTree& request);
  void report_stop(const core::JobStopped& stopped);
  void acknowledge_exit();
  void end_leftovers();
  void forward(const core::Forward& request);
  void runner_gone();
  /// The runner has exited normally, which ends a guard that only watches.
  void run_ended();
  /// Called by the runner after the guard has died, to kill the rest of the job.
  void kill_tree();

  /// The job receives a signal that requests its end.
  void end_on_signal(int signal, bool is_hangup = false);
  /// SIGKILL to the guard.
  void kill();
  /// Starts the job without checking for a lease. Public for defect injection.
  void start_unchecked(const Job& job);

  bool exists() const { return state_ == State::starting || state_ == State::guarding; }
  bool job_alive() const { return job_alive_; }
  bool child_alive() const { return child_alive_; }
  /// Whether a signal has cut the last job short.
  bool was_interrupted() const { return was_interrupted_; }
  bool dead() const { return state_ == State::dead; }
  /// On the host's clock: the last published deadlines, and the time by which the job must be dead.
  const core::Deadlines& page() const { return page_; }
  TimePoint job_must_be_dead_at() const { return must_be_dead_at_; }

  Process process;

 private:
  enum class State { none, starting, guarding, finished, dead };

  void begin_job();
  void when_started(std::function<void()> what);
  void end_job(std::uint64_t job, core::CommandStatus status);
  void end_child(std::uint64_t job);
  void report_status();
  void finish_if_ended();
  void poll_in(Duration delay);
  void kill_child();
  void schedule_tick();
  void perform(const core::StopEffects& effects);
  void end_job_in(Duration span, core::CommandStatus status);
  TimePoint local() const;

  World& world_;
  Host& host_;
  State state_ = State::none;
  core::Deadlines page_;
  TimePoint must_be_dead_at_ = TimePoint::never();
  std::optional<core::Spawn> spawn_;
  TimePoint late_at_ = TimePoint::never();  ///< see core::Lease::late_at()
  std::optional<core::StopSequence> schedule_;
  Job spec_;
  std::vector<std::function<void()>> requests_;  ///< runner requests queued during startup
  bool runner_gone_ = false;
  bool past_stop_deadline_ = false;
  bool job_alive_ = false;
  bool child_alive_ = false;
  bool exit_reported_ = false;
  bool awaits_runner_ = true;
  bool was_interrupted_ = false;
  std::uint64_t job_ = 0;      ///< counts jobs
  std::uint64_t started_ = 0;  ///< counts guards
  std::uint64_t tick_ = 0;     ///< counts the timers set
};

}  // namespace redlock::sim
