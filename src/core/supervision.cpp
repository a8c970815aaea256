#include "core/supervision.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "base/assert.h"

namespace redlock::core {
namespace {

constexpr Duration kReleaseTimeout = Duration::seconds(2);
/// The time for the release after a loss or a signal; keys that are not released in time expire.
constexpr Duration kShortReleaseTimeout = Duration::seconds(1);
constexpr Duration kKeepTimeout = Duration::seconds(10);

Ending ending_of(const GaveUp& gave_up) {
  switch (gave_up.why) {
    case Refusal::held:
      return gave_up.paused ? Ending::paused : Ending::held;
    case Refusal::contended:
    case Refusal::unconfirmed:
    case Refusal::split:
    case Refusal::unavailable:
      return Ending::unavailable;
    case Refusal::denied:
      return Ending::denied;
    case Refusal::misconfigured:
      return Ending::misconfigured;
    case Refusal::already_done:
      return Ending::already_done;
    case Refusal::exhausted:
      return Ending::exhausted;
    case Refusal::late:
      return Ending::late;
    case Refusal::not_joined:
      return Ending::not_joined;
  }
  RR_UNREACHABLE();
}

/// Maximum wait for a renewal before suspending the runner or continuing COMMAND.
constexpr Duration kMaxRenewalWait = Duration::milliseconds(200);

}  // namespace

SupervisionEffects Supervision::step(TimePoint now, const SupervisionInput& input) {
  now_ = now;
  if (state_ != State::done) {
    std::visit([this](const auto& event) { on(event); }, input);
  }
  return std::exchange(effects_, {});
}

bool Supervision::has_command() const {
  return state_ == State::running || state_ == State::stopping || state_ == State::killing ||
         state_ == State::keeping;
}

void Supervision::on(const Granted& granted) {
  if (state_ != State::waiting) return;  // a signal ended the wait: invariant (1)

  state_ = State::running;
  granted_at_ = now_;
  valid_until_ = granted.valid_until;
  pending_ = {};

  const Deadlines deadlines = deadlines_for(granted.valid_until, config_.timing);
  deadlines_ = config_.outlives_lease ? Deadlines{} : deadlines;
  start_by_ = deadlines.stop;
  effects_.emplace_back(Spawn{granted.attempt, granted.fence, deadlines_, start_by_});
}

void Supervision::on(const Extended& extended) {
  // Publish no new deadlines after a loss; the guard would ignore later ones anyway.
  if (!has_command() || lost_) return;

  valid_until_ = extended.valid_until;
  if (!config_.outlives_lease) {
    const Deadlines fresh = deadlines_for(extended.valid_until, config_.timing);
    const bool earlier = fresh.stop < deadlines_.stop;
    deadlines_ = fresh;
    effects_.emplace_back(Publish{deadlines_, earlier});
  }
  perform_pending();
}

void Supervision::on(const Lost& lost) {
  valid_until_ = TimePoint::past();
  if (state_ == State::keeping) return leave_survivors();
  if (!has_command() || lost_ || config_.outlives_lease) return;

  lost_ = true;
  if (state_ == State::running) state_ = State::stopping;

  // On expiry the guard's deadlines have already passed. After a proven loss another run may hold
  // the lock, so stop COMMAND now and allow only the grace period.
  if (lost.why == Loss::expired) return;
  deadlines_.stop = now_;
  deadlines_.kill = std::min(deadlines_.kill, now_ + config_.timing.kill_after);
  effects_.emplace_back(Publish{deadlines_, /*urgent=*/true});
}

void Supervision::on(const GaveUp& gave_up) {
  if (state_ != State::waiting) return;
  verdict_ = {.ending = ending_of(gave_up)};

  const bool unusable = gave_up.why == Refusal::unavailable || gave_up.why == Refusal::denied;
  const bool may_start =
      config_.runs_unlocked && unusable && !gave_up.requires_lock && !gave_up.late;
  if (!may_start) return finish(verdict_);

  state_ = State::running;
  unlocked_ = true;
  effects_.emplace_back(Spawn{});
}

void Supervision::on(const Released&) {
  if (state_ == State::releasing) finish(verdict_);
}

void Supervision::on(const Started&) {
  if (!has_command()) return;
  started_ = true;
  // Move an overdue kill time to now: the guard acts on a stop request only once COMMAND runs.
  if (!requested_kill_at_.is_never()) requested_kill_at_ = std::max(requested_kill_at_, now_);
  max_run_at_ = now_ + config_.max_run;
}

void Supervision::on(const ExecFailed& failed) {
  if (!has_command()) return;
  release({.ending = Ending::not_executable, .value = failed.error}, kReleaseTimeout);
}

void Supervision::on(const StartDeclined&) {
  if (!has_command()) return;
  if (const int signal = signals_.last_fatal(); signal != 0) {
    release({.ending = Ending::interrupted, .value = signal}, kShortReleaseTimeout);
    return;
  }

  // A start without the lock is declined only if the run is late. Report why it had no lock.
  if (unlocked_) return finish(verdict_);

  // Wait for the lock again. COMMAND has not run, so a lost lease does not count as a loss.
  state_ = State::waiting;
  lost_ = false;
  guard_killed_ = false;
  command_suspended_ = false;
  effects_.emplace_back(TryAgain{});
}

void Supervision::on(const StartFailed& failed) {
  if (!has_command()) return;
  release({.ending = Ending::not_started, .value = failed.error}, kReleaseTimeout);
}

void Supervision::on(const CommandEnded& ended) {
  if (!has_command()) return;
  status_ = ended.status;
  signals_.on_exit(std::min(ended.at, now_));

  // After a hangup of the terminal, send HUP to the processes that COMMAND leaves behind. The
  // kernel would do so when the session leader exits, but if that is the runner, it waits for them.
  if (signals_.command_missed_hangup()) effects_.emplace_back(Forward{SIGHUP, Recipient::session});
  // Apply --leftover kill here, because the guard does not do so during a grace period.
  if (config_.leftover == Leftover::kill && in_main_grace_period()) {
    effects_.emplace_back(Forward{config_.stop_signal, Recipient::all});
  }
}

void Supervision::on(const ProcessesEnded& ended) {
  if (!has_command()) return;

  ended_at_ = std::min({ended_at_, ended.at, now_});
  signals_.on_end(ended_at_);
  // If the guard was delayed too, the processes may have outlived the lease unnoticed.
  if (ended_at_ >= valid_until_ && !unlocked_ && !config_.outlives_lease) lost_ = true;
  ended_under_lease_ = !lost_ && ended_at_ < valid_until_;

  if (std::exchange(has_survivors_, false)) {
    release({.ending = Ending::survivors}, kReleaseTimeout);
  } else if (lost_) {
    release({.ending = Ending::lost}, kShortReleaseTimeout);
  } else if (max_run_reached_) {
    release({.ending = Ending::max_run}, kReleaseTimeout);
  } else {
    release(command_verdict(ended.had_pending_signal), kReleaseTimeout);
  }
}

Verdict Supervision::command_verdict(bool had_pending_signal) const {
  RR_ASSERT(status_);
  if (status_->signalled) {
    return {.ending = Ending::command_killed,
            .value = status_->value,
            .dumped_core = status_->dumped_core};
  }

  // A handler often exits with 0, as after `trap cleanup EXIT TERM`, although the work is not done.
  const std::optional<StopCause>& stop = signals_.stop();
  if (config_.fails_if_stopped && stop && !stop->may_be_reload && status_->value == 0) {
    const bool preceded_end = stop->at <= ended_at_ || had_pending_signal;  // invariant (4)
    if (!preceded_end) return {.ending = Ending::command_exited};
    return {.ending = Ending::command_killed,
            .value = stop->signal,
            .forwarded_signal = stop->signal,
            .is_stopped_attempt = true};
  }

  return {.ending = Ending::command_exited,
          .value = status_->value,
          .forwarded_signal = signals_.forwarded()};
}

void Supervision::on(const StopDeadlineReached&) {
  if (!has_command()) return;
  lost_ = true;
  if (state_ == State::running) state_ = State::stopping;
}

void Supervision::on(const MaxRunReached&) {
  if (!has_command()) return;
  max_run_reached_ = true;
  max_run_at_ = now_;
  kill_noticed_at_ = TimePoint::never();
  if (state_ == State::running) state_ = State::stopping;
}

void Supervision::on(const Survivors& survivors) {
  if (!has_command()) return;
  has_survivors_ = true;
  // The runner and the keeper both store the result, which must be the same.
  ended_at_ = now_;

  // Without --max-run, they may be leftover processes of a finished job, which may never exit.
  if (!survivors.is_watched || !max_run_reached_ || !has_lease()) return leave_survivors();
  state_ = State::keeping;
  effects_.emplace_back(StartKeeper{});
}

void Supervision::on(const KeeperStarted&) {
  if (state_ == State::keeping) release({.ending = Ending::survivors}, kShortReleaseTimeout);
}

void Supervision::leave_survivors() {
  effects_.emplace_back(LeaveSurvivors{});
  release({.ending = Ending::survivors}, kShortReleaseTimeout);
}

void Supervision::on(const GuardDied&) {
  if (!has_command()) return;
  lost_ = true;
  if (state_ == State::keeping) return leave_survivors();

  state_ = State::killing;
  effects_.emplace_back(KillTree{});
}

void Supervision::on(const Tick&) {
  if (abandon_at() <= now_) effects_.emplace_back(Abandon{});
  if (!has_command()) return;
  if (state_ == State::running && pending_.until <= now_) perform_pending();

  if (unnoticed_kill_at() <= now_) kill_noticed_at_ = now_;
  if (guard_overdue_at() <= now_) {
    guard_killed_ = true;
    effects_.emplace_back(KillGuard{});
  }
}

TimePoint Supervision::unnoticed_kill_at() const {
  if (!has_command() || !started_ || !kill_noticed_at_.is_never()) return TimePoint::never();
  return std::min(requested_kill_at_, max_run_at_ + config_.timing.kill_after);
}

/// The guard gets half of the kill margin after the lease's kill deadline, and the runner the other
/// half. After any other stop, it gets the time until it would have to report survivors.
TimePoint Supervision::guard_overdue_at() const {
  const bool has_guard = state_ == State::running || state_ == State::stopping;
  if (!has_guard || guard_killed_) return TimePoint::never();
  if (!started_) return std::min(start_by_, deadlines_.stop);

  return std::min(deadlines_.kill + config_.timing.kill_margin / 2,
                  kill_noticed_at_ + config_.timing.kill_margin + kGuardTimeout);
}

/// The sender of the signal, such as a shutdown, is waiting. It should not have to wait for the
/// minutes that --ttl auto has added to the lease. A forwarded signal counts only if it has stopped
/// the job, and that has failed.
TimePoint Supervision::abandon_at() const {
  if (state_ != State::releasing) return TimePoint::never();
  const bool has_failed_by_stop = signals_.stop() && !verdict_.is_success();
  return signalled_in_release_ || has_failed_by_stop ? default_release_end_ : TimePoint::never();
}

void Supervision::release(Verdict verdict, Duration limit) {
  if (unlocked_) return finish(verdict);

  verdict_ = verdict;
  ended_at_ = std::min(ended_at_, now_);
  // A signal that interrupted the run counts as the first, so the next one abandons the release.
  signalled_in_release_ = verdict.ending == Ending::interrupted;
  state_ = State::releasing;

  // If the lock is to stay taken, allow more time for a briefly unavailable server.
  const TimePoint kept = keep_until();
  if (kept > now_ && verdict.ending == Ending::command_exited) limit = kKeepTimeout;
  default_release_end_ = std::max(now_ + limit, valid_until_ - config_.timing.auto_extension);

  // Retry storing the result for as long as the lease is valid, to survive a restart or a failover.
  const bool urgent = lost_ || signals_.has_termination() || has_survivors_ ||
                      verdict.ending == Ending::interrupted;
  if (!urgent) limit = std::max(limit, valid_until_ - now_);

  // The history records a COMMAND that failed to start, but not one that a signal cancelled.
  std::optional<RunEnd> end;
  if (verdict.ending != Ending::interrupted) {
    end = {.verdict = verdict,
           .took = ended_at_ - granted_at_,
           .lost_lock = ended_at_ >= valid_until_ && verdict.ending != Ending::lost};
  }
  effects_.emplace_back(Release{limit, kept, end});
}

/// Until when the lock stays taken. If COMMAND never ran, its work is still to be done.
TimePoint Supervision::keep_until() const {
  // Surviving processes may still be running, so the key is left to expire: invariant (2).
  if (has_survivors_) return TimePoint::never();
  if (!started_) return TimePoint::past();
  const Duration period = verdict_.is_success() ? cooldown_of(config_.once_per) : Duration();
  return granted_at_ + std::max(config_.min_hold, period);
}

void Supervision::finish(Verdict verdict) {
  state_ = State::done;
  effects_.emplace_back(Finish{verdict});
}

TimePoint Supervision::wakeup() const {
  const TimePoint pending = state_ == State::running ? pending_.until : TimePoint::never();
  return std::min({unnoticed_kill_at(), guard_overdue_at(), pending, abandon_at()});
}

// --- signals and job control ---------------------------------------------------------------------

void Supervision::on(const CommandSuspended& suspended) {
  command_suspended_ = true;
  // Suspend the runner too if they share the terminal. Otherwise the terminal has not suspended
  // COMMAND, and no shell is waiting.
  if (config_.shares_terminal) after_renewal(Pending::Action::suspend, suspended.signal);
}

void Supervision::on(const CommandContinued&) {
  command_suspended_ = false;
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
  // Stop the runner, unless a SIGCONT has cancelled the suspension by resetting the signal to 0.
  if (signal != 0) {
    effects_.emplace_back(SuspendSelf{signal});
  } else {
    effects_.emplace_back(TryAgain{});
  }
}

/// Requests a renewal, and defers `action` until that has succeeded or kMaxRenewalWait has passed,
/// because the lease must cover the suspension or the resumed COMMAND.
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
      const bool is_session = std::exchange(session_suspended_, false);
      effects_.emplace_back(Forward{SIGCONT, is_session ? Recipient::session : Recipient::main});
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
      // COMMAND has ended. The first signal only sets abandon_at(); the second acts at once.
      if (!may_stop_job(signal.number)) break;
      if (signalled_in_release_) effects_.emplace_back(Abandon{});
      signalled_in_release_ = true;
      break;
    case State::stopping:
      // Signals are forwarded during the grace period of --max-run, but not after a loss.
      if (!lost_) forward_signal(signal);
      break;
    case State::keeping:
    case State::killing:
    case State::done:
      break;
  }
}

