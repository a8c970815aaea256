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
// (5) The state `watching` only delays the release. It causes no signal to any process.
#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "base/time.h"
#include "core/deadlines.h"
#include "core/lease.h"
#include "core/stop_sequence.h"
#include "core/verdict.h"

namespace redlock::core {

/// Whether the signal conventionally requests termination; COMMAND defines what the others mean.
bool requests_termination(int signal);

/// A COMMAND that exits within this time after a HUP, or another signal that it may survive, counts
/// as ended by that signal. Otherwise the HUP has asked for a reload.
inline constexpr Duration kSignalWindow = Duration::seconds(10);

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
  /// Status 0 after TERM, INT or QUIT counts as termination by that signal.
  bool fails_if_stopped = false;
  /// The stop signal with --leftover kill, otherwise 0.
  int leftover_signal = 0;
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
};
/// No process is left for which the lease has to be kept, except perhaps for steps.
struct ProcessesEnded {
  /// When that was observed; never() stands for the time of this input.
  TimePoint at = TimePoint::never();
  /// By then, the runner may have had a TERM, INT or QUIT that it had not read yet.
  bool had_pending_signal = false;
  /// Steps are alive (see core/stop_sequence.h). This input is repeated once they have exited.
  bool has_steps = false;
};
/// The guard reached the stop deadline.
struct StopDeadlineReached {};
/// The guard has begun to stop the processes because of --max-run.
struct MaxRunReached {};
/// Processes have survived SIGKILL, and the guard sends no more signals.
struct Unkillable {
  /// Not all of them are daemons. ProcessesEnded follows once the others have exited.
  bool is_watched = false;
};
/// The guard exited without reporting the end of the processes.
struct GuardDied {};
/// COMMAND was stopped by TSTP, TTIN, TTOU or STOP.
struct CommandStopped {
  int signal = 0;
};
struct CommandContinued {};
/// The runner continues after SuspendSelf.
struct Resumed {};
struct SignalArrived {
  int number = 0;
  bool from_kernel = false;           ///< from the terminal, its hang-up, or a timer
  bool delivered_to_command = false;  ///< the kernel also delivered it to COMMAND
  bool from_tree = false;             ///< sent by a process COMMAND started
};

using SupervisionInput =
    std::variant<Granted, Extended, Lost, GaveUp, Released, Suspended, Started, ExecFailed,
                 StartDeclined, StartFailed, CommandEnded, ProcessesEnded, StopDeadlineReached,
                 MaxRunReached, Unkillable, GuardDied, CommandStopped, CommandContinued, Resumed,
                 SignalArrived, Tick>;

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
  all,                 ///< also the processes that have left it
};
struct Forward {
  int signal = 0;
  Recipient to = Recipient::session;
};
/// Records COMMAND's current descendants in other sessions. It precedes a forwarded HUP, TERM, INT
/// or QUIT, on which programs such as su(1) orphan their children.
struct RecordDescendants {
  /// They count as part of COMMAND's session. Otherwise they are only steps, which get no signal.
  bool adopts = false;
};
/// Processes of the job are alive, and get no more signals. If the run waits for them but gives up,
/// this effect is repeated.
struct WorkRemains {
  /// They have survived SIGKILL. Otherwise they are steps.
  bool is_unkillable = false;
  /// The lease is renewed until they have exited.
  bool is_awaited = false;
};
/// Kill the guard, which has failed: it is still blocked between fork and exec at the stop deadline
/// (a hung file system), or the tree has outlived the kill deadline (the guard was stopped). This
/// also kills COMMAND, unless that is blocked in the kernel; the runner inherits the rest.
struct KillGuard {};
/// The guard has died, so the runner kills the tree itself, until ProcessesEnded or Unkillable.
struct KillTree {};
/// Stop the runner with `signal`, because COMMAND has stopped or the runner got SIGTSTP; the shell
/// then regains the terminal. Once the runner continues, the caller must pass Resumed to step().
struct SuspendSelf {
  int signal = 0;
};
struct Finish {
  Verdict verdict;
};

