// The steps by which the guard stops the processes of a run: stop signal, grace period, and rounds
// of SIGKILL until none is left. core/deadlines.h computes the times. There is no I/O here:
// guard/enforcer.h supplies the inputs and performs the effects. The sequence is independent of the
// runner: if that hangs, is suspended or dies, the last published deadlines are still enforced.
//
// "Tree" means all descendants of the guard; os/process_tree.h defines its leftover processes.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>
#include <variant>

#include "base/time.h"
#include "core/deadlines.h"

namespace redlock::core {

/// Policy for the leftover processes, which remain after COMMAND has exited.
enum class Leftover {
  wait,     ///< the lease is kept until they have ended
  kill,     ///< they get the stop signal, and SIGKILL after the grace period
  release,  ///< they keep running without the lock; a stopped job first gets the grace period
};

// Inputs.
/// Time has passed; carries the current deadlines.
struct GuardTick {
  Deadlines deadlines;
};
/// Wait for the whole tree, and kill it at `kill`. Caused by a signal with an explicit
/// --kill-after; that signal is forwarded separately.
struct StopTree {
  TimePoint kill;
};
/// A signal has arrived that stops the job, unless COMMAND is still running at `until`.
struct JobStopped {
  TimePoint until = TimePoint::never();
};
/// The runner has died, so no further deadlines will be published.
struct RunnerGone {};
/// Which processes remain. `main_ended`: COMMAND itself has exited.
struct TreeStatus {
  bool main_ended = false;
  bool leftovers_ended = false;
  bool tree_empty = false;
  /// The runner has not confirmed COMMAND's exit yet. If a signal has reached both together, its
  /// JobStopped or StopTree is still to come, so no process may be left running until then.
  bool awaits_runner = false;
};

/// The tree is too large to kill within the margin, so SIGKILL starts `duration` earlier.
struct KillLeadTime {
  Duration duration;
};

/// COMMAND has exited, and a signal requests the termination of its leftover processes.
struct EndLeftovers {};

using StopInput = std::variant<GuardTick, StopTree, JobStopped, RunnerGone, TreeStatus,
                               KillLeadTime, EndLeftovers>;

enum class StopEffect {
  report_leftovers,      ///< COMMAND exited but left processes; see Leftover
  signal_leftovers,      ///< stop signal and CONT to the leftover processes
  kill_leftovers,        ///< SIGKILL to them, then a TreeStatus; repeated until they are gone
  signal_tree,           ///< stop signal and CONT to the tree
  kill_tree,             ///< SIGKILL to the tree, then a TreeStatus; repeated until it is empty
  report_stop_deadline,  ///< from now on a renewal cannot cancel the stop
  report_max_run,        ///< the tree is being stopped because of --max-run
  report_survivors,      ///< a process survived SIGKILL past the timeout; no signal follows
  finish,                ///< no process is left to supervise
};

/// The effects of one step. The capacity is fixed, because the guard must not allocate memory.
class StopEffects {
 public:
  StopEffects(std::initializer_list<StopEffect> effects = {}) {
    for (const StopEffect effect : effects) push_back(effect);
  }

  void push_back(StopEffect effect) { effects_.at(size_++) = effect; }
  const StopEffect* begin() const { return effects_.data(); }
  const StopEffect* end() const { return begin() + size_; }
  bool empty() const { return size_ == 0; }
  bool operator==(const StopEffects&) const = default;

 private:
  /// One entry per kind of effect suffices, because a step has each at most once.
  std::array<StopEffect, static_cast<std::size_t>(StopEffect::finish) + 1> effects_{};
  std::size_t size_ = 0;
};

class StopSequence {
 public:
  enum class State {
    guarding,          ///< COMMAND runs
    ending_leftovers,  ///< COMMAND has exited; its leftover processes are being terminated
    stopping,          ///< grace period after a stop request or the stop deadline
    killing,           ///< sending SIGKILL repeatedly
    watching,          ///< waiting, without any signal, for the survivors to end, except daemons
    over,
  };

  /// `grace`: from the stop signal to SIGKILL, unless a deadline determines that.
  /// `kill_timeout`: from the first SIGKILL until survivors are reported.
  /// `max_run_at`: the end of --max-run.
  StopSequence(Duration grace, Duration kill_timeout, Leftover leftover = Leftover::wait,
               TimePoint max_run_at = TimePoint::never())
      : grace_(grace), kill_timeout_(kill_timeout), leftover_(leftover), max_run_at_(max_run_at) {}

  [[nodiscard]] StopEffects step(TimePoint now, const StopInput& input);
  /// When the next GuardTick is due, given the current deadlines. If COMMAND has exited, a
  /// TreeStatus must precede it.
  TimePoint wakeup(const Deadlines& deadlines) const;

  State state() const { return state_; }
  Duration grace() const { return grace_; }
  /// Whether the job counts as stopped or, while COMMAND runs, would do so if that exited at `now`.
  bool is_stopped(TimePoint now) const { return std::min(now, exited_at_) < stopped_until_; }
  /// Whether daemons may keep running; false once the whole tree has to be stopped.
  bool spares_daemons() const { return kill_at_.is_never(); }

 private:
  void on(const GuardTick& tick);
  void on(const StopTree& stop);
  void on(const JobStopped& stopped);
  void on(const RunnerGone&);
  void on(const TreeStatus& status);
  void on(const KillLeadTime& lead_time);
  void on(const EndLeftovers&);
  TimePoint kill_deadline(const Deadlines& deadlines) const;
  TimePoint survivors_from_now() const;
  bool delays_release() const;
  TimePoint leftover_policy_at() const;
  void handle_leftovers(const TreeStatus& status);
  void begin_ending_leftovers();
  void end_leftovers();
  void keep_killing(StopEffect effect);
  void finish();
  void stop_by(TimePoint kill);
  void kill(StopEffect effect);

  const Duration grace_;
  const Duration kill_timeout_;
  const Leftover leftover_;
  TimePoint max_run_at_;  ///< never() once it has passed or no longer applies
  bool has_runner_ = true;
  bool leftovers_ended_ = false;  ///< as of the last TreeStatus
  State state_ = State::guarding;
  TimePoint now_ = TimePoint::past();
  Duration kill_lead_time_;          ///< see KillLeadTime
  bool past_stop_deadline_ = false;  ///< stays true, even if a later deadline is published
  TimePoint stopped_until_ = TimePoint::past();  ///< see JobStopped
  TimePoint exited_at_ = TimePoint::never();     ///< when COMMAND's exit was first seen
  bool leftovers_reported_ = false;  ///< report_leftovers was emitted, and `leftover_` applied
  /// In state `ending_leftovers`: when the leftover processes get SIGKILL.
  TimePoint leftovers_kill_at_ = TimePoint::never();
  /// Killing begins by this time, regardless of deadlines published later.
  TimePoint kill_at_ = TimePoint::never();
  TimePoint survivors_at_ = TimePoint::never();  ///< when survivors of SIGKILL are reported
  TimePoint next_round_ = TimePoint::past();     ///< SIGKILL is not repeated before this
  /// When the last round of SIGKILL began; never() once a TreeStatus has followed it.
  TimePoint round_began_ = TimePoint::never();
  int rounds_ = 0;       ///< how often SIGKILL was sent
  StopEffects effects_;  ///< of the current step
};

}  // namespace redlock::core
