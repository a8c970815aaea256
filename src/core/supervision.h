// Supervises COMMAND: starts it when the lease is granted, forwards signals, stops it on lease
// loss, and determines the result of the run. Like Lease, it performs no I/O. The guard's
// StopSequence enforces the deadlines and --max-run independently, even while the runner hangs;
// this class is informed afterwards and never overrides it.
//
// Invariants
// (1) COMMAND is spawned only after Granted, or without a lock if that is allowed (runs_unlocked),
//     and never after a signal has ended the wait.
// (2) The lock is not released while a process that has to terminate first may still be alive.
// (3) A loss is final once COMMAND runs, unless `outlives_lease` is set: the exit status is 122
//     regardless of any later success, exit status or signal. Only a surviving process (123) takes
//     precedence.
// (4) The result depends on when the processes have ended, not on when the runner learns of it.
//     The caller must therefore pass the guard's pending events before a Tick.
// (5) The state `keeping` only delays the release. It causes no signal to any process.
#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "base/time.h"
#include "core/deadlines.h"
#include "core/lease.h"
#include "core/received_signals.h"
#include "core/stop_sequence.h"
#include "core/verdict.h"

namespace redlock::core {

/// How long the lock stays taken after a success with --once-per: 90 % of the period. By then every
/// host has tried for this period, and none for the next.
inline Duration cooldown_of(Duration period) {
  return period / 10 * 9;
}

struct SupervisionConfig {
  Timing timing;
  Duration max_run = Duration::infinite();
  /// The lock stays taken for at least this long after its acquisition, however COMMAND ends.
  Duration min_hold = {};
  /// The period of --once-per (see cooldown_of()), or zero without that option.
  Duration once_per = {};
  /// COMMAND keeps running if the lease is lost.
  bool outlives_lease = false;
  /// COMMAND runs without a lock if the servers are unavailable or deny access.
  bool runs_unlocked = false;
  /// --kill-after was given explicitly: SIGKILL also follows a forwarded termination signal.
  bool kill_after_signal = false;
  /// --forward main: while COMMAND runs, no other process gets a forwarded termination signal.
  bool forwards_to_main = false;
  /// Status 0 of a stopped job counts as termination by that signal, unless it may be a reload.
  bool fails_if_stopped = false;
  Leftover leftover = Leftover::wait;
  int stop_signal = SIGTERM;
  /// COMMAND shares our process group and terminal, so it receives ^C etc. from the kernel.
  bool shares_terminal = false;
};

// Inputs, in addition to the effects of the lease.
/// The exec has succeeded, so COMMAND runs.
struct Started {};
/// exec failed; `error` is its errno.
struct ExecFailed {
  int error = 0;
};
/// COMMAND was not run: before exec, the lease had nearly expired, the run had become late, or a
/// signal arrived.
struct StartDeclined {};
/// COMMAND or the guard could not be forked.
struct StartFailed {
  int error = 0;
};
struct CommandEnded {
  CommandStatus status;
  /// When that was observed; never() stands for the time of this input.
  TimePoint at = TimePoint::never();
};
/// No process is left for which the lease has to be kept.
struct ProcessesEnded {
  TimePoint at = TimePoint::never();  ///< as in CommandEnded
  /// By then, the runner may have had a HUP, TERM, INT or QUIT that it had not read yet.
  bool had_pending_signal = false;
};
/// The guard reached the stop deadline.
struct StopDeadlineReached {};
/// The guard has begun to stop the processes because of --max-run.
struct MaxRunReached {};
/// Processes have survived SIGKILL, and the guard sends no more signals.
struct Survivors {
  /// Not all of them are daemons. ProcessesEnded follows once the others have exited.
  bool is_watched = false;
};
/// The keeper has taken over the lease, so this process ends its run; see StartKeeper.
struct KeeperStarted {};
/// The guard exited without reporting the end of the processes.
struct GuardDied {};
/// COMMAND was suspended by TSTP, TTIN, TTOU or STOP.
struct CommandSuspended {
  int signal = 0;
};
struct CommandContinued {};
/// The runner continues after SuspendSelf.
struct Resumed {};

using SupervisionInput =
    std::variant<Granted, Extended, Lost, GaveUp, Released, Suspended, Started, ExecFailed,
                 StartDeclined, StartFailed, CommandEnded, ProcessesEnded, StopDeadlineReached,
                 MaxRunReached, Survivors, KeeperStarted, GuardDied, CommandSuspended,
                 CommandContinued, Resumed, SignalArrived, Tick>;

// Effects.
/// Starts COMMAND. `attempt` is 0 if it runs without a lock.
struct Spawn {
  Attempt attempt;
  FencingToken fence;
  Deadlines deadlines;
  /// COMMAND must not start after this time.
  TimePoint start_by = TimePoint::never();
};
/// New deadlines for the guard; `urgent` if they are earlier than before.
struct Publish {
  Deadlines deadlines;
  bool urgent = false;
};
enum class Recipient {
  main,                ///< COMMAND itself
  main_then_continue,  ///< the same, followed by SIGCONT to its session
  session,             ///< its session
  leftovers,           ///< its leftover processes, which may be in other sessions
  all,                 ///< the whole tree
};
struct Forward {
  int signal = 0;
  Recipient to = Recipient::session;
};
/// Fork the *keeper*, a copy of the runner that renews the lease until the survivors have exited.
/// Pass KeeperStarted in the original process, whose exit tells its caller of the failure.
struct StartKeeper {};
/// The run ends beside survivors, and its lock is left to expire.
struct LeaveSurvivors {};
/// Kill the guard, which has failed: it is still blocked between fork and exec at the stop deadline
/// (a hung file system), or the tree has outlived the kill deadline (the guard was suspended). This
/// also kills COMMAND, unless that is blocked in the kernel; the runner inherits the rest.
struct KillGuard {};
/// The guard has died, so the runner kills the tree itself, until ProcessesEnded or Survivors.
struct KillTree {};
/// Suspend the runner with `signal`, because COMMAND is suspended or the runner got SIGTSTP; the
/// shell then regains the terminal. Once the runner continues, the caller must pass Resumed to
/// step().
struct SuspendSelf {
  int signal = 0;
};
struct Finish {
  Verdict verdict;
};

using SupervisionEffect =
    std::variant<Spawn, Publish, StopTree, Forward, JobStopped, StartKeeper, LeaveSurvivors,
                 EndLeftovers, KillGuard, KillTree, SuspendSelf, RenewNow, Suspend, TryAgain,
                 Release, Abandon, Finish>;
using SupervisionEffects = std::vector<SupervisionEffect>;

class Supervision {
 public:
  enum class State {
    waiting,    ///< for the lease
    running,    ///< the guard runs COMMAND
    stopping,   ///< COMMAND must stop: lease lost or --max-run reached
    killing,    ///< the guard has died and the runner kills the process tree
    keeping,    ///< the lease is kept for survivors; see StartKeeper
    releasing,  ///< COMMAND has ended; the lease is being released
    done,
  };

