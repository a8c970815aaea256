#include "guard/enforcer.h"

#include <sched.h>
#include <signal.h>
#include <sys/resource.h>

#include <algorithm>
#include <utility>

#include "os/child_process.h"
#include "os/clock.h"

namespace redlock::guard {
namespace {

/// Leftover processes can exit or leave the session without causing a SIGCHLD here, so they are
/// polled. The interval starts short, because most exit within milliseconds.
constexpr Duration kMinRecountInterval = Duration::milliseconds(1);
constexpr Duration kMaxRecountInterval = Duration::milliseconds(500);

/// Switches to real-time priority if permitted, or else to the lowest nice value. A fair CPU share
/// cannot stop a fork storm on a busy host, and with autogroups the nice value does not raise it.
void raise_priority() {
  const sched_param lowest{.sched_priority = 1};
  if (::sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &lowest) != 0) {
    static_cast<void>(::setpriority(PRIO_PROCESS, 0, -20));
  }
}

void try_raise_priority() {
  static const bool allowed = os::is_seccomp_safe(raise_priority);
  if (allowed) raise_priority();
}

}  // namespace

Enforcer::Enforcer(const os::TreeSpec& tree, int stop_signal, core::StopSequence sequence,
                   EnforcerListener& listener, os::Cgroup* cgroup, Duration kill_margin)
    : tree_(tree),
      stop_signal_(stop_signal),
      sequence_(std::move(sequence)),
      listener_(listener),
      cgroup_(cgroup),
      kill_margin_(kill_margin) {}

void Enforcer::tick(TimePoint now, const core::Deadlines& deadlines) {
  perform(sequence_.step(now, core::GuardTick{deadlines}), now);
  if (recount_at_ <= now) count(now);
}

void Enforcer::on_children(TimePoint now) {
  // Only the latest state change is visible; a later one raises another SIGCHLD.
  if (const std::optional<int> signal = tree_.main_stop_changed()) {
    *signal != 0 ? listener_.on_stopped(*signal) : listener_.on_continued();
  }
  count(now);
}

void Enforcer::stop(TimePoint now, const core::StopTree& request) {
  perform(sequence_.step(now, request), now);
}

void Enforcer::on_runner_died(TimePoint now) {
  perform(sequence_.step(now, core::RunnerGone{}), now);
}

void Enforcer::end_leftovers(TimePoint now) {
  perform(sequence_.step(now, core::EndLeftovers{}), now);
}

void Enforcer::forward(const core::Forward& request) {
  switch (request.to) {
    case core::Recipient::main:
      return tree_.signal_main(request.signal);
    case core::Recipient::main_then_continue:
      tree_.signal_main(request.signal);
      return tree_.signal_session(SIGCONT);
    case core::Recipient::session:
      return tree_.signal_session(request.signal);
    case core::Recipient::all:
      return tree_.signal_all(request.signal);
  }
}

void Enforcer::perform(const core::StopEffects& effects, TimePoint now) {
  for (const core::StopEffect effect : effects) {
    switch (effect) {
      case core::StopEffect::report_leftovers:
        listener_.on_leftovers(list_alive(true));
        break;
      case core::StopEffect::kill_session:
        tree_.signal_session(SIGKILL);
        count(now);
        break;
      case core::StopEffect::signal_session:
        tree_.signal_session(stop_signal_);
        break;
      case core::StopEffect::signal_tree:
        try_raise_priority();
        tree_.signal_all(stop_signal_);
        static_cast<void>(sequence_.step(
            now, core::KillLeadTime{core::kill_lead_time_for(tree_.listed_count(), kill_margin_)}));
        break;
      case core::StopEffect::kill_tree:
        try_raise_priority();
        tree_.kill_all();
        // This also kills processes that we have no permission to signal.
        if (cgroup_ != nullptr) cgroup_->kill();
        count(os::boot_now());
        break;
      case core::StopEffect::report_stop_deadline:
        listener_.on_stop_deadline();
        break;
      case core::StopEffect::report_unkillable:
        listener_.on_unkillable(list_alive(sequence_.ends_session_only()));
        break;
      case core::StopEffect::finish:
        if (only_daemons_left_) report_daemons();
        listener_.on_finished();
        break;
    }
  }
}

void Enforcer::report_exit() {
  if (tree_.main_exit() && !std::exchange(exit_reported_, true))
    listener_.on_ended(*tree_.main_exit());
}

void Enforcer::report_daemons() {
  EnforcerListener::Pids pids = list_alive(false);
  // List again if none was found: a daemon is missed while it is reparented after its second fork.
  if (pids.count == 0) pids = list_alive(false);
  if (pids.count > 0) listener_.on_daemons(pids);
}

void Enforcer::count(TimePoint now) {
  // Report the exit before the slow tree scan, so that the runner wakes up in parallel.
  tree_.poll_main_exit();
  report_exit();
  os::TreeStatus tree_status = tree_.tree_status();
  // COMMAND may have exited during the scan. Report that before the end of the session.
  report_exit();
  only_daemons_left_ = tree_status.session_empty && !tree_status.tree_empty;
  // Wait for the cgroup too, which becomes empty slightly after its last process can be reaped.
  if (cgroup_ != nullptr && tree_status.tree_empty) tree_status.tree_empty = cgroup_->empty();
  recount_at_ = TimePoint::never();
  if (tree_status.main_ended && !tree_status.tree_empty) {
    recount_interval_ = std::clamp(recount_interval_ * 2, kMinRecountInterval, kMaxRecountInterval);
    recount_at_ = now + recount_interval_;
  }
  perform(sequence_.step(now, core::TreeStatus{.main_ended = tree_status.main_ended,
                                               .session_empty = tree_status.session_empty,
                                               .tree_empty = tree_status.tree_empty}),
          now);
}

EnforcerListener::Pids Enforcer::list_alive(bool session_only) {
  EnforcerListener::Pids pids;
  pids.count = tree_.list_alive(pids.list.data(), pids.list.size(), session_only);
  if (cgroup_ == nullptr || session_only) return pids;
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
  return std::min(sequence_.wakeup(deadlines), recount_at_);
}

}  // namespace redlock::guard
