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

TimePoint StopSequence::unkillable_from_now() const {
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
    stop_by(now_ + grace_);
    max_run_at_ = TimePoint::never();
  }

  switch (state_) {
    case State::guarding:
    case State::ending_leftovers:
    case State::stopping:
      // A published kill deadline applies even during a longer grace period for another reason.
      if (std::min(kill_at_, kill_deadline(tick.deadlines)) <= now_) {
        unkillable_at_ = unkillable_from_now();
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
  if (unkillable_at_.is_never()) unkillable_at_ = unkillable_from_now();
  keep_killing(StopEffect::kill_session);
}

/// Sends the next round of SIGKILL if it is due, or gives up on the survivors.
void StopSequence::keep_killing(StopEffect effect) {
  if (unkillable_at_ > now_) {
    if (next_round_ <= now_) kill(effect);
  } else if (may_watch_ && has_work_) {
    watch(StopEffect::report_unkillable);
  } else {
    end_with(StopEffect::report_unkillable);
  }
}

void StopSequence::on(const StopTree& stop) {
  if (state_ != State::killing) stop_by(stop.kill);
}

void StopSequence::on(const RunnerGone&) {
  // Nobody renews the lease any more, so there is no reason to watch.
  may_watch_ = false;
  if (state_ == State::watching) return end_with(StopEffect::finish);
  if (state_ == State::killing) return;

  if (!past_stop_deadline_ && grace_ > Duration()) effects_.push_back(StopEffect::signal_tree);
  stop_by(now_ + grace_);
  max_run_at_ = TimePoint::never();
}

void StopSequence::on(const TreeStatus& status) {
  // Killed processes need CPU time to exit, so delay the next round by the duration of this one.
  if (round_began_ <= now_) next_round_ = std::max(next_round_, now_ + (now_ - round_began_));
  round_began_ = TimePoint::never();

  const bool session_ended = status.main_ended && status.session_empty;
  has_work_ = !session_ended || status.has_steps;
  if (state_ == State::watching) {
    if (!has_work_) end_with(StopEffect::finish);
    return;
  }

  // Finish once the session is empty. After a stop the whole tree must be empty, because any
  // remaining process could outlive the lease.
  const bool normal_exit = state_ == State::guarding || state_ == State::ending_leftovers;
  const bool is_finished = normal_exit ? session_ended : status.tree_empty;
  if (is_finished && has_work_ && may_watch_ && leftover_ == Leftover::wait) {
    watch(StopEffect::report_steps);
  } else if (is_finished) {
    end_with(StopEffect::finish);
  } else if (state_ == State::guarding && status.main_ended) {
    handle_leftovers();
  }
}

void StopSequence::on(const KillLeadTime& lead_time) {
  kill_lead_time_ = lead_time.duration;
}

void StopSequence::handle_leftovers() {
  if (leftovers_since_.is_never()) leftovers_since_ = now_;
  if (leftover_ == Leftover::release) max_run_at_ = TimePoint::never();

  const Duration delay = leftover_ == Leftover::wait ? kWaitReportDelay : kLeftoverDelay;
  if (now_ - leftovers_since_ < delay || leftovers_reported_) return;

  leftovers_reported_ = true;
  effects_.push_back(StopEffect::report_leftovers);
  switch (leftover_) {
    case Leftover::wait:
      break;
    case Leftover::release:
      end_with(StopEffect::finish);
      break;
    case Leftover::kill:
      begin_ending_leftovers();
      break;
  }
}

void StopSequence::on(const EndLeftovers&) {
  if (state_ == State::guarding && !leftovers_since_.is_never()) begin_ending_leftovers();
}

void StopSequence::begin_ending_leftovers() {
  state_ = State::ending_leftovers;
  leftovers_kill_at_ = now_ + grace_;
  if (grace_ > Duration()) effects_.push_back(StopEffect::signal_session);
}

void StopSequence::end_with(StopEffect effect) {
  state_ = State::over;
  effects_.push_back(effect);
}

void StopSequence::watch(StopEffect effect) {
  state_ = State::watching;
  effects_.push_back(effect);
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
      return std::min(
          {deadlines.stop, kill_deadline(deadlines), next, unkillable_at_, max_run_at_});
    }
    case State::guarding:
    case State::stopping: {
      const TimePoint kill = std::min(kill_at_, kill_deadline(deadlines));
      return past_stop_deadline_ ? kill : std::min({kill, deadlines.stop, max_run_at_});
    }
    case State::killing:
      return std::min(next_round_, unkillable_at_);
    case State::watching:
    case State::over:
      return TimePoint::never();
  }
  RR_UNREACHABLE();
}

}  // namespace redlock::core
