// Executes a StopSequence: signals, kills and counts the descendants of this process. Used by the
// guard, and by the runner if the guard dies.
#pragma once

#include <array>
#include <cstddef>

#include "core/stop_sequence.h"
#include "core/supervision.h"
#include "os/cgroup.h"
#include "os/process_tree.h"

namespace redlock::guard {

/// Called synchronously by the Enforcer; must not re-enter it.
class EnforcerListener {
 public:
  EnforcerListener() = default;
  EnforcerListener(const EnforcerListener&) = delete;
  EnforcerListener& operator=(const EnforcerListener&) = delete;
  virtual ~EnforcerListener() = default;

  struct Pids {
    std::array<pid_t, 8> list{};
    std::size_t count = 0;
  };

  virtual void on_ended(const os::ChildExit& /*end*/) {}
  /// COMMAND has exited, but these processes of the session are still running.
  virtual void on_leftovers(const Pids& /*pids*/) {}
  /// Precedes on_finished() if these processes have left the session and keep running.
  virtual void on_daemons(const Pids& /*pids*/) {}
  virtual void on_stopped(int /*signal*/) {}
  virtual void on_continued() {}
  virtual void on_stop_deadline() {}
  virtual void on_unkillable(const Pids& pids) = 0;
  virtual void on_finished() = 0;
};

class Enforcer {
 public:
  /// `cgroup` is COMMAND's, or nullptr. It and `listener` must outlive this object.
  Enforcer(const os::TreeSpec& tree, int stop_signal, core::StopSequence sequence,
           EnforcerListener& listener, os::Cgroup* cgroup = nullptr,
           Duration kill_margin = Duration());

  void tick(TimePoint now, const core::Deadlines& deadlines);
  /// Reaps children and reports their state changes. Call it after SIGCHLD.
  void on_children(TimePoint now);
  void stop(TimePoint now, const core::StopTree& request);
  void on_runner_died(TimePoint now);
  /// Call before forwarding a termination signal: see os::ProcessTree::gather().
  void gather() { tree_.gather(); }
  void end_leftovers(TimePoint now);
  void forward(const core::Forward& request);

  TimePoint wakeup(const core::Deadlines& deadlines) const;
  bool finished() const { return sequence_.state() == core::StopSequence::State::over; }

 private:
  void perform(const core::StopEffects& effects, TimePoint now);
  void report_exit();
  void report_daemons();
  void count(TimePoint now);
  EnforcerListener::Pids list_alive(bool session_only);

  os::ProcessTree tree_;
  const int stop_signal_;
  core::StopSequence sequence_;
  EnforcerListener& listener_;
  os::Cgroup* const cgroup_;
  const Duration kill_margin_;
  bool exit_reported_ = false;
  bool only_daemons_left_ = false;
  TimePoint recount_at_ = TimePoint::never();
  Duration recount_interval_;
};

}  // namespace redlock::guard