  explicit Supervision(const SupervisionConfig& config) : config_(config) {}

  [[nodiscard]] SupervisionEffects step(TimePoint now, const SupervisionInput& input);
  TimePoint wakeup() const;

  State state() const { return state_; }
  /// Whether COMMAND has ever run.
  bool started() const { return started_; }
  /// Whether all processes have ended before the lease was lost or has expired.
  bool ended_under_lease() const { return ended_under_lease_; }
  bool max_run_reached() const { return max_run_reached_; }
  const ReceivedSignals& signals() const { return signals_; }

 private:
  void on(const Granted& granted);
  void on(const Extended& extended);
  void on(const Lost& lost);
  void on(const GaveUp& gave_up);
  void on(const Released&);
  void on(const Suspended&);
  void on(const Started&);
  void on(const ExecFailed& failed);
  void on(const StartDeclined&);
  void on(const StartFailed& failed);
  void on(const CommandEnded& ended);
  void on(const ProcessesEnded& ended);
  void on(const StopDeadlineReached&);
  void on(const MaxRunReached&);
  void on(const Survivors& survivors);
  void on(const KeeperStarted&);
  void on(const GuardDied&);
  void on(const CommandSuspended& suspended);
  void on(const CommandContinued&);
  void on(const Resumed&);
  void on(const SignalArrived& signal);
  void on(const Tick&);

