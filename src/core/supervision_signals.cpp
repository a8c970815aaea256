// Supervision: signal handling and job control.
#include <csignal>
#include <utility>

#include "core/supervision.h"

namespace redlock::core {
namespace {

/// Maximum wait for a renewal before suspending the runner or continuing COMMAND.
constexpr Duration kMaxRenewalWait = Duration::milliseconds(200);

/// Whether the signal conventionally requests termination; COMMAND defines what the others mean.
bool requests_termination(int signal) {
  return signal == SIGTERM || signal == SIGINT || signal == SIGQUIT;
}

/// Whether the default action terminates a process. Excludes PIPE, which our own output can raise.
bool terminates_by_default(int signal) {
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
  // If COMMAND has its own process group, the terminal did not stop it and no shell is waiting.
  if (config_.shares_terminal) after_renewal(Pending::Action::suspend, stopped.signal);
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

void Supervision::on(const Suspended&) {
  if (state_ != State::waiting) return;
  const int signal = std::exchange(pending_, {}).signal;
  // 0: SIGCONT has cancelled the suspension.
  if (signal != 0) {
    effects_.emplace_back(SuspendSelf{signal});
  } else {
    effects_.emplace_back(TryAgain{});
  }
}

/// Renews first, because the lease must cover the suspension or the resumed COMMAND.
void Supervision::after_renewal(Pending::Action action, int signal) {
  if (state_ != State::running || lost_) return;
  pending_ = {.action = action, .signal = signal, .until = now_ + kMaxRenewalWait};
  effects_.emplace_back(RenewNow{});
}

void Supervision::perform_pending() {
  const Pending pending = std::exchange(pending_, {});
  if (state_ != State::running || lost_) return;
  switch (pending.action) {
    case Pending::Action::none:
      break;
    case Pending::Action::suspend:
      effects_.emplace_back(SuspendSelf{pending.signal});
      break;
    case Pending::Action::resume: {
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
      forward_signal(signal);
      break;
    case State::releasing:
      // COMMAND has ended: the first signal is ignored, and the second one abandons the release.
      if (!requests_termination(signal.number) && signal.number != SIGHUP) break;
      if (std::exchange(signalled_in_release_, true)) effects_.emplace_back(Abandon{});
      break;
    case State::stopping:
      // Signals are forwarded during the grace period of --max-run, but not after a loss.
      if (!lost_) forward_signal(signal);
      break;
    case State::killing:
    case State::done:
      break;
  }
}

void Supervision::on_signal_while_waiting(int signal) {
  if (signal == SIGTSTP) {
    // A stopped process must not keep others waiting.
    pending_ = {.action = Pending::Action::suspend, .signal = signal};
    effects_.emplace_back(Suspend{kShortReleaseTimeout});
  } else if (signal == SIGCONT) {
    pending_ = {};
  } else if (terminates_by_default(signal)) {
    release({.ending = Ending::interrupted, .value = signal}, kShortReleaseTimeout);
  }
}

/// We may have been stopped: renews the lease, then continues COMMAND unless the shell has done so.
void Supervision::handle_sigcont(const SignalArrived& signal) {
  if (command_stopped_ && !signal.from_kernel && !signal.from_tree) {
    after_renewal(Pending::Action::resume, 0);
  } else if (state_ == State::running) {
    effects_.emplace_back(RenewNow{});
  }
}

void Supervision::forward_signal(const SignalArrived& signal) {
  if (signal.number == SIGCONT) return handle_sigcont(signal);
  // Do not echo a signal back to the job that sent it.
  if (signal.from_tree) return;
  if (requests_termination(signal.number)) stop_requested_ = true;
  if (status_) return forward_to_leftovers(signal);
  // A key press is excluded, because interactive programs handle it and continue.
  if (requests_termination(signal.number) && !signal.from_kernel) forwarded_signal_ = signal.number;
  // Recorded even if the kernel also delivered it to COMMAND: the start may still be declined.
  if (!started_ && terminates_by_default(signal.number)) early_signal_ = signal.number;
  if (started_ && requests_termination(signal.number)) effects_.emplace_back(AdoptDescendants{});
  if (signal.delivered_to_command) return;
  switch (signal.number) {
    case SIGTERM:
    case SIGINT:
    case SIGQUIT:
      forward_termination(signal.number);
      break;
    case SIGHUP:
      hung_up_ = hung_up_ || signal.from_kernel;
      effects_.emplace_back(Forward{signal.number, Recipient::main});
      break;
    case SIGTSTP:
      // In its own process group COMMAND is not subject to terminal job control, so forward only a
      // SIGTSTP sent by a process.
      if (!config_.shares_terminal && signal.from_kernel) break;
      job_stopped_ = signal.from_kernel && started_;
      effects_.emplace_back(job_stopped_ ? Forward{SIGSTOP, Recipient::job}
                                         : Forward{SIGTSTP, Recipient::main});
      break;
    case SIGTTIN:
    case SIGTTOU:
    case SIGPIPE:
    case SIGURG:
      // When the kernel sends these, they result from the runner's own I/O.
      if (!signal.from_kernel) effects_.emplace_back(Forward{signal.number, Recipient::main});
      break;
    case SIGCHLD:
      break;
    default:
      effects_.emplace_back(Forward{signal.number, Recipient::main});
      break;
  }
}

void Supervision::forward_termination(int signal) {
  Recipient to = Recipient::job;
  if (config_.kill_after_signal) {
    // StopJob comes first; otherwise the other processes would escape it if COMMAND exits
    // immediately. By default, every process that SIGKILL would reach gets the signal.
    stop_job(false);
    to = Recipient::all;
  }
  // The whole job is continued, because COMMAND may wait for children that are stopped.
  if (config_.forwards_to_main) to = Recipient::main_then_continue;
  effects_.emplace_back(Forward{signal, to});
}

/// Whether --kill-after is counting down from a signal that only COMMAND has received.
bool Supervision::in_main_grace_period() const {
  return config_.forwards_to_main && state_ == State::running && !requested_kill_at_.is_never() &&
         now_ < requested_kill_at_;
}

/// COMMAND has exited, and its leftover processes keep the shell waiting. Forwarding ^C is not
/// enough, because processes that a shell started in the background ignore INT and QUIT.
void Supervision::forward_to_leftovers(const SignalArrived& signal) {
  const bool from_terminal = signal.from_kernel && config_.shares_terminal;
  const bool terminates = requests_termination(signal.number);
  if (terminates && in_main_grace_period()) {
    effects_.emplace_back(Forward{signal.number, Recipient::all});
  } else if (terminates && (from_terminal || config_.kill_after_signal)) {
    effects_.emplace_back(EndLeftovers{});
  } else if (from_terminal && signal.number == SIGTSTP) {
    after_renewal(Pending::Action::suspend, signal.number);
  } else if (terminates || signal.number == SIGHUP) {
    effects_.emplace_back(Forward{signal.number, Recipient::job});
  }
}

}  // namespace redlock::core