using SupervisionEffect = std::variant<Spawn, Publish, StopTree, Forward, RecordDescendants,
                                       WorkRemains, EndLeftovers, KillGuard, KillTree, SuspendSelf,
                                       RenewNow, Suspend, TryAgain, Release, Abandon, Finish>;
using SupervisionEffects = std::vector<SupervisionEffect>;

class Supervision {
 public:
  enum class State {
    waiting,    ///< for the lease
    running,    ///< the guard runs COMMAND
    stopping,   ///< COMMAND must stop: lease lost or --max-run reached
    killing,    ///< the guard has died and the runner kills the process tree
    watching,   ///< the lease is kept for steps or unkillable processes; see WorkRemains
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
  void on(const Unkillable& unkillable);
  void on(const GuardDied&);
  void on(const CommandStopped& stopped);
  void on(const CommandContinued&);
  void on(const Resumed&);
  void on(const SignalArrived& signal);
  void on(const Tick&);

  /// An action deferred until the next renewal, or `until` at the latest.
  struct Pending {
    enum class Action {
      none,
      suspend,  ///< stop the runner with `signal`
      resume,   ///< continue COMMAND
    };
    Action action = Action::none;
    int signal = 0;
    TimePoint until = TimePoint::never();
  };

  bool has_command() const;
  bool has_lease() const { return !lost_ && now_ < valid_until_; }
  Verdict command_verdict(bool had_pending_signal) const;
  void watch();
  void stop_watching();
  /// When --max-run ends the wait for steps; never() in any other state.
  TimePoint watch_ends_at() const;
  /// When SIGKILL is due for --max-run or a forwarded signal; never() once that has been noticed.
  TimePoint unnoticed_kill_at() const;
  /// When a guard that has not reported the end of the processes is to be killed.
  TimePoint guard_overdue_at() const;
  /// When the release is abandoned because of a first signal; never() without one.
  TimePoint abandon_at() const;
  void note_signal(const SignalArrived& signal);
  void forward_signal(const SignalArrived& signal);
  void forward_termination(int signal);
  bool in_main_grace_period() const;
  void forward_to_leftovers(const SignalArrived& signal);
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
  bool awaits_steps_ = false;   ///< a signal has ended COMMAND, so its steps are unfinished work
  bool unkillable_ = false;     ///< Unkillable was reported
  bool has_survivors_ = false;  ///< the same, and ProcessesEnded has not followed

  // Signals and job control.
  /// A terminating signal that arrived before exec, when there may have been no process to get it.
  int early_signal_ = 0;
  int forwarded_signal_ = 0;  ///< see Verdict::forwarded_signal
  /// TERM, INT or QUIT arrived while COMMAND ran: the sender is waiting for this process to exit.
  bool stop_requested_ = false;
  /// The last such signal that the job has not sent itself, or 0, and when the first was read.
  int stopped_by_ = 0;
  TimePoint stopped_at_ = TimePoint::never();
  TimePoint signalled_at_ = TimePoint::past();  ///< when the last such signal or HUP was read
  TimePoint sighup_at_ = TimePoint::past();     ///< the last HUP that arrived while COMMAND ran
  bool signalled_in_release_ = false;  ///< the next termination signal abandons the release
  /// When the release would end if --ttl auto had not extended the lease.
  TimePoint default_release_end_ = TimePoint::never();
  bool hung_up_ = false;  ///< the terminal has hung up, and the kernel has sent HUP only to us
  bool command_stopped_ = false;  ///< between CommandStopped and CommandContinued
  /// After ^Z, which does not reach COMMAND's process group, we have sent SIGSTOP to its whole
  /// session. SIGCONT must therefore go to all of it.
  bool session_stopped_ = false;
  Pending pending_;
};

}  // namespace redlock::core
