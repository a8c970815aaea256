// Carries out what the StopSchedule decides: signals, kills and counts the processes below this
// one. Used by the guard, and by the runner when the guard is dead.
#pragma once

#include <array>
#include <cstddef>

#include "core/stop_schedule.h"
#include "core/supervision.h"
#include "os/cgroup.h"
#include "os/process_tree.h"

namespace redlock::job {

/// Is told what happens. Called from within Enforcer's functions; must not call back.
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

  virtual void on_ended(const os::ChildEnd& /*end*/) {}
  /// COMMAND ended, but these of its job live on.
  virtual void on_left(const Pids& /*pids*/) {}
  virtual void on_stopped(int /*signal*/) {}
  virtual void on_continued() {}
  virtual void on_stop_line_crossed() {}
  virtual void on_unkillable(const Pids& pids) = 0;
  virtual void on_over() = 0;
};

class Enforcer {
 public:
  /// `cgroup`: COMMAND's, if it has one. The listener and the group must outlive it.
  Enforcer(const os::TreeSpec& tree, int stop_signal, core::StopSchedule schedule,
           EnforcerListener& listener, os::Cgroup* cgroup = nullptr,
           Duration kill_margin = Duration());

  /// Enforces the deadlines.
  void tick(TimePoint now, const core::Deadlines& deadlines);
  /// To be called after SIGCHLD.
  void on_children(TimePoint now);
  void stop(TimePoint now, const core::StopJob& order);
  void runner_gone(TimePoint now);
  /// COMMAND is being asked to end: see os::ProcessTree::gather().
  void gather() { tree_.gather(); }
  void end_leftovers(TimePoint now);
  void forward(const core::Forward& order);

  TimePoint wakeup(const core::Deadlines& deadlines) const;
  bool over() const { return schedule_.state() == core::StopSchedule::State::over; }

 private:
  void perform(const core::StopEffects& effects, TimePoint now);
  void tell_end();
  void count(TimePoint now);
  EnforcerListener::Pids living(bool job_only);

  os::ProcessTree tree_;
  const int stop_signal_;
  core::StopSchedule schedule_;
  EnforcerListener& listener_;
  os::Cgroup* const cgroup_;
  const Duration kill_margin_;
  bool told_end_ = false;
  TimePoint recount_at_ = TimePoint::never();
  Duration recount_pause_;
};

}  // namespace redlock::job
