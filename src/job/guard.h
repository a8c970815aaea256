// The runner's end of the guard: forks it, hands it deadlines and orders, turns what it says into
// inputs of the run, and takes over when it dies.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "base/unique_fd.h"
#include "core/run.h"
#include "job/enforcer.h"
#include "job/guard_process.h"

namespace redlock::job {

/// One guard with one COMMAND.
class Guard : private EnforcerListener {
 public:
  /// `spec` must outlive this object.
  explicit Guard(const GuardSpec& spec) : spec_(spec) {}
  ~Guard() override;

  /// Forks the guard, which starts COMMAND unless `latest_start` has passed by then. Call it once,
  /// before any other function. Returns 0, or an errno; the object can then only be destroyed.
  [[nodiscard]] int start(const ExecArguments& command, const core::Deadlines& deadlines,
                          TimePoint latest_start);

  pid_t pid() const { return pid_; }
  /// The children of this process that belong to it.
  std::vector<pid_t> children() const;
  /// COMMAND, once it runs; 0 before.
  pid_t command() const { return command_; }
  /// COMMAND, or the process that is about to become it, if it was there when the kernel sent
  /// `signal` to the whole group; otherwise 0. To be asked once about each such signal.
  pid_t command_at(int signal);

  /// To be watched for reading; -1 once the guard has ended.
  int fd() const { return link_.get(); }
  /// What the guard said since the last call, its death included.
  std::vector<core::RunInput> read();
  /// Whether it said since the last call that COMMAND ended and left processes behind.
  bool left_behind() { return std::exchange(left_behind_, false); }
  /// The processes that COMMAND left behind, or those that could not be killed.
  std::vector<pid_t> survivors() const {
    return {survivors_.list.begin(),
            survivors_.list.begin() + static_cast<std::ptrdiff_t>(survivors_.count)};
  }

  /// COMMAND was not started because its control group did not take it.
  bool cgroup_refused() const { return cgroup_refused_; }
  /// False on a system, such as qemu-user, where a process whose parent has ended is nobody's: what
  /// COMMAND leaves in the background is not found then. Known after fork().
  bool adopts_orphans() const { return adopts_orphans_; }

  /// How many processes COMMAND had when they were counted last.
  std::size_t job_size() const { return job_size_; }
  /// New deadlines; the stop line comes earlier for a large job. Does nothing once the stop line
  /// was crossed: a job that is being stopped is not spared.
  void publish(const core::Publish& order, TimePoint now);
  void stop(const core::StopJob& order);
  void forward(const core::Forward& order);
  void gather() { say({.word = GuardWord::gather}); }
  void end_leftovers() { say({.word = GuardWord::end_leftovers}); }

  /// False once the guard begins to exit: from then on what it guarded may be our children.
  bool alive() const;
  /// To be called when the guard is dead: begins to kill what it guarded, which is all our children
  /// but `foreign_children`. Those must outlive this object.
  void take_over(TimePoint now, const os::ForeignChildren& foreign_children);
  bool kills() const { return enforcer_ != nullptr; }
  /// Does what is due, and returns what came of it.
  std::vector<core::RunInput> tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  int allow_start();
  void count_job(TimePoint now);

  void say(const GuardMessage& message);
  void note(const GuardMessage& message, std::vector<core::RunInput>& inputs);
  void send_what_was_missed();
  void look_at_start(TimePoint now);
  void note_death(std::vector<core::RunInput>& inputs);
  void note_survivors(const GuardMessage& message);
  void reap();
  void reap_founder();

  void on_unkillable(const Pids& pids) override;
  void on_over() override { news_.emplace_back(core::JobOver{}); }

  /// Shared with the guard.
  GuardPage* page_ = nullptr;
  UniqueFd link_;
  UniqueFd stop_timer_;
  pid_t pid_ = 0;
  const GuardSpec& spec_;
  /// A child that has ended and lets COMMAND join its group; 0 when there is none.
  pid_t founder_ = 0;
  /// Processes below the guard, and when they are counted again.
  std::size_t job_size_ = 0;
  TimePoint count_at_;
  /// The guard has sent its last message, or is dead.
  bool finished_ = false;
  pid_t command_ = 0;
  /// Signals that command_at() was asked about, one bit each.
  std::uint64_t asked_about_ = 0;
  /// Those for which it answered that COMMAND had them, before COMMAND had begun.
  std::uint64_t taken_for_had_ = 0;
  bool reaped_ = false;
  bool left_behind_ = false;
  bool cgroup_refused_ = false;
  bool adopts_orphans_ = true;
  Pids survivors_;
  /// When to look whether COMMAND was stopped before it could begin.
  TimePoint look_at_start_at_ = TimePoint::never();
  /// The process that was about to become COMMAND was stopped, and we continued it.
  bool continued_at_start_ = false;
  /// Kills what the guard guarded, once the guard is dead.
  std::unique_ptr<Enforcer> enforcer_;
  std::vector<core::RunInput> news_;
};

}  // namespace redlock::job
