// Says on stderr what a user wants to know, and nothing else: silent when all is well, one line
// when the lock was not obtained or was lost, naming the server, what happened and what to do.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "report/reasons.h"
#include "report/server_watch.h"

namespace redlock::report {

class Narrator {
 public:
  /// `config`, `run` and `log` must outlive it; `servers` names the nodes by index.
  Narrator(const config::Config& config, const core::Run& run, std::vector<std::string> servers,
           Reasons::Pending pending, Log& log);

  /// To be told before what it reports on is performed.
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// To be told before the run is.
  void on_input(const core::RunInput& input, TimePoint now);
  /// Processes of COMMAND's session outlive it, and the lock is kept for them.
  void on_left_behind(const std::vector<pid_t>& pids);
  void on_survivors(const std::vector<pid_t>& pids);
  /// To be told before the run is that COMMAND could not be started.
  void on_cgroup_refused(const std::string& cgroup) { refusing_cgroup_ = cgroup; }
  /// So many processes COMMAND has: said once, where killing them may take longer than the lease
  /// leaves.
  void on_job_size(std::size_t processes);
  /// Our share of one CPU is limited, and calls for this kill margin at least.
  void on_cpu_quota(double share, Duration margin);
  /// What works less well because of a right that we lack; said once a run.
  void on_notice(const std::string& text);

  /// While waiting: the updating line in a terminal's foreground, a line now and then elsewhere.
  void tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  void say_granted(const core::Granted& granted, TimePoint now);
  void say_gave_up(core::Refusal why, TimePoint now);
  void log_ignored_options();
  void log_unavailable(TimePoint now);
  void say_unlocked();
  void say_lost(core::Loss why, TimePoint now);
  std::string loss_text(core::Loss why, TimePoint now) const;
  void say_loss(std::string text);
  void say_released(const core::Released& released, TimePoint now);
  void say_of_servers(TimePoint now, bool last);
  void say_finished(const core::Verdict& verdict);
  void say_request(const core::Send& send);
  void say_answer(const core::NodeAnswer& answer);
  void say_unheard(const core::NodeAnswer& answer);
  std::uint32_t slots() const { return run_.lease().config().slots; }
  std::string about_holder(TimePoint now) const;
  std::string after_waiting(TimePoint now) const;
  Duration expires_within(TimePoint now) const;
  bool waiting() const;
  bool watches_servers() const;

  const config::Config& config_;
  const core::Run& run_;
  const std::vector<std::string> servers_;
  const Reasons reasons_;
  ServerWatch watch_;
  Log& log_;
  const bool on_terminal_;
  TimePoint began_;
  /// Before COMMAND: when the next timer is due, and when one last fired much too late.
  TimePoint due_at_ = TimePoint::never();
  TimePoint delayed_at_ = TimePoint::past();
  bool start_declined_ = false;
  TimePoint next_wait_line_ = TimePoint::never();
  /// When a release that has not succeeded yet is reported.
  TimePoint slow_release_at_ = TimePoint::never();
  bool releasing_ = false;
  TimePoint granted_at_;
  bool granted_ = false;
  /// Of what was granted.
  LockKey key_;
  bool loss_said_ = false;
  bool unheard_said_ = false;
  bool size_said_ = false;
  std::set<std::string> notices_;
  /// What the last release asked for.
  Duration kept_for_;
  /// To be said when COMMAND, which has the screen to itself, has given it back.
  std::string said_later_;
  /// Stopped with COMMAND, and not renewed since.
  bool suspended_ = false;
  /// What did not take COMMAND in, if that is why it was not started.
  std::string refusing_cgroup_;
};

}  // namespace redlock::report