void Supervision::on_signal_while_waiting(int signal) {
  if (signal == SIGTSTP) {
    // Release our keys and leave the queues before stopping, so that other runs are not blocked.
    pending_ = {.action = Pending::Action::suspend, .signal = signal};
    effects_.emplace_back(Suspend{kShortReleaseTimeout});
  } else if (signal == SIGCONT) {
    pending_ = {};
  } else if (terminates_by_default(signal)) {
    release({.ending = Ending::interrupted, .value = signal}, kShortReleaseTimeout);
  }
}

/// Renews the lease, as we may have been suspended, then continues COMMAND unless the shell has.
void Supervision::handle_sigcont(const SignalArrived& signal) {
  if (command_suspended_ && !signal.from_kernel && !signal.from_tree) {
    after_renewal(Pending::Action::resume, 0);
  } else if (state_ == State::running) {
    effects_.emplace_back(RenewNow{});
  }
}

void Supervision::forward_signal(const SignalArrived& signal) {
  if (signal.number == SIGCONT) return handle_sigcont(signal);
  // Do not echo a signal back to the process tree that sent it.
  if (signal.from_tree) return;

  // The wait of --leftover release ends soon, and a second ^C or HUP must not end a server that is
  // meant to remain.
  const bool was_stopped = signals_.stop().has_value();
  const bool delays_release = status_ && was_stopped && config_.leftover == Leftover::release;
  if (delays_release && may_stop_job(signal.number) && !in_main_grace_period()) return;

  signals_.add(now_, signal);
  // This precedes the signal, on which programs such as su(1) make orphans of their children.
  if (may_stop_job(signal.number)) effects_.emplace_back(JobStopped{signals_.stopped_until()});

  if (status_) return forward_to_leftovers(signal, was_stopped);
  if (signal.delivered_to_command) return;

  switch (signal.number) {
    case SIGTERM:
    case SIGINT:
    case SIGQUIT:
      forward_termination(signal.number);
      break;
    case SIGTSTP:
      // In its own process group COMMAND is not subject to terminal job control, so forward only a
      // SIGTSTP sent by a process.
      if (!config_.shares_terminal && signal.from_kernel) break;
      session_suspended_ = signal.from_kernel && started_;
      effects_.emplace_back(session_suspended_ ? Forward{SIGSTOP, Recipient::session}
                                               : Forward{SIGTSTP, Recipient::main});
      break;
    case SIGTTIN:
    case SIGTTOU:
    case SIGPIPE:
    case SIGURG:
      // Forward these only from a process: those from the kernel result from the runner's own I/O.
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
  Recipient to = Recipient::session;
  if (config_.kill_after_signal) {
    // Send StopTree before the signal, or the other processes would escape it if COMMAND exits at
    // once. By default, every process that SIGKILL would reach gets the signal.
    requested_kill_at_ = std::min(requested_kill_at_, now_ + config_.timing.kill_after);
    effects_.emplace_back(StopTree{requested_kill_at_});
    to = Recipient::all;
  }
  // The whole session is continued, because COMMAND may wait for children that are suspended.
  if (config_.forwards_to_main) to = Recipient::main_then_continue;
  effects_.emplace_back(Forward{signal, to});
}

/// Whether --kill-after is counting down from a signal that only COMMAND has received.
bool Supervision::in_main_grace_period() const {
  return config_.forwards_to_main && state_ == State::running && !requested_kill_at_.is_never() &&
         now_ < requested_kill_at_;
}

/// Handles a signal after COMMAND has exited. ^C terminates the leftover processes instead of being
/// forwarded, because those that a shell has started in the background ignore INT and QUIT.
void Supervision::forward_to_leftovers(const SignalArrived& signal, bool was_stopped) {
  const bool from_terminal = signal.from_kernel && config_.shares_terminal;
  const bool terminates = requests_termination(signal.number);

  if (terminates && in_main_grace_period()) {
    effects_.emplace_back(Forward{signal.number, Recipient::all});
  } else if (terminates && (from_terminal || config_.kill_after_signal)) {
    effects_.emplace_back(EndLeftovers{});
  } else if (from_terminal && signal.number == SIGTSTP) {
    after_renewal(Pending::Action::suspend, signal.number);
  } else if (may_stop_job(signal.number)) {
    // The signal that stops a job stays in its session, because a parent such as su(1) passes it
    // on. So does HUP, which is what a process leaves the session to avoid.
    const bool is_repeated = was_stopped && terminates;
    effects_.emplace_back(
        Forward{signal.number, is_repeated ? Recipient::leftovers : Recipient::session});
  }
}

}  // namespace redlock::core
