#include "core/supervision.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "base/assert.h"

namespace redlock::core {
namespace {

constexpr Duration kReleaseTimeout = Duration::seconds(2);
constexpr Duration kKeepTimeout = Duration::seconds(10);

Ending ending_of(const GaveUp& gave_up) {
  switch (gave_up.why) {
    case Refusal::held:
    case Refusal::contended:
      return gave_up.paused ? Ending::paused : Ending::held;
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
  }
  RR_UNREACHABLE();
}

}  // namespace

SupervisionEffects Supervision::step(TimePoint now, const SupervisionInput& input) {
  now_ = now;
  effects_.clear();
  if (state_ != State::done) {
    std::visit([this](const auto& event) { on(event); }, input);
  }
  return std::exchange(effects_, {});
}

bool Supervision::has_command() const {
  switch (state_) {
    case State::running:
    case State::stopping:
    case State::killing:
      return true;
    case State::waiting:
    case State::releasing:
    case State::done:
      return false;
  }
  RR_UNREACHABLE();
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
  // After a loss the deadlines are frozen; the guard would ignore later ones anyway.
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
  if (!has_command() || lost_ || config_.outlives_lease) return;
  lost_ = true;
  if (state_ == State::running) state_ = State::stopping;
  // On expiry the guard's deadlines have already passed. After a proven loss another run may hold
  // the lock, so stop the job now and allow only the grace period.
  if (lost.why == Loss::expired) return;
  deadlines_.stop = now_;
  deadlines_.kill = std::min(deadlines_.kill, now_ + config_.timing.kill_after);
  effects_.emplace_back(Publish{deadlines_, true});
}

void Supervision::on(const GaveUp& gave_up) {
  if (state_ != State::waiting) return;
  const Ending ending = ending_of(gave_up);
  const bool unusable = gave_up.why == Refusal::unavailable || gave_up.why == Refusal::denied;
  if (!unusable || gave_up.seen_held || !config_.runs_unlocked) return finish({.ending = ending});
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
  // A stop requested before COMMAND started takes effect in the guard only now.
  if (!requested_kill_at_.is_never()) requested_kill_at_ = std::max(requested_kill_at_, now_);
  max_run_at_ = now_ + config_.max_run;
}

void Supervision::on(const ExecFailed& failed) {
  if (has_command()) {
    release({.ending = Ending::not_executable, .value = failed.error}, kReleaseTimeout);
  }
}

void Supervision::on(const StartDeclined&) {
  if (!has_command()) return;
  if (early_signal_ != 0) {
    release({.ending = Ending::interrupted, .value = early_signal_}, kShortReleaseTimeout);
    return;
  }
  // Nothing ran, so nothing was lost.
  state_ = State::waiting;
  lost_ = false;
  guard_killed_ = false;
  command_stopped_ = false;
  effects_.emplace_back(TryAgain{});
}

void Supervision::on(const StartFailed& failed) {
  if (has_command()) {
    release({.ending = Ending::not_started, .value = failed.error}, kReleaseTimeout);
  }
}

void Supervision::on(const CommandEnded& ended) {
  if (!has_command()) return;
  status_ = ended.status;
  // The kernel sends HUP to the other processes when the session leader exits, but here the leader
  // waits for them.
  if (hung_up_) effects_.emplace_back(Forward{SIGHUP, Recipient::job});
  // The guard does not apply --leftover during a grace period.
  if (config_.leftover_signal != 0 && in_main_grace_period()) {
    effects_.emplace_back(Forward{config_.leftover_signal, Recipient::all});
  }
}

void Supervision::on(const JobEnded&) {
  if (!has_command()) return;
  if (lost_) {
    release({.ending = Ending::lost}, kShortReleaseTimeout);
  } else if (max_run_reached_) {
    release({.ending = Ending::max_run}, kReleaseTimeout);
  } else {
    RR_ASSERT(status_);
    release({.ending = status_->signalled ? Ending::command_killed : Ending::command_exited,
             .value = status_->value,
             .dumped_core = status_->dumped_core,
             .forwarded_signal = status_->signalled ? 0 : forwarded_signal_},
            kReleaseTimeout);
  }
}

void Supervision::on(const StopDeadlineReached&) {
  if (!has_command()) return;
  lost_ = true;
  if (state_ == State::running) state_ = State::stopping;
}

void Supervision::on(const Unkillable&) {
  if (has_command()) release({.ending = Ending::survivors}, kShortReleaseTimeout);
}

void Supervision::on(const GuardDied&) {
  if (!has_command()) return;
  lost_ = true;
  state_ = State::killing;
  effects_.emplace_back(KillTree{});
}

void Supervision::on(const Tick&) {
  if (!has_command()) return;
  if (state_ == State::running && pending_.until <= now_) perform_pending();
  if (guard_overdue_at() <= now_) {
    guard_killed_ = true;
    effects_.emplace_back(KillGuard{});
  }
  if (max_run_reached_ || max_run_at_ > now_) return;
  max_run_reached_ = true;
  if (state_ != State::running) return;
  state_ = State::stopping;
  stop_job(true);
}

/// After the lease's kill deadline the guard has half of the margin to kill the job; the other half
/// is for the runner. After a stop for any other reason it has until survivors must be reported.
TimePoint Supervision::guard_overdue_at() const {
  if (!has_command() || guard_killed_ || state_ == State::killing) return TimePoint::never();
  if (!started_) return std::min(start_by_, deadlines_.stop);
  return std::min(deadlines_.kill + config_.timing.kill_margin / 2,
                  requested_kill_at_ + config_.timing.kill_margin + kGuardTimeout);
}

void Supervision::stop_job(bool signal) {
  const TimePoint kill = now_ + config_.timing.kill_after;
  requested_kill_at_ = std::min(requested_kill_at_, kill);
  effects_.emplace_back(StopJob{.kill = kill, .signal = signal});
}

void Supervision::release(Verdict verdict, Duration limit) {
  if (unlocked_) return finish(verdict);
  verdict_ = verdict;
  // A signal that interrupted the run counts as the first, so the next one abandons the release.
  signalled_in_release_ = verdict.ending == Ending::interrupted;
  state_ = State::releasing;
  // If the lock is to stay taken, allow more time for a briefly unavailable server.
  const TimePoint kept = keep_until();
  if (kept > now_ && verdict.ending == Ending::command_exited) limit = kKeepTimeout;
  // Retry storing the result for as long as the lease is valid, to survive a restart or a failover.
  const bool urgent = lost_ || stop_requested_ || verdict.ending == Ending::interrupted ||
                      verdict.ending == Ending::survivors;
  if (!urgent) limit = std::max(limit, valid_until_ - now_);
  // The history records a COMMAND that failed to start, but not one that a signal cancelled.
  std::optional<RunEnd> end;
  if (verdict.ending != Ending::interrupted) end = {.verdict = verdict, .took = now_ - granted_at_};
  effects_.emplace_back(Release{limit, kept, end});
}

/// Until when the lock stays taken. If COMMAND never ran, its work is still to be done.
TimePoint Supervision::keep_until() const {
  // Surviving processes may still be running, so the key is left to expire: invariant (2).
  if (verdict_.ending == Ending::survivors) return TimePoint::never();
  if (!started_) return TimePoint::past();
  const Duration period = verdict_.is_success() ? cooldown_of(config_.once_per) : Duration();
  return granted_at_ + std::max(config_.min_hold, period);
}

void Supervision::finish(Verdict verdict) {
  state_ = State::done;
  effects_.emplace_back(Finish{verdict});
}

TimePoint Supervision::wakeup() const {
  const bool armed = has_command() && started_ && !max_run_reached_;
  const TimePoint pending = state_ == State::running ? pending_.until : TimePoint::never();
  return std::min({armed ? max_run_at_ : TimePoint::never(), guard_overdue_at(), pending});
}

}  // namespace redlock::core
