#include "core/stop_sequence.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace redlock::core {
namespace {

// SIGKILL is repeated quickly at first, since a concurrently forked child appears within
// microseconds, and then slowly, since more signals do not speed up the kernel's teardown.
constexpr int kQuickRounds = 50;
constexpr Duration kQuickRound = Duration::microseconds(200);
constexpr Duration kSlowRound = Duration::milliseconds(5);
// Processes that exit this soon after COMMAND, as is common, do not count as leftovers.
constexpr Duration kLeftoverDelay = Duration::milliseconds(10);
/// Waiting for leftovers is reported only after this delay, because most of them exit sooner.
constexpr Duration kWaitReportDelay = Duration::seconds(1);

}  // namespace

TimePoint StopSequence::kill_deadline(const Deadlines& deadlines) const {
  return deadlines.kill - kill_lead_time_;
}

TimePoint StopSequence::survivors_from_now() const {
  return now_ + kill_timeout_ + kill_lead_time_ * 2;
}

StopEffects StopSequence::step(TimePoint now, const StopInput& input) {
  now_ = now;
  if (state_ != State::over) {
    std::visit([this](const auto& event) { on(event); }, input);
  }
  return std::exchange(effects_, {});
}

void StopSequence::on(const GuardTick& tick) {
  if (state_ == State::watching) return;

  const bool crosses_now = !past_stop_deadline_ && tick.deadlines.stop <= now_;
  if (crosses_now) {
    past_stop_deadline_ = true;
    effects_.push_back(StopEffect::report_stop_deadline);
    stop_by(kill_deadline(tick.deadlines));
    max_run_at_ = TimePoint::never();
  }

  const bool reaches_max_run = max_run_at_ <= now_ && state_ != State::killing;
  if (reaches_max_run) {
    effects_.push_back(StopEffect::report_max_run);
    stopped_until_ = TimePoint::never();
    stop_by(now_ + grace_);
    max_run_at_ = TimePoint::never();
  }

  switch (state_) {
    case State::guarding:
    case State::ending_leftovers:
    case State::stopping:
      // A published kill deadline applies even during a longer grace period for another reason.
      if (std::min(kill_at_, kill_deadline(tick.deadlines)) <= now_) {
        survivors_at_ = survivors_from_now();
        state_ = State::killing;
        kill(StopEffect::kill_tree);
      } else if (crosses_now || reaches_max_run) {
        effects_.push_back(StopEffect::signal_tree);
      } else if (state_ == State::ending_leftovers) {
        end_leftovers();
      }
      break;
    case State::killing:
      keep_killing(StopEffect::kill_tree);
      break;
    case State::watching:
    case State::over:
      break;
  }
}

/// Kills the leftover processes once their grace period has ended.
void StopSequence::end_leftovers() {
  if (leftovers_kill_at_ > now_) return;
  if (survivors_at_.is_never()) survivors_at_ = survivors_from_now();
  keep_killing(StopEffect::kill_leftovers);
}

/// Sends the next round of SIGKILL if it is due, or gives up on the survivors.
void StopSequence::keep_killing(StopEffect effect) {
  if (survivors_at_ > now_) {
    if (next_round_ <= now_) kill(effect);
    return;
  }

  // The runner may keep the lease for survivors other than daemons.
  state_ = has_runner_ && !leftovers_ended_ ? State::watching : State::over;
  effects_.push_back(StopEffect::report_survivors);
}

void StopSequence::on(const StopTree& stop) {
  if (state_ != State::killing) stop_by(stop.kill);
}

void StopSequence::on(const JobStopped& stopped) {
  stopped_until_ = std::max(stopped_until_, stopped.until);
  // The stop may have added leftover processes. No process gets the stop signal twice.
  if (state_ == State::ending_leftovers && now_ < leftovers_kill_at_)
    effects_.push_back(StopEffect::signal_leftovers);
}

void StopSequence::on(const RunnerGone&) {
  // Nobody renews the lease any more, so there is no reason to watch.
  has_runner_ = false;
  if (state_ == State::watching) return finish();
  if (state_ == State::killing) return;

  if (!past_stop_deadline_ && grace_ > Duration()) effects_.push_back(StopEffect::signal_tree);
  stop_by(now_ + grace_);
  max_run_at_ = TimePoint::never();
}

