#include "core/supervision.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "base/assert.h"

namespace redlock::core {
namespace {

constexpr Duration kReleaseLimit = Duration::seconds(2);
constexpr Duration kKeepLimit = Duration::seconds(10);

Ending ending_of(Refusal why) {
  switch (why) {
    case Refusal::held:
    case Refusal::contended:
      return Ending::held;
    case Refusal::split:
    case Refusal::unavailable:
      return Ending::unavailable;
    case Refusal::denied:
      return Ending::denied;
    case Refusal::misconfigured:
      return Ending::misconfigured;
  }
  RR_ASSERT(false);
  return Ending::unavailable;
}

}  // namespace

SupervisionEffects Supervision::step(TimePoint now, const SupervisionInput& input) {
  now_ = now;
  effects_.clear();
  if (state_ != State::done) {
    std::visit([this](const auto& what) { on(what); }, input);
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
  RR_ASSERT(false);
  return false;
}

void Supervision::on(const Granted& granted) {
  if (state_ != State::waiting) return;  // a signal ended the wait: keeps (1)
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
  // After a loss the deadlines stand still; the guard would not take later ones either.
  if (!has_command() || lost_) return;
  valid_until_ = extended.valid_until;
  if (!config_.outlives_lease) {
    const Deadlines fresh = deadlines_for(extended.valid_until, config_.timing);
    const bool nearer = fresh.stop < deadlines_.stop;
    deadlines_ = fresh;
    effects_.emplace_back(Publish{deadlines_, nearer});
  }
  perform_pending();
}

void Supervision::on(const Lost& lost) {
  valid_until_ = TimePoint::past();
  if (!has_command() || lost_ || config_.outlives_lease) return;
  lost_ = true;
  if (state_ == State::running) state_ = State::stopping;
  // Expired leases have crossed the guard's deadlines already. A proven loss means that somebody
  // else may run now, so there is nothing to wait for but the grace.
  if (lost.why == Loss::expired) return;
  deadlines_.stop = now_;
  deadlines_.kill = std::min(deadlines_.kill, now_ + config_.timing.kill_after);
  effects_.emplace_back(Publish{deadlines_, true});
}

void Supervision::on(const GaveUp& gave_up) {
  if (state_ != State::waiting) return;
  const Ending ending = ending_of(gave_up.why);
  const bool out_of_order = gave_up.why == Refusal::unavailable || gave_up.why == Refusal::denied;
  if (!out_of_order || gave_up.seen_held || !config_.runs_unlocked)
    return finish({.ending = ending});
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
  // A guard that was told to stop the job before there was one does so now.
  if (!stop_kill_.is_never()) stop_kill_ = std::max(stop_kill_, now_);
  max_run_at_ = now_ + config_.max_run;
}

void Supervision::on(const ExecFailed& failed) {
  if (has_command()) {
    release({.ending = Ending::not_executable, .value = failed.error}, kReleaseLimit);
  }
}

void Supervision::on(const StartDeclined&) {
  if (!has_command()) return;
  if (asked_to_end_ != 0) {
    release({.ending = Ending::interrupted, .value = asked_to_end_}, kShortReleaseLimit);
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
    release({.ending = Ending::not_started, .value = failed.error}, kReleaseLimit);
  }
}

void Supervision::on(const CommandEnded& ended) {
  if (!has_command()) return;
  status_ = ended.status;
  // The kernel sends HUP to the others when the session's leader ends, but it waits for them.
  if (hung_up_) effects_.emplace_back(Forward{SIGHUP, Recipient::job});
}

void Supervision::on(const JobOver&) {
  if (!has_command()) return;
  if (lost_) {
    release({.ending = Ending::lost}, kShortReleaseLimit);
  } else if (max_run_reached_) {
    release({.ending = Ending::max_run}, kReleaseLimit);
  } else {
    RR_ASSERT(status_);
    release({.ending = status_->signalled ? Ending::command_killed : Ending::command_exited,
             .value = status_->value,
             .dumped_core = status_->dumped_core},
            kReleaseLimit);
  }
}

void Supervision::on(const StopLineCrossed&) {
  if (!has_command()) return;
  lost_ = true;
  if (state_ == State::running) state_ = State::stopping;
}

void Supervision::on(const Unkillable&) {
  if (has_command()) release({.ending = Ending::survivors}, kShortReleaseLimit);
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

/// After the kill line of a lease the guard has half of the margin to wake up and kill; the other
/// half is ours. After a stop for another reason it has until it must report survivors.
TimePoint Supervision::guard_overdue_at() const {
  if (!has_command() || guard_killed_ || state_ == State::killing) return TimePoint::never();
  if (!started_) return std::min(start_by_, deadlines_.stop);
  return std::min(deadlines_.kill + config_.timing.kill_margin / 2,
                  stop_kill_ + config_.timing.kill_margin + kGuardOverdue);
}

void Supervision::stop_job(bool signal) {
  const TimePoint kill = now_ + config_.timing.kill_after;
  stop_kill_ = std::min(stop_kill_, kill);
  effects_.emplace_back(StopJob{.kill = kill, .signal = signal});
}

void Supervision::release(Verdict verdict, Duration limit) {
  if (unlocked_) return finish(verdict);
  verdict_ = verdict;
  // If a signal ended the run, it was the first one, and the next one abandons the release.
  signalled_in_release_ = verdict.ending == Ending::interrupted;
  state_ = State::releasing;
  // Where the lock is to stay taken, a server that is away for a moment gets more time.
  const TimePoint kept = keep_until();
  if (kept > now_ && verdict.ending == Ending::command_exited) limit = kKeepLimit;
  // The result is retried for as long as the lease lasts, to get through a restart or a failover.
  const bool urgent = lost_ || stop_requested_ || verdict.ending == Ending::interrupted ||
                      verdict.ending == Ending::survivors;
  if (!urgent) limit = std::max(limit, valid_until_ - now_);
  // Who looks at the history wants to know of a COMMAND that cannot be run, but not of one that a
  // signal forestalled.
  std::optional<RunEnd> end;
  if (verdict.ending != Ending::interrupted) end = {.verdict = verdict, .took = now_ - granted_at_};
  effects_.emplace_back(GiveBack{limit, kept, end});
}

/// Until when the lock stays taken. If COMMAND never ran, its work is still to be done.
TimePoint Supervision::keep_until() const {
  // What could not be killed may still work: the key stays until its ttl, keeps (2).
  if (verdict_.ending == Ending::survivors) return TimePoint::never();
  if (!started_) return TimePoint::past();
  const bool succeeded = verdict_.ending == Ending::command_exited && verdict_.value == 0;
  const Duration period = succeeded ? config_.once_per / 10 * 9 : Duration();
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
