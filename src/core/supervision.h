// Supervises COMMAND: starts it when the lease is granted, forwards signals, stops it when the
// lease or its own time is up, and decides how the whole run has ended. Pure, like the lease. The
// guard's StopSchedule enforces the deadlines by itself, even while this process hangs; this class
// learns of that afterwards and never overrules it.
//
// Invariants
// (1) COMMAND is spawned only after Granted, or without a lock if that is allowed (runs_unlocked),
//     and never after a signal has ended the wait.
// (2) The lock is not released while a process of COMMAND that has to be dead may live.
// (3) A loss is final: no later success, exit status or signal turns it into anything but 122, and
//     only a survivor (123) outranks it.
#pragma once

#include <optional>
#include <variant>
#include <vector>

#include "base/time.h"
#include "core/lease.h"
#include "core/stop_schedule.h"
#include "core/validity.h"
#include "core/verdict.h"

namespace redlock::core {

struct SupervisionConfig {
  Timing timing;
  /// Infinite: COMMAND may run as long as it likes.
  Duration max_run = Duration::infinite();
  /// The lock stays taken for at least this long after its acquisition, however COMMAND ends.
  Duration min_hold = {};
  /// After a success the lock stays taken for 0.9 of this period: by then every host has tried for
  /// this period, and none for the next. Zero: it is released at once.
  Duration once_per = {};
  /// COMMAND goes on when the lease is lost.
  bool outlives_lease = false;
  /// COMMAND runs without a lock if the servers are unavailable or refuse us.
  bool runs_unlocked = false;
  /// --kill-after was given explicitly: KILL also follows a signal that was only passed on.
  bool kill_after_signal = false;
  /// COMMAND shares our process group and terminal: the kernel gives it ^C and the like itself.
  bool shares_terminal = false;
};

// Inputs, beside the lease's Granted, Extended, Lost, GaveUp and Released.
/// COMMAND runs: exec succeeded.
struct Started {};
/// exec failed; `error` is its errno.
struct ExecFailed {
  int error = 0;
};
/// COMMAND was not run: the lease had nearly run out before exec, or a signal came first.
struct StartDeclined {};
/// COMMAND or the guard could not be forked.
struct StartFailed {
  int error = 0;
};
struct CommandEnded {
  CommandStatus status;
};
/// No process is left for which the lease has to be kept.
struct JobOver {};
/// The guard crossed the stop line.
struct StopLineCrossed {};
/// SIGKILL did not end everything.
struct Unkillable {};
/// The guard ended without having said that the job is over.
struct GuardDied {};
/// COMMAND was stopped, by the terminal or by hand: TSTP, TTIN, TTOU or STOP.
struct CommandStopped {
  int signal = 0;
};
struct CommandContinued {};
/// This process goes on after SuspendSelf.
struct Resumed {};
/// A signal to this process.
struct SignalArrived {
  int number = 0;
  bool from_kernel = false;     ///< from the terminal, its hang-up, or a timer
  bool command_has_it = false;  ///< the kernel gave it to COMMAND, too
  bool from_tree = false;       ///< sent by a process COMMAND started
};

using SupervisionInput =
    std::variant<Granted, Extended, Lost, GaveUp, Released, StoodBack, Started, ExecFailed,
                 StartDeclined, StartFailed, CommandEnded, JobOver, StopLineCrossed, Unkillable,
                 GuardDied, CommandStopped, CommandContinued, Resumed, SignalArrived, Tick>;

// Effects.
/// Attempt 0: without a lock.
struct Spawn {
  Attempt attempt;
  FencingToken fence;
  Deadlines deadlines;
  /// COMMAND has to run by then, or not at all.
  TimePoint start_by = TimePoint::never();
};
/// New deadlines for the guard; `urgent` when they are nearer than before.
struct Publish {
  Deadlines deadlines;
  bool urgent = false;
};
enum class Recipient {
  main,  ///< COMMAND itself
  job,   ///< its session
  all,   ///< also the processes that have left it
};
struct Forward {
  int signal = 0;
  Recipient to = Recipient::job;
};
/// COMMAND is asked to end: all its present descendants belong to its job now, whatever their
/// session. su(1) and the like leave theirs behind when they are ended.
struct Gather {};
/// The guard has failed: at the stop line it still hangs between fork and exec (a dead file
/// system), or the job has outlived the kill line (the guard was stopped). Its death ends COMMAND,
/// too, unless that hangs in the kernel, and leaves the other processes to us.
struct KillGuard {};
/// The guard is gone: kill what it guarded, from here, until JobOver or Unkillable.
struct KillTree {};
/// Stop this process by `signal`, as COMMAND was stopped or as it would be, so that the shell gets
/// its prompt. To be followed by Resumed.
struct SuspendSelf {
  int signal = 0;
};
struct Finish {
  Verdict verdict;
};

using SupervisionEffect =
    std::variant<Spawn, Publish, StopJob, Forward, Gather, EndLeftovers, KillGuard, KillTree,
                 SuspendSelf, RenewNow, StandBack, TryAgain, GiveBack, Abandon, Finish>;
using SupervisionEffects = std::vector<SupervisionEffect>;

class Supervision {
 public:
  enum class State {
    waiting,    ///< for the lease
    running,    ///< the guard runs COMMAND
    stopping,   ///< it has to end: lease lost or --max-run reached
    killing,    ///< the guard is gone and we kill
    releasing,  ///< COMMAND has ended; the lease is being released
    done,
  };

