// Logs the events of a run to stderr. By default a successful run logs nothing, and a failure to
// acquire or keep the lock logs one line with the server, the cause and the remedy.
//
// With -q only errors are logged, and cron sends each as a mail. An error is whatever needs a
// person, which includes every result other than core::is_routine(). A warning is a routine result,
// a degradation that the job tolerates, or advice that can be wrong about a correct command line.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/time.h"
#include "config/config.h"
#include "core/run.h"
#include "report/server_warnings.h"

namespace redlock::report {

class RunLogger {
 public:
  /// `config`, `run` and `log` must outlive this object; `servers` holds the names by ServerIndex.
  RunLogger(const config::Config& config, const core::Run& run, std::vector<std::string> servers,
            FailureReasons::Pending pending, Log& log);

  /// Call before `effect` is performed.
  void on_effect(const core::RunEffect& effect, TimePoint now);
  /// Call before the run processes `input`.
  void on_input(const core::RunInput& input, TimePoint now);
  /// COMMAND has exited, but these processes of its session are still running.
  void on_leftovers(const std::vector<pid_t>& pids);
  /// COMMAND's session has ended; `pids`, which may be empty, have left it and are still running.
  void on_daemons(const std::vector<pid_t>& pids);
  void on_survivors(const std::vector<pid_t>& pids);
  /// Notes that COMMAND could not enter `cgroup`. Call before the run processes the StartFailed.
  void on_cgroup_refused(const std::string& cgroup) { failed_cgroup_ = cgroup; }
  /// Warns once if the TTL may be too short to kill this many processes.
  void on_tree_size(std::size_t processes);
  /// Warns that a quota of `share` CPUs requires a kill margin of at least `margin`.
  void on_cpu_quota(double share, Duration margin);
  /// Warns about degraded operation, such as a missing permission; each text once per run.
  void on_warning(const std::string& text);

  /// Logs time-based messages: wait progress, unavailable servers and a slow release.
  void tick(TimePoint now);
  TimePoint wakeup() const;

 private:
  /// If a timer fires this late, a timeout is blamed on this host rather than on the servers.
  static constexpr Duration kHostDelay = Duration::milliseconds(500);

  void log_request(const core::Send& send);
  void log_reply(const core::ServerReply& reply);
  std::uint32_t slots() const { return run_.lease().config().slots; }
  bool waiting() const;
  bool holds_lease() const;

  // Waiting for the lock and acquiring it.
  std::string describe_holder(TimePoint now) const;
  /// The limit that ends the wait if the lock stays held, or else if the servers stay unavailable.
  core::WaitLimit current_limit(bool is_held) const;
  std::string timeout_prefix(TimePoint now) const;
  std::string retry_prefix(TimePoint now) const;
  void log_outage(TimePoint now);
  void warn_about_long_wait();
  void log_ignored_options();
  void log_acquired(const core::Granted& granted, TimePoint now);
  void log_unfinished_run();
  void log_gave_up(const core::GaveUp& gave_up, TimePoint now);
  bool is_below_min_uptime() const;
  void log_unavailable(TimePoint now);
  void log_unlocked();
  void log_polling_fallback(const core::ServerReply& reply);
  void log_hidden_pause(const core::ServerReply& reply);
  void schedule_progress(TimePoint now);
  void log_progress(TimePoint now);

  // Losing and releasing the lease.
  Duration expires_within(TimePoint now) const;
  void log_lost(core::Loss why, TimePoint now);
  std::string loss_text(core::Loss why, TimePoint now) const;
  void log_or_defer(std::string text);
  void log_released(const core::Released& released, TimePoint now);
  void log_server_warnings(TimePoint now, bool last);

  // The occurrence.
  void log_already_done();
  void log_exhausted();
  void log_unrecorded();

  // COMMAND and its processes.
  void log_forward(const core::Forward& forward);
  void log_max_run();
  void log_finished(const core::Verdict& verdict);
  void log_signal(const core::Verdict& verdict);

  const config::Config& config_;
  const core::Run& run_;
  const std::vector<std::string> servers_;
  const FailureReasons reasons_;
  ServerWarnings server_warnings_;
  Log& log_;
  const bool in_ci_;
  const bool on_terminal_;
  TimePoint started_at_;
  /// While acquiring: when the next timer is due, and when one last fired much too late.
  TimePoint due_at_ = TimePoint::never();
  TimePoint delayed_at_ = TimePoint::past();
  bool start_declined_ = false;
  TimePoint progress_at_ = TimePoint::never();
  /// When to warn that the release is still being retried; never() if no warning is due.
  TimePoint slow_release_at_ = TimePoint::never();
  bool releasing_ = false;
  std::optional<TimePoint> granted_at_;
  /// The key that was acquired.
  LockKey key_;
  std::optional<core::CommandStatus> command_status_;
  /// The last signal that a process outside the tree has sent, or 0.
  int received_signal_ = 0;
  bool loss_logged_ = false;
  bool outage_logged_ = false;
  bool polling_logged_ = false;
  bool size_logged_ = false;
  std::set<std::string> logged_warnings_;
  /// The retention time in the last release request.
  Duration retention_;
  /// An error to log at the end of the run, because a full-screen COMMAND would erase it now.
  std::string deferred_error_;
  /// The runner was suspended and has not renewed the lease since.
  bool suspended_ = false;
  /// The cgroup that COMMAND could not be moved to, if any.
  std::string failed_cgroup_;
};

}  // namespace redlock::report
