// Controls the guard process from the runner: forks it, sends it deadlines and requests, converts
// its messages to inputs of core::Run, and kills the process tree if the guard dies.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/unique_fd.h"
#include "core/run.h"
#include "guard/enforcer.h"
#include "guard/process.h"

namespace redlock::guard {

class Controller {
 public:
  /// `spec` must outlive this object.
  explicit Controller(const Spec& spec) : spec_(spec) {}
  Controller(const Controller&) = delete;
  Controller& operator=(const Controller&) = delete;
  ~Controller();

  /// Forks the guard, which starts COMMAND unless `latest_start` has passed by then. Call it once,
  /// before any other function. Returns 0, or an errno; the object can then only be destroyed.
  [[nodiscard]] int start(const ExecArguments& command, const core::Deadlines& deadlines,
                          TimePoint latest_start);

  pid_t pid() const { return pid_; }
  /// COMMAND's PID; 0 until its start is reported.
  pid_t command() const { return command_; }
  /// Whether `process` is in the tree, or is COMMAND, which may have been reaped.
  bool is_in_tree(pid_t process) const;
  /// The runner's child processes that this object reaps.
  std::vector<pid_t> children() const;
  /// Returns COMMAND's pid if its process existed, even before exec, when the kernel sent `signal`
  /// to the process group; otherwise 0. Call it once for each such signal.
  pid_t command_at(int signal);

  /// The socket to the guard, readable when read() has work; -1 once the guard has finished.
  int fd() const { return link_.get(); }
  /// The events since the last call, including the guard's death. Does not wait for new ones.
  std::vector<core::RunInput> read();
  /// The first few leftover processes, if the guard has reported them since the last call.
  std::optional<std::vector<pid_t>> take_leftovers() { return std::exchange(leftovers_, {}); }
  /// After Survivors, the first few of them.
  const std::vector<pid_t>& survivors() const { return survivors_; }
  /// After ProcessesEnded, the first few daemons that still run.
  std::vector<pid_t> take_daemons() { return std::exchange(daemons_, {}); }

  /// COMMAND was not started because it could not be moved to its cgroup.
  bool cgroup_refused() const { return cgroup_refused_; }
  /// False without subreaper support (as under qemu-user): orphaned descendants of COMMAND cannot
  /// be found then.
  bool adopts_orphans() const { return adopts_orphans_; }

  /// The number of processes in the tree at the last count.
  std::size_t tree_size() const { return tree_size_; }
  /// Updates the deadlines; a large tree gets an earlier stop deadline. Has no effect once the stop
  /// deadline has passed, because a stop is never cancelled.
  void publish(const core::Publish& request, TimePoint now);
  void stop(const core::StopTree& request);
  void forward(const core::Forward& request);
  void report_stop(const core::JobStopped& stopped) {
    send({.type = Request::Type::job_stopped, .time = stopped.until.ns()});
  }
  void end_leftovers() { send({.type = Request::Type::end_leftovers}); }
  /// Call after CommandEnded, once the signals that preceded it have been passed on.
  void acknowledge_exit() { send({.type = Request::Type::exit_seen}); }

  /// False as soon as the guard starts to exit, because the runner may then adopt its children.
  bool alive() const;
  /// After the guard's death, starts to kill the tree: all children of the runner except
  /// `foreign_children`, which must outlive this object.
  void take_over(TimePoint now, const os::ForeignChildren& foreign_children);
  bool has_taken_over() const { return enforcer_ != nullptr; }
  /// Runs the timers that are due and returns the resulting events.
  std::vector<core::RunInput> tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  bool is_starting() const { return command_ == 0 && !finished_; }
  int allow_start();
  void count_tree(TimePoint now);
  void write_deadlines(const core::Publish& request);

  void send(const Request& message);
  void handle_message(const Event& message);
  void resend_missed_signals();
  void check_exec(TimePoint now);
  void reap();
  void reap_group_leader();

  SharedPage* page_ = nullptr;
  UniqueFd link_;
  UniqueFd stop_timer_;
  pid_t pid_ = 0;
  const Spec& spec_;
  /// If positive, a zombie child that keeps COMMAND's process group valid until COMMAND joins it.
  pid_t group_leader_ = 0;
  std::size_t tree_size_ = 0;
  TimePoint count_at_;
  /// The guard has sent its last message, or is dead.
  bool finished_ = false;
  pid_t command_ = 0;
  /// Bit mask of the signals passed to command_at().
  std::uint64_t seen_signals_ = 0;
  /// The signals that command_at() has taken as delivered before the guard reported the start.
  std::uint64_t assumed_delivered_ = 0;
  bool reaped_ = false;
  bool cgroup_refused_ = false;
  bool adopts_orphans_ = true;
  std::optional<std::vector<pid_t>> leftovers_;
  std::vector<pid_t> survivors_;
  std::vector<pid_t> daemons_;
  TimePoint check_exec_at_ = TimePoint::never();
  /// check_exec() has resumed a COMMAND that was suspended before its exec.
  bool continued_at_start_ = false;
  /// Kills the tree after the guard's death; set by take_over().
  std::unique_ptr<Enforcer> enforcer_;
  /// What the next read() or tick() returns.
  std::vector<core::RunInput> events_;
};

}  // namespace redlock::guard