  /// An action deferred until the next renewal, or `until` at the latest.
  struct Pending {
    enum class Action {
      none,
      suspend,  ///< suspend the runner with `signal`
      resume,   ///< continue COMMAND
    };
    Action action = Action::none;
    int signal = 0;
    TimePoint until = TimePoint::never();
  };

  bool has_command() const;
  bool has_lease() const { return !lost_ && now_ < valid_until_; }
  Verdict command_verdict(bool had_pending_signal) const;
  void leave_survivors();
  /// When SIGKILL is due for --max-run or a forwarded signal; never() once that has been noticed.
  TimePoint unnoticed_kill_at() const;
  /// When a guard that has not reported the end of the processes is to be killed.
  TimePoint guard_overdue_at() const;
  /// When the release is abandoned because of a first signal; never() without one.
  TimePoint abandon_at() const;
  void forward_signal(const SignalArrived& signal);
  void forward_termination(int signal);
  bool in_main_grace_period() const;
  void forward_to_leftovers(const SignalArrived& signal, bool was_stopped);
  void on_signal_while_waiting(int signal);
  void handle_sigcont(const SignalArrived& signal);
  void after_renewal(Pending::Action action, int signal);
  void perform_pending();
  void release(Verdict verdict, Duration limit);
  TimePoint keep_until() const;
  void finish(Verdict verdict);

  const SupervisionConfig config_;
  State state_ = State::waiting;
  TimePoint now_ = TimePoint::past();
  SupervisionEffects effects_;  ///< of the current step
  Verdict verdict_;             ///< reported by Finish, after the release

  // The lease.
  TimePoint granted_at_ = TimePoint::past();
  TimePoint valid_until_ = TimePoint::past();  ///< past() if there is no lease
  Deadlines deadlines_;                        ///< the last ones that were sent to the guard
  bool unlocked_ = false;                      ///< COMMAND runs without a lock (`runs_unlocked`)
  bool lost_ = false;  ///< the lease was lost, the stop deadline has passed, or the guard has died

  // COMMAND and the guard.
  TimePoint start_by_ = TimePoint::never();  ///< see Spawn; renewals do not extend it
  bool started_ = false;
  std::optional<CommandStatus> status_;        ///< set once COMMAND itself has exited
  TimePoint max_run_at_ = TimePoint::never();  ///< the end of --max-run, once COMMAND has started
  bool max_run_reached_ = false;
  TimePoint ended_at_ = TimePoint::never();  ///< see ProcessesEnded
  bool ended_under_lease_ = false;
  /// The kill deadline set by a forwarded signal.
  TimePoint requested_kill_at_ = TimePoint::never();
  /// When the runner saw that SIGKILL was due. The guard's timeout counts from then, because
  /// whatever has delayed the runner, such as `docker pause`, may have delayed the guard too.
  TimePoint kill_noticed_at_ = TimePoint::never();
  bool guard_killed_ = false;   ///< KillGuard was emitted
  bool has_survivors_ = false;  ///< from Survivors until ProcessesEnded

  // The release.
  bool signalled_in_release_ = false;  ///< the next termination signal abandons it
  /// When it would end if --ttl auto had not extended the lease.
  TimePoint default_release_end_ = TimePoint::never();

  // Signals and job control.
  ReceivedSignals signals_;
  bool command_suspended_ = false;  ///< between CommandSuspended and CommandContinued
  /// After ^Z, which does not reach COMMAND's process group, we have sent SIGSTOP to its whole
  /// session. SIGCONT must therefore go to all of it.
  bool session_suspended_ = false;
  Pending pending_;
};

}  // namespace redlock::core
