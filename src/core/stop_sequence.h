// The steps by which the guard stops the processes of a run: stop signal, grace period, and rounds
// of SIGKILL until none is left. core/deadlines.h computes the times. There is no I/O here:
// guard/enforcer.h supplies the inputs and performs the effects. The sequence is independent of the
// runner: if that hangs, is stopped or dies, the last published deadlines are still enforced.
//
// "Tree" means all descendants of the guard; "session" those in COMMAND's session or adopted later.
// A "step" is a process in another session that is not a daemon; see os::ProcessTree.
#pragma once

#include <array>
#include <cstddef>
#include <initializer_list>
#include <variant>

#include "base/time.h"
#include "core/deadlines.h"

namespace redlock::core {

/// Policy for processes of the session that remain after COMMAND has exited on its own.
enum class Leftover {
  wait,     ///< the lease is kept until they have ended
  kill,     ///< they get the stop signal, and SIGKILL after the grace period
  release,  ///< the lock is released and they keep running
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
/// The runner has died, so no further deadlines will be published.
struct RunnerGone {};
/// Which processes remain. `main_ended`: COMMAND itself has exited.
struct TreeStatus {
  bool main_ended = false;
  bool session_empty = false;
  bool tree_empty = false;
  /// The session is empty, but a step is alive.
  bool has_steps = false;
};

/// The tree is too large to kill within the margin, so SIGKILL starts `duration` earlier.
struct KillLeadTime {
  Duration duration;
};

/// COMMAND has exited, and a signal requests the termination of its leftover processes.
struct EndLeftovers {};

using StopInput =
    std::variant<GuardTick, StopTree, RunnerGone, TreeStatus, KillLeadTime, EndLeftovers>;

enum class StopEffect {
  report_leftovers,      ///< COMMAND exited but left processes; see Leftover
  signal_session,        ///< stop signal and CONT to the session
  kill_session,          ///< SIGKILL to the session, then a TreeStatus; repeated until it is empty
  signal_tree,           ///< stop signal and CONT to the tree
  kill_tree,             ///< SIGKILL to the tree, then a TreeStatus; repeated until it is empty
  report_stop_deadline,  ///< from now on a renewal cannot cancel the stop
  report_max_run,        ///< the tree is being stopped because of --max-run
  report_unkillable,     ///< a process survived SIGKILL past the timeout; no signal follows
  report_steps,          ///< the session has ended, but steps remain; no signal follows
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
    watching,          ///< waiting, without any signal, for the session and the steps to end
    over,
  };

  /// `grace`: from the stop signal to SIGKILL, unless a deadline determines that.
  /// `kill_timeout`: from the first SIGKILL until survivors are reported as unkillable.
  /// `max_run_at`: the end of --max-run.
  /// `may_watch`: steps and unkillable processes lead to the state `watching` instead of `over`.
  StopSequence(Duration grace, Duration kill_timeout, Leftover leftover = Leftover::wait,
               TimePoint max_run_at = TimePoint::never(), bool may_watch = false)
      : grace_(grace),
        kill_timeout_(kill_timeout),
        leftover_(leftover),
        max_run_at_(max_run_at),
        may_watch_(may_watch) {}

  [[nodiscard]] StopEffects step(TimePoint now, const StopInput& input);
  /// When the next GuardTick is due, given the current deadlines.
  TimePoint wakeup(const Deadlines& deadlines) const;

  State state() const { return state_; }
  Duration grace() const { return grace_; }
  /// Whether only COMMAND's session has to end; false once the whole tree has to be stopped.
  bool ends_session_only() const { return kill_at_.is_never(); }

 private:
  void on(const GuardTick& tick);
  void on(const StopTree& stop);
  void on(const RunnerGone&);
  void on(const TreeStatus& status);
  void on(const KillLeadTime& lead_time);
  void on(const EndLeftovers&);
  TimePoint kill_deadline(const Deadlines& deadlines) const;
  TimePoint unkillable_from_now() const;
  void handle_leftovers();
  void begin_ending_leftovers();
  void end_leftovers();
  void keep_killing(StopEffect effect);
  void end_with(StopEffect effect);
  void watch(StopEffect effect);
  void stop_by(TimePoint kill);
  void kill(StopEffect effect);

  const Duration grace_;
  const Duration kill_timeout_;
  const Leftover leftover_;
  TimePoint max_run_at_;  ///< never() once it has passed or no longer applies
  bool may_watch_;
  /// The last TreeStatus had a live process of the session, or a step.
  bool has_work_ = true;
  State state_ = State::guarding;
  TimePoint now_ = TimePoint::past();
  Duration kill_lead_time_;          ///< see KillLeadTime
  bool past_stop_deadline_ = false;  ///< stays true, even if a later deadline is published
  /// When leftover processes were first seen after COMMAND exited.
  TimePoint leftovers_since_ = TimePoint::never();
  bool leftovers_reported_ = false;  ///< report_leftovers was emitted, and `leftover_` applied
  /// In state `ending_leftovers`: when the session gets SIGKILL.
  TimePoint leftovers_kill_at_ = TimePoint::never();
  /// Killing begins by this time, regardless of deadlines published later.
  TimePoint kill_at_ = TimePoint::never();
  TimePoint unkillable_at_ = TimePoint::never();  ///< when survivors of SIGKILL are reported
  TimePoint next_round_ = TimePoint::past();      ///< SIGKILL is not repeated before this
  /// When the last round of SIGKILL began; never() once a TreeStatus has followed it.
  TimePoint round_began_ = TimePoint::never();
  int rounds_ = 0;       ///< how often SIGKILL was sent
  StopEffects effects_;  ///< of the current step
};

}  // namespace redlock::core
