#include "guard/enforcer.h"

#include <signal.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/assert.h"
#include "os/clock.h"
#include "os/priority.h"
#include "os/signals.h"

namespace redlock::guard {
namespace {

/// Leftover processes can exit or leave the session without causing a SIGCHLD here, so they are
/// polled. The interval starts short, because most exit within milliseconds.
constexpr Duration kMinPollInterval = Duration::milliseconds(1);
constexpr Duration kMaxPollInterval = Duration::milliseconds(500);
constexpr Duration kSessionPollInterval = Duration::milliseconds(250);

os::Scope scope_of(core::Recipient recipient) {
  switch (recipient) {
    case core::Recipient::main:
    case core::Recipient::main_then_continue:
      return os::Scope::main;
    case core::Recipient::session:
      return os::Scope::session;
    case core::Recipient::leftovers:
      return os::Scope::leftovers;
    case core::Recipient::all:
      return os::Scope::tree;
  }
  RR_UNREACHABLE();
}

bool is_outer_run_stopping() {
  return (os::pending_signals() & (1U << os::kOuterStopSignal)) != 0;
}

}  // namespace

Enforcer::Enforcer(const os::TreeSpec& tree, int stop_signal, core::StopSequence sequence,
                   Listener listener, os::Cgroup* cgroup, Duration kill_margin)
    : tree_(tree),
      signaler_(tree_, sequence.grace()),
      stop_signal_(stop_signal),
      sequence_(std::move(sequence)),
      listener_(std::move(listener)),
      cgroup_(cgroup),
      kill_margin_(kill_margin) {}

void Enforcer::tick(TimePoint now, const core::Deadlines& deadlines) {
  // COMMAND has outlived a HUP, so the processes of the recorded sessions may become daemons.
  if (!sequence_.is_stopped(now)) tree_.forget_recorded_sessions();

  // An exit that is first seen after the kill deadline may be due to it: see SpawnSpec::kill_at.
  const bool may_have_ended = now < deadlines.kill || only_daemons_left_;
  if (may_have_ended && sequence_.wakeup(deadlines) <= now) finish_if_ended(now);

  feed(now, core::GuardTick{deadlines});
  if (poll_at_ <= now) update_status(now);
  if (poll_sessions_at_ <= now) poll_sessions(now);
}

void Enforcer::poll_sessions(TimePoint now) {
  poll_sessions_at_ = TimePoint::never();
  if (sequence_.state() != core::StopSequence::State::guarding || exit_reported_) return;

  tree_.poll_sessions();
  // Listing a large tree is slow, so it may use only 1% of the time.
  poll_sessions_at_ = now + std::max(kSessionPollInterval, (os::boot_now() - now) * 100);
}

void Enforcer::on_job_stopped(TimePoint now, const core::JobStopped& stopped) {
  tree_.record_sessions();
  feed(now, stopped);
}

void Enforcer::finish_if_ended(TimePoint now) {
  tree_.command().poll_exit();
  if (!tree_.command().exit()) return;

  // A signal from now on has not ended COMMAND, whose orphans in other sessions are daemons.
  awaits_runner_ = false;
  tree_.forget_polled_sessions();
  // A listing is slow in a fork storm, so skip it if the stop has begun.
  if (sequence_.spares_daemons()) update_status(now);
}

void Enforcer::on_children(TimePoint now) {
  // Only the latest state change is visible; a later one raises another SIGCHLD.
  if (const std::optional<int> signal = tree_.command().poll_suspension()) {
    listener_({.type = Event::Type::suspension, .signal = *signal});
  }
  update_status(now);
}

void Enforcer::forward(TimePoint now, const core::Forward& request) {
  if (is_watching()) return;

  const os::Scope scope = scope_of(request.to);
  const bool is_stop_signal = request.signal == stop_signal_;
  const bool may_stop = is_stop_signal || core::requests_termination(request.signal);

  if (may_stop && is_outer_run_stopping()) {
    outer_stop_signal_ = request.signal;
    // A stop signal such as USR1 is otherwise forwarded only to COMMAND.
    signaler_.stop(now, request.signal,
                   request.to == core::Recipient::main ? os::Scope::leftovers : scope);
    stop_daemons_for_outer_run(now);
  } else if (is_stop_signal) {
    signaler_.forward_stop_signal(now, request.signal, scope);
  } else {
    signaler_.signal(request.signal, scope);
  }

  if (request.to == core::Recipient::main_then_continue)
    signaler_.signal(SIGCONT, os::Scope::session);
}

/// The outer run kills the daemons too, but leaves their stop signal to this guard. A process in
/// another session gets it only once it is an orphan, because a parent such as su(1) passes it on.
void Enforcer::stop_daemons_for_outer_run(TimePoint now) {
  const bool has_own_stop = sequence_.state() != core::StopSequence::State::guarding;
  if (outer_stop_signal_ != 0 && !has_own_stop)
    signaler_.stop(now, outer_stop_signal_, os::Scope::daemons);
}

/// An outer run that stops the job does not repeat the signal that it has forwarded shortly before.
/// This guard may have passed that on to only some processes, so the rest of the session gets it
/// now, or once COMMAND has exited. Until then, stopping COMMAND only notifies further nested runs.
void Enforcer::complete_forwarded_stop(const core::TreeStatus& status) {
  const bool has_only_forwarded = signaler_.stop_records().has_only_forwarded();
  const bool is_killing = sequence_.state() == core::StopSequence::State::killing;
  if (!has_only_forwarded || is_killing || !is_outer_run_stopping()) return;

  signaler_.complete_stop(stop_signal_, status.main_ended ? os::Scope::leftovers : os::Scope::main);
}

void Enforcer::feed(TimePoint now, const core::StopInput& input) {
  for (const core::StopEffect effect : sequence_.step(now, input)) {
    switch (effect) {
      case core::StopEffect::report_leftovers:
        listener_({.type = Event::Type::leftovers, .pids = list_alive(os::TreePart::leftovers)});
        break;
      case core::StopEffect::kill_leftovers:
        signaler_.signal(SIGKILL, os::Scope::leftovers);
        update_status(now);
        break;
      case core::StopEffect::signal_leftovers:
        signaler_.stop(now, stop_signal_, os::Scope::leftovers);
        break;
      case core::StopEffect::signal_tree: {
        os::use_realtime_priority();
        signaler_.stop(now, stop_signal_, os::Scope::tree);
        const Duration lead_time = core::kill_lead_time_for(signaler_.listed_count(), kill_margin_);
        static_cast<void>(sequence_.step(now, core::KillLeadTime{lead_time}));
        break;
      }
      case core::StopEffect::kill_tree:
        os::use_realtime_priority();
        signaler_.kill_all();
        // Kill the cgroup too, which reaches processes that we have no permission to signal.
        if (cgroup_ != nullptr) cgroup_->kill();
        update_status(os::boot_now());
        break;
      case core::StopEffect::report_stop_deadline:
        listener_({.type = Event::Type::stop_deadline});
        break;
      case core::StopEffect::report_max_run:
        listener_({.type = Event::Type::max_run});
        tree_.record_sessions();
        break;
      case core::StopEffect::report_survivors: {
        const auto part = sequence_.spares_daemons() ? os::TreePart::leftovers : os::TreePart::all;
        listener_({.type = Event::Type::survivors,
                   .is_watched = is_watching(),
                   .pids = list_alive(part)});
        break;
      }
      case core::StopEffect::finish:
        if (only_daemons_left_) report_daemons();
        listener_({.type = Event::Type::finished});
        break;
    }
  }
}

void Enforcer::report_exit() {
  if (!tree_.command().exit() || exit_reported_) return;
  exit_reported_ = true;

  const os::ChildExit& end = *tree_.command().exit();
  listener_({.type = Event::Type::exited,
             .dumped_core = end.dumped_core,
             .status = end.signalled ? 0 : end.value,
             .signal = end.signalled ? end.value : 0});
}

void Enforcer::report_daemons() {
  Event::Pids pids = list_alive(os::TreePart::all);
  // List again if none was found: a daemon is missed while it is reparented after its second fork.
  if (pids.front() == 0) pids = list_alive(os::TreePart::all);
  if (pids.front() != 0) listener_({.type = Event::Type::daemons, .pids = pids});
}

/// Reaps the processes that have exited, reports COMMAND's exit, and returns what remains.
core::TreeStatus Enforcer::reap() {
  // Report the exit before the slow tree scan, so that the runner wakes up in parallel.
  tree_.command().poll_exit();
  report_exit();
  const os::TreeStatus status = tree_.tree_status();
  // COMMAND may have exited during the scan. Report that before the end of the run.
  report_exit();

  only_daemons_left_ = status.leftovers_ended && !status.tree_empty;
  // Wait for the cgroup too, which becomes empty slightly after its last process can be reaped.
  return {.main_ended = status.main_ended,
          .leftovers_ended = status.leftovers_ended,
          .tree_empty = status.tree_empty && (cgroup_ == nullptr || cgroup_->empty()),
          .awaits_runner = awaits_runner_};
}

void Enforcer::schedule_poll(TimePoint now, const core::TreeStatus& status) {
  poll_at_ = TimePoint::never();
  if (!status.main_ended || status.tree_empty) return;

  poll_interval_ = std::clamp(poll_interval_ * 2, kMinPollInterval, kMaxPollInterval);
  poll_at_ = now + poll_interval_;
}

/// Tells the StopSequence which processes remain.
void Enforcer::update_status(TimePoint now) {
  const core::TreeStatus status = reap();
  schedule_poll(now, status);
  if (is_watching()) return feed(now, status);

  if (!status.leftovers_ended) complete_forwarded_stop(status);
  if (!status.tree_empty) stop_daemons_for_outer_run(now);
  feed(now, status);
}

Event::Pids Enforcer::list_alive(os::TreePart part) {
  Event::Pids pids{};
  std::size_t used = tree_.list_alive(pids, part).size();
  if (cgroup_ == nullptr || part != os::TreePart::all) return pids;

  Event::Pids buffer{};
  for (const pid_t member : cgroup_->members(buffer)) {
    if (used < pids.size() && !std::ranges::contains(pids, member)) pids[used++] = member;
  }
  return pids;
}

TimePoint Enforcer::wakeup(const core::Deadlines& deadlines) const {
  return std::min({sequence_.wakeup(deadlines), poll_at_, poll_sessions_at_});
}

}  // namespace redlock::guard
