// The supervision's part for signals and for suspending this process.
#include <csignal>
#include <utility>

#include "core/supervision.h"

namespace redlock::core {
namespace {

/// How long suspending this process, or continuing COMMAND, waits for a renewal at most.
constexpr Duration kRenewalPatience = Duration::milliseconds(200);

/// Whether the signal asks a program to end, by convention. The others are messages to COMMAND.
bool asks_to_end(int signal) {
  return signal == SIGTERM || signal == SIGINT || signal == SIGQUIT;
}

/// Whether the signal ends a process without a handler; not PIPE, which is about our messages.
bool ends_by_default(int signal) {
  switch (signal) {
    case SIGCHLD:
    case SIGCONT:
    case SIGPIPE:
    case SIGTSTP:
    case SIGTTIN:
    case SIGTTOU:
    case SIGURG:
    case SIGWINCH:
      return false;
    default:
      return true;
  }
}

}  // namespace

void Supervision::on(const CommandStopped& stopped) {
  command_stopped_ = true;
  // If COMMAND has a process group of its own, the terminal did not stop it, and no shell waits for
  // us to stop.
  if (config_.shares_terminal) after_renewal(Pending::What::suspend, stopped.signal);
}

void Supervision::on(const CommandContinued&) {
  command_stopped_ = false;
  pending_ = {};
}

void Supervision::on(const Resumed&) {
  if (state_ == State::waiting) {
    effects_.emplace_back(TryAgain{});
  } else if (state_ == State::running) {
    effects_.emplace_back(RenewNow{});
  }
}

void Supervision::on(const StoodBack&) {
  if (state_ != State::waiting) return;
  const int signal = std::exchange(pending_, {}).signal;
  // 0: continued meanwhile.
  if (signal != 0) {
    effects_.emplace_back(SuspendSelf{signal});
  } else {
    effects_.emplace_back(TryAgain{});
  }
}

/// Renews the lease first: it has to last while we are stopped, and for a COMMAND that goes on.
void Supervision::after_renewal(Pending::What what, int signal) {
  if (state_ != State::running || lost_) return;
  pending_ = {.what = what, .signal = signal, .until = now_ + kRenewalPatience};
  effects_.emplace_back(RenewNow{});
}

void Supervision::perform_pending() {
  const Pending pending = std::exchange(pending_, {});
  if (state_ != State::running || lost_) return;
  switch (pending.what) {
    case Pending::What::nothing:
      break;
    case Pending::What::suspend:
      effects_.emplace_back(SuspendSelf{pending.signal});
      break;
    case Pending::What::go_on: {
      const bool all = std::exchange(job_stopped_, false);
      effects_.emplace_back(Forward{SIGCONT, all ? Recipient::job : Recipient::main});
      break;
    }
  }
}

void Supervision::on(const SignalArrived& signal) {
  switch (state_) {
    case State::waiting:
      on_signal_while_waiting(signal.number);
      break;
    case State::running:
      pass_on(signal);
      break;
    case State::releasing:
      // COMMAND has ended: the first signal is ignored, and the second one abandons the release.
      if (!asks_to_end(signal.number) && signal.number != SIGHUP) break;
      if (std::exchange(signalled_in_release_, true)) effects_.emplace_back(Abandon{});
      break;
    case State::stopping:
      // After --max-run COMMAND still gets signals during its grace; after a loss it does not.
      if (!lost_) pass_on(signal);
      break;
    case State::killing:
    case State::done:
      break;
  }
}

void Supervision::on_signal_while_waiting(int signal) {
  if (signal == SIGTSTP) {
    // A stopped process must not keep others waiting.
    pending_ = {.what = Pending::What::suspend, .signal = signal};
    effects_.emplace_back(StandBack{kShortReleaseLimit});
  } else if (signal == SIGCONT) {
    pending_ = {};
  } else if (ends_by_default(signal)) {
    release({.ending = Ending::interrupted, .value = signal}, kShortReleaseLimit);
  }
}

/// We may have been stopped: renews the lease, then continues COMMAND unless the shell has done so.
void Supervision::continued_by(const SignalArrived& signal) {
  if (command_stopped_ && !signal.from_kernel && !signal.from_tree) {
    after_renewal(Pending::What::go_on, 0);
  } else if (state_ == State::running) {
    effects_.emplace_back(RenewNow{});
  }
}

void Supervision::pass_on(const SignalArrived& signal) {
  if (signal.number == SIGCONT) return continued_by(signal);
  // What COMMAND sends to us is not bounced back to it.
  if (signal.from_tree) return;
  if (asks_to_end(signal.number)) stop_requested_ = true;
  if (status_) return pass_on_to_leftovers(signal);
  // Noted even if the kernel gave it to COMMAND as well: the start may still be declined.
  if (!started_ && ends_by_default(signal.number)) asked_to_end_ = signal.number;
  if (started_ && asks_to_end(signal.number)) effects_.emplace_back(Gather{});
  if (signal.command_has_it) return;
  switch (signal.number) {
    case SIGTERM:
    case SIGINT:
    case SIGQUIT:
      // StopJob goes first, or a COMMAND that ends at once would save the others. Everything that
      // SIGKILL will follow, not only the job, gets the signal before it.
      if (config_.kill_after_signal) stop_job(false);
      effects_.emplace_back(
          Forward{signal.number, config_.kill_after_signal ? Recipient::all : Recipient::job});
      break;
    case SIGHUP:
      hung_up_ = hung_up_ || signal.from_kernel;
      effects_.emplace_back(Forward{signal.number, Recipient::main});
      break;
    case SIGTSTP:
      // In a process group of its own COMMAND has no terminal that could stop it. Only a SIGTSTP
      // that a process sent is passed on.
      if (!config_.shares_terminal && signal.from_kernel) break;
      job_stopped_ = signal.from_kernel && started_;
      effects_.emplace_back(job_stopped_ ? Forward{SIGSTOP, Recipient::job}
                                         : Forward{SIGTSTP, Recipient::main});
      break;
    case SIGTTIN:
    case SIGTTOU:
    case SIGPIPE:
    case SIGURG:
      // The kernel sends them to us for what we do ourselves, so COMMAND has no use for them.
      if (!signal.from_kernel) effects_.emplace_back(Forward{signal.number, Recipient::main});
      break;
    case SIGCHLD:
      break;
    default:
      effects_.emplace_back(Forward{signal.number, Recipient::main});
      break;
  }
}

/// The processes that COMMAND left behind hold up the prompt now. Those that a shell started in the
/// background ignore INT and QUIT.
void Supervision::pass_on_to_leftovers(const SignalArrived& signal) {
  const bool key = signal.from_kernel && config_.shares_terminal;
  const bool asks = asks_to_end(signal.number);
  if (asks && (key || config_.kill_after_signal)) {
    effects_.emplace_back(EndLeftovers{});
  } else if (key && signal.number == SIGTSTP) {
    after_renewal(Pending::What::suspend, signal.number);
  } else if (asks || signal.number == SIGHUP) {
    effects_.emplace_back(Forward{signal.number, Recipient::job});
  }
}

}  // namespace redlock::core
