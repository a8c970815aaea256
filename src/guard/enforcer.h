// Executes a StopSequence: signals, kills and reaps the descendants of this process. Used by the
// guard, and by the runner if the guard dies.
//
// While an outer run is stopping the job, its signal counts as a stop and not as a forwarded one,
// so that no process gets a second stop signal; see os/stop_records.h.
#pragma once

#include <functional>

#include "core/stop_sequence.h"
#include "core/supervision.h"
#include "guard/process.h"
#include "os/cgroup.h"
#include "os/process_tree.h"
#include "os/tree_signaler.h"

namespace redlock::guard {

class Enforcer {
 public:
  /// Receives the events synchronously, and must not re-enter the Enforcer. In the guard it may
  /// capture only one pointer, because std::function allocates memory for larger objects.
  using Listener = std::function<void(const Event&)>;

  /// `cgroup` is COMMAND's, or nullptr. It must outlive this object.
  Enforcer(const os::TreeSpec& tree, int stop_signal, core::StopSequence sequence,
           Listener listener, os::Cgroup* cgroup = nullptr, Duration kill_margin = Duration());

  /// Passes `input` to the StopSequence, and performs the resulting effects.
  void feed(TimePoint now, const core::StopInput& input);
  /// Call it first whenever the process wakes up.
  void tick(TimePoint now, const core::Deadlines& deadlines);
  /// Reaps children and reports their state changes. Call it after SIGCHLD.
  void on_children(TimePoint now);
  /// Checks the processes now, without waiting for the runner any longer; see
  /// core::TreeStatus::awaits_runner. Call it when the runner has confirmed COMMAND's exit, and
  /// before a stop, which must not affect a job that has ended.
  void finish_if_ended(TimePoint now);
  /// Lists the other sessions of the tree, now and periodically. In a shared process group, a
  /// signal can end COMMAND before on_job_stopped(), and no event tells that a process has left the
  /// session.
  void poll_sessions(TimePoint now);
  void on_job_stopped(TimePoint now, const core::JobStopped& stopped);
  void forward(TimePoint now, const core::Forward& request);

  TimePoint wakeup(const core::Deadlines& deadlines) const;
  bool finished() const { return sequence_.state() == core::StopSequence::State::over; }

 private:
  bool is_watching() const { return sequence_.state() == core::StopSequence::State::watching; }
  void stop_daemons_for_outer_run(TimePoint now);
  void complete_forwarded_stop(const core::TreeStatus& status);
  void report_exit();
  void report_daemons();
  core::TreeStatus reap();
  void schedule_poll(TimePoint now, const core::TreeStatus& status);
  void update_status(TimePoint now);
  Event::Pids list_alive(os::TreePart part);

  os::ProcessTree tree_;
  os::TreeSignaler signaler_;
  const int stop_signal_;
  core::StopSequence sequence_;
  const Listener listener_;
  os::Cgroup* const cgroup_;
  const Duration kill_margin_;
  /// The signal with which an outer run is stopping the job, or 0. The daemons get it too.
  int outer_stop_signal_ = 0;
  bool exit_reported_ = false;
  bool awaits_runner_ = true;
  bool only_daemons_left_ = false;
  TimePoint poll_at_ = TimePoint::never();
  Duration poll_interval_;
  TimePoint poll_sessions_at_ = TimePoint::never();
};

}  // namespace redlock::guard
