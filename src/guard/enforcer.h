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
  void tick(TimePoint now, const core::Deadlines& deadlines);
  /// Reaps children and reports their state changes. Call it after SIGCHLD.
  void on_children(TimePoint now);
  /// Makes daemons delay the end until finish_if_ended() or the next deadline. If a signal reaches
  /// COMMAND and the runner together, COMMAND can die before the runner's request to stop them
  /// arrives.
  void wait_for_daemons() { waits_for_daemons_ = true; }
  /// Checks the processes now. Call it before a stop, which must not affect a job that has ended.
  void finish_if_ended(TimePoint now);
  /// Keeps the record of the steps current. In a shared process group, a signal can end COMMAND
  /// before the runner's request arrives, and no event tells that a process has left the session.
  void poll_steps(TimePoint now);
  void record_descendants(TimePoint now, const core::RecordDescendants& request);
  void forward(TimePoint now, const core::Forward& request);

  TimePoint wakeup(const core::Deadlines& deadlines) const;
  bool finished() const { return sequence_.state() == core::StopSequence::State::over; }

 private:
  bool is_watching() const { return sequence_.state() == core::StopSequence::State::watching; }
  void refresh_steps(TimePoint now);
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
  bool waits_for_daemons_ = false;
  bool only_daemons_left_ = false;
  TimePoint poll_at_ = TimePoint::never();
  Duration poll_interval_;
  bool polls_steps_ = false;
  /// When the recorded steps are out of date, because some of them may have become daemons.
  TimePoint steps_expire_at_ = TimePoint::never();
};

}  // namespace redlock::guard