  explicit Supervision(const SupervisionConfig& config) : config_(config) {}

  [[nodiscard]] SupervisionEffects step(TimePoint now, const SupervisionInput& input);
  TimePoint wakeup() const;

  State state() const { return state_; }
  /// Whether COMMAND has ever run.
  bool started() const { return started_; }

 private:
  /// For a release after a loss or a signal: the ttl does the rest.
  static constexpr Duration kShortReleaseLimit = Duration::seconds(1);

  void on(const Granted& granted);
  void on(const Extended& extended);
  void on(const Lost& lost);
  void on(const GaveUp& gave_up);
  void on(const Released&);
  void on(const StoodBack&);
  void on(const Started&);
  void on(const ExecFailed& failed);
  void on(const StartDeclined&);
  void on(const StartFailed& failed);
  void on(const CommandEnded& ended);
  void on(const JobOver&);
  void on(const StopLineCrossed&);
  void on(const Unkillable&);
  void on(const GuardDied&);
  void on(const CommandStopped& stopped);
  void on(const CommandContinued&);
  void on(const Resumed&);
  void on(const SignalArrived& signal);
  void on(const Tick&);

  /// An action that waits for a renewal, but not for long.
  struct Pending {
    enum class What {
      nothing,
      suspend,  ///< this process is to be stopped by `signal`
      go_on,    ///< COMMAND is to be continued
    };
    What what = What::nothing;
    int signal = 0;
    TimePoint until = TimePoint::never();
  };

  bool has_command() const;
  /// When a guard that has not reported the end of the job is to be killed.
  TimePoint guard_overdue_at() const;
  void pass_on(const SignalArrived& signal);
  void pass_on_to_leftovers(const SignalArrived& signal);
  void on_signal_while_waiting(int signal);
  void continued_by(const SignalArrived& signal);
  void after_renewal(Pending::What what, int signal);
  void perform_pending();
  void stop_job(bool signal);
  void release(Verdict verdict, Duration limit);
  TimePoint keep_until() const;
  void finish(Verdict verdict);

  const SupervisionConfig config_;
  State state_ = State::waiting;
  TimePoint now_ = TimePoint::past();
  TimePoint granted_at_ = TimePoint::past();
  /// The end of the lease; past() if there is none.
  TimePoint valid_until_ = TimePoint::past();
  Deadlines deadlines_;
  TimePoint max_run_at_ = TimePoint::never();
  bool unlocked_ = false;
  bool lost_ = false;
  bool max_run_reached_ = false;
  /// TERM, INT or QUIT arrived while COMMAND ran: the sender is waiting for this process to exit.
  bool stop_requested_ = false;
  bool signalled_in_release_ = false;
  bool started_ = false;
  bool guard_killed_ = false;
  bool command_stopped_ = false;
  /// We stopped the whole job, since ^Z does not reach COMMAND's process group.
  bool job_stopped_ = false;
  bool hung_up_ = false;
  /// COMMAND has to run by then, however long the lease is renewed meanwhile.
  TimePoint start_by_ = TimePoint::never();
  Pending pending_;
  /// The kill line of --max-run or of a signal that was passed on.
  TimePoint stop_kill_ = TimePoint::never();
  /// A signal that would end COMMAND came before its exec: forwarding it may have reached nobody.
  int asked_to_end_ = 0;
  std::optional<CommandStatus> status_;
  Verdict verdict_;
  SupervisionEffects effects_;
};

}  // namespace redlock::core
