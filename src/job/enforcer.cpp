#include "job/enforcer.h"

#include <sched.h>
#include <signal.h>
#include <sys/resource.h>

#include <algorithm>
#include <utility>

#include "os/clock.h"
#include "os/forbidden_calls.h"

namespace redlock::job {
namespace {

/// What is left of the job may end, or leave the session, without a SIGCHLD to us: so it is counted
/// again, soon at first, since most stragglers are gone within milliseconds.
constexpr Duration kFirstRecount = Duration::milliseconds(1);
constexpr Duration kRecountMost = Duration::milliseconds(500);

/// Against a storm of forks on a busy host our fair share of CPU time is not enough; niceness does
/// not raise it where each session has a share (autogroups). Optional: it needs a privilege.
void precede() {
  const sched_param lowest{.sched_priority = 1};
  if (::sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &lowest) != 0) {
    static_cast<void>(::setpriority(PRIO_PROCESS, 0, -20));
  }
}

void take_precedence() {
  static const bool may = os::survives(precede);
  if (may) precede();
}

}  // namespace

Enforcer::Enforcer(const os::TreeSpec& tree, int stop_signal, core::StopSchedule schedule,
                   EnforcerListener& listener, os::Cgroup* cgroup, Duration kill_margin)
    : tree_(tree),
      stop_signal_(stop_signal),
      schedule_(std::move(schedule)),
      listener_(listener),
      cgroup_(cgroup),
      kill_margin_(kill_margin) {}

void Enforcer::tick(TimePoint now, const core::Deadlines& deadlines) {
  perform(schedule_.step(now, core::GuardTick{deadlines}), now);
  if (recount_at_ <= now) count(now);
}

void Enforcer::on_children(TimePoint now) {
  // Only the last change can be seen, and a later one makes another SIGCHLD.
  if (const std::optional<int> signal = tree_.main_stop_changed()) {
    *signal != 0 ? listener_.on_stopped(*signal) : listener_.on_continued();
  }
  count(now);
}

void Enforcer::stop(TimePoint now, const core::StopJob& order) {
  perform(schedule_.step(now, order), now);
}

void Enforcer::runner_gone(TimePoint now) {
  perform(schedule_.step(now, core::RunnerGone{}), now);
}

void Enforcer::end_leftovers(TimePoint now) {
  perform(schedule_.step(now, core::EndLeftovers{}), now);
}

void Enforcer::forward(const core::Forward& order) {
  switch (order.to) {
    case core::Recipient::main:
      return tree_.signal_main(order.signal);
    case core::Recipient::job:
      return tree_.signal_job(order.signal);
    case core::Recipient::all:
      return tree_.signal_all(order.signal);
  }
}

void Enforcer::perform(const core::StopEffects& effects, TimePoint now) {
  for (const core::StopEffect effect : effects) {
    switch (effect) {
      case core::StopEffect::report_left:
        listener_.on_left(living(true));
        break;
      case core::StopEffect::kill_job:
        tree_.signal_job(SIGKILL);
        count(now);
        break;
      case core::StopEffect::signal_job:
        tree_.signal_job(stop_signal_);
        break;
      case core::StopEffect::signal_tree:
        take_precedence();
        tree_.signal_all(stop_signal_);
        static_cast<void>(schedule_.step(
            now, core::Crowd{core::longer_to_kill(tree_.listed_count(), kill_margin_)}));
        break;
      case core::StopEffect::kill_tree:
        take_precedence();
        tree_.kill_all();
        // This also reaches processes that we may not signal.
        if (cgroup_ != nullptr) cgroup_->kill();
        count(os::boot_now());
        break;
      case core::StopEffect::report_stop_line:
        listener_.on_stop_line_crossed();
        break;
      case core::StopEffect::report_unkillable:
        listener_.on_unkillable(living(schedule_.ends_job_only()));
        break;
      case core::StopEffect::finish:
        listener_.on_over();
        break;
    }
  }
}

void Enforcer::tell_end() {
  if (tree_.main_end() && !std::exchange(told_end_, true)) listener_.on_ended(*tree_.main_end());
}

void Enforcer::count(TimePoint now) {
  // Told before the census, which takes a while: the runner can wake up meanwhile.
  tree_.note_main_end();
  tell_end();
  os::TreeCensus census = tree_.census();
  // COMMAND may have ended in between, and its end must be known before the job's.
  tell_end();
  // The kernel empties the group a moment after the last process could be reaped.
  if (cgroup_ != nullptr && census.tree_empty) census.tree_empty = cgroup_->empty();
  recount_at_ = TimePoint::never();
  if (census.main_ended && !census.tree_empty) {
    recount_pause_ = std::clamp(recount_pause_ * 2, kFirstRecount, kRecountMost);
    recount_at_ = now + recount_pause_;
  }
  perform(schedule_.step(now, core::Census{.main_ended = census.main_ended,
                                           .job_empty = census.job_empty,
                                           .tree_empty = census.tree_empty}),
          now);
}

EnforcerListener::Pids Enforcer::living(bool job_only) {
  EnforcerListener::Pids pids;
  pids.count = tree_.living(pids.list.data(), pids.list.size(), job_only);
  if (cgroup_ == nullptr || job_only) return pids;
  EnforcerListener::Pids members;
  members.count = cgroup_->members(members.list.data(), members.list.size());
  for (std::size_t i = 0; i < members.count && pids.count < pids.list.size(); ++i) {
    const auto end = pids.list.begin() + static_cast<std::ptrdiff_t>(pids.count);
    if (std::find(pids.list.begin(), end, members.list[i]) == end) {
      pids.list[pids.count++] = members.list[i];
    }
  }
  return pids;
}

TimePoint Enforcer::wakeup(const core::Deadlines& deadlines) const {
  return std::min(schedule_.wakeup(deadlines), recount_at_);
}

}  // namespace redlock::job
