// A simulated host: the runner (the real core::Run), its connections and its guard. Runs one
// command at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/run.h"
#include "sim/simulator/guard.h"
#include "sim/simulator/link.h"
#include "sim/simulator/process.h"
#include "sim/simulator/schedule.h"

namespace redlock::sim {

class World;

/// One invocation of redlock-run.
struct Command {
  Duration wait = Duration::infinite();  ///< the value of -w
  Duration max_run = Duration::infinite();
  bool kill_after_signal = false;
  Job job;
  core::Leftover leftover = core::Leftover::wait;
  std::string occurrence = {};   ///< the ID; empty for a plain run
  std::uint32_t max_starts = 0;  ///< as in core::LeaseConfig
  /// Replaces the TTL of the plan. The checks of rates and progress still assume that one.
  std::optional<Duration> ttl = {};
  /// The part of --max-delay that is left when the run begins; negative if it begins late.
  std::optional<Duration> late_in = {};
  Duration outage_limit = {};                ///< see core::WaitLimits::outage
  bool runs_unlocked = false;                ///< --on-error run
  Duration fallback = Duration::infinite();  ///< see core::WaitLimits::fallback
  /// With --schedule and without -n: the time until the next scheduled time or --max-delay.
  Duration next_time = {};
  bool is_polled = false;  ///< see core::WaitLimits::is_polled
};

class Host {
 public:
  Host(World& world, std::size_t index, Clock clock, Duration wall_skew);

  void begin(const Command& command);
  /// SIGKILL to the runner.
  void kill_runner();
  /// Delivers an external signal to the runner.
  void signal(int number);
  /// Delivers it to the job too, as `kill %1` does.
  void signal_group(int number);
  /// The terminal of the runner and the job is gone.
  void hang_up();
  /// Reports a forward wall clock jump to the runner. Does not affect fencing tokens.
  void jump_wall_clock(Duration span);
  /// Queues an input for the runner's next iteration.
  void post(core::RunInput input);
  /// Called by the guard when it exits after the runner has died.
  void guard_ended();

  /// Whether the runner has a TERM or HUP that it has not read yet.
  bool has_pending_termination() const;

  TimePoint local() const;
  /// Converts a time on this host's clock to simulation time, rounding up.
  TimePoint when(TimePoint local) const { return clock_.when(local); }
  void set_ppm(std::int64_t ppm) { clock_.ppm = ppm; }
  /// Whether another connected link leads to the same server as `entry`.
  bool is_duplicate(std::size_t entry) const;

  // Accessors for the checks.
  const core::Run* run() const { return run_.get(); }
  std::uint64_t run_id() const { return run_id_; }
  const Command& command() const { return command_; }
  core::Attempt attempt() const { return attempt_; }
  /// The local time until which the run considers its lease valid; past() without a lease.
  TimePoint valid_until() const { return valid_until_; }
  /// The start of the current attempt and of the run, in simulation time.
  TimePoint attempt_began() const { return attempt_began_; }
  TimePoint began() const { return began_; }
  /// Whether the runner was ever paused during this run.
  bool was_paused() const { return was_paused_; }
  void pause_runner(TimePoint until);

  const std::size_t index;
  Process runner;
  Guard guard;
  std::vector<std::unique_ptr<Link>> links;  ///< one per configured server
  std::optional<core::Verdict> verdict;      ///< of the last run; none when the runner was killed
  // Times of the last run and job; never() until the event occurs.
  TimePoint ended = TimePoint::never();
  TimePoint job_began = TimePoint::never();
  TimePoint job_ended = TimePoint::never();

 private:
  void schedule_turn();
  void turn();
  void feed_first(bool (*matches)(const core::RunInput&));
  void feed(const core::RunInput& input);
  void perform(const core::RunEffect& effect);
  Message message_of(const core::Request& request) const;
  void send(const core::Send& send);
  void start_keeper();
  void suspend();
  void finish(const core::Verdict& what);
  void end_run();
  void record_refusal(const core::ServerReply& reply);
  void record_effect(const core::RunEffect& effect);
  std::uint64_t wall_ms() const;

  World& world_;
  Clock clock_;
  const Duration wall_skew_;
  const core::Random draw_;
  Command command_;
  std::uint64_t run_id_ = 0;
  std::unique_ptr<core::Run> run_;
  std::deque<core::RunInput> inbox_;
  std::uint64_t turn_number_ = 0;
  std::uint64_t effects_ = 0;
  core::Attempt attempt_;
  TimePoint attempt_began_;
  TimePoint began_;
  std::vector<std::uint64_t> floors_;  ///< wall clock at the beginning of each attempt
  TimePoint valid_until_ = TimePoint::past();
  bool was_paused_ = false;
  bool needs_keeper_ = false;
  bool is_keeper_ = false;  ///< it has no output
};

}  // namespace redlock::sim