void StopSequence::on(const TreeStatus& status) {
  // Killed processes need CPU time to exit, so delay the next round by the duration of this one.
  if (round_began_ <= now_) next_round_ = std::max(next_round_, now_ + (now_ - round_began_));
  round_began_ = TimePoint::never();

  if (status.main_ended) exited_at_ = std::min(exited_at_, now_);
  leftovers_ended_ = status.main_ended && status.leftovers_ended;

  // Once the guard has begun a stop, the whole tree must end, because any process could outlive the
  // lease. Only daemons that have survived SIGKILL are left alone.
  const bool needs_empty_tree = state_ == State::stopping || state_ == State::killing ||
                                (status.awaits_runner && state_ != State::watching);
  if (leftovers_ended_ && (status.tree_empty || !needs_empty_tree)) return finish();
  if (state_ == State::guarding && status.main_ended && !leftovers_ended_) handle_leftovers(status);
}

void StopSequence::on(const KillLeadTime& lead_time) {
  kill_lead_time_ = lead_time.duration;
}

/// The current command of a stopped script needs time to end. The delay is limited to the grace
/// period, because a server that the job has started may never end.
bool StopSequence::delays_release() const {
  return leftover_ == Leftover::release && is_stopped(now_);
}

/// When the leftover processes are reported, and `leftover_` is applied.
TimePoint StopSequence::leftover_policy_at() const {
  if (leftover_ == Leftover::wait) return exited_at_ + kWaitReportDelay;
  return exited_at_ + std::max(delays_release() ? grace_ : Duration(), kLeftoverDelay);
}

void StopSequence::handle_leftovers(const TreeStatus& status) {
  if (leftover_ == Leftover::release) {
    max_run_at_ = TimePoint::never();
    if (status.awaits_runner) return;
  }
  if (now_ < leftover_policy_at() || leftovers_reported_) return;

  leftovers_reported_ = true;
  effects_.push_back(StopEffect::report_leftovers);
  switch (leftover_) {
    case Leftover::wait:
      break;
    case Leftover::release:
      finish();
      break;
    case Leftover::kill:
      begin_ending_leftovers();
      break;
  }
}

void StopSequence::on(const EndLeftovers&) {
  if (state_ == State::guarding && !exited_at_.is_never()) begin_ending_leftovers();
}

void StopSequence::begin_ending_leftovers() {
  state_ = State::ending_leftovers;
  leftovers_kill_at_ = now_ + grace_;
  if (grace_ > Duration()) effects_.push_back(StopEffect::signal_leftovers);
}

void StopSequence::finish() {
  state_ = State::over;
  effects_.push_back(StopEffect::finish);
}

void StopSequence::stop_by(TimePoint kill) {
  if (state_ == State::guarding || state_ == State::ending_leftovers) state_ = State::stopping;
  kill_at_ = std::min(kill_at_, kill);
}

void StopSequence::kill(StopEffect effect) {
  next_round_ = now_ + (rounds_ < kQuickRounds ? kQuickRound : kSlowRound);
  round_began_ = now_;
  ++rounds_;
  effects_.push_back(effect);
}

TimePoint StopSequence::wakeup(const Deadlines& deadlines) const {
  switch (state_) {
    case State::ending_leftovers: {
      const TimePoint next = std::max(leftovers_kill_at_, next_round_);
      return std::min({deadlines.stop, kill_deadline(deadlines), next, survivors_at_, max_run_at_});
    }
    case State::guarding: {
      const TimePoint release = delays_release() ? leftover_policy_at() : TimePoint::never();
      return std::min({kill_deadline(deadlines), deadlines.stop, max_run_at_, release});
    }
    case State::stopping: {
      const TimePoint kill = std::min(kill_at_, kill_deadline(deadlines));
      return past_stop_deadline_ ? kill : std::min({kill, deadlines.stop, max_run_at_});
    }
    case State::killing:
      return std::min(next_round_, survivors_at_);
    case State::watching:
    case State::over:
      return TimePoint::never();
  }
  RR_UNREACHABLE();
}

}  // namespace redlock::core
