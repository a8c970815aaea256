// A fixture that verifies that no job process is still running when a contender can acquire the
// lock, regardless of the job's behaviour and of why it is terminated.
#pragma once

#include <doctest/doctest.h>
#include <sched.h>
#include <signal.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"

namespace redlock::test {

enum class KillCause { server_hangs, key_deleted, max_run, runner_killed, guard_killed };

/// Renews every 2 s. KILL is sent a full second before expiry, because a fork storm on two CPUs
/// delays every process.
inline const std::vector<std::string> kTrackedJobOptions{"--ttl",         "6s", "-k", "300ms",
                                                         "--kill-margin", "1s"};
/// The long TTL keeps a fork storm from causing a lost lease before --max-run expires.
inline const std::vector<std::string> kTrackedMaxRunOptions{"--ttl", "20s",       "-k",
                                                            "300ms", "--max-run", "6s"};

/// Gives the test real-time priority for its scope, if permitted, so that a fork storm cannot delay
/// polling and distort the measured time of termination.
class ScopedRealtimePriority {
 public:
  ScopedRealtimePriority() {
    (void)::sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &realtime_);
  }
  ScopedRealtimePriority(const ScopedRealtimePriority&) = delete;
  ScopedRealtimePriority& operator=(const ScopedRealtimePriority&) = delete;
  ~ScopedRealtimePriority() { (void)::sched_setscheduler(0, SCHED_OTHER, &normal_); }

 private:
  const sched_param realtime_{.sched_priority = 2};
  const sched_param normal_{.sched_priority = 0};
};

/// A command prefix for real-time priority, which simulates a host unaffected by the fork storm.
inline const std::vector<std::string> kRealtimePrefix{
    "sh", "-c", "chrt --rr --pid 1 $$ 2> /dev/null; exec \"$0\" \"$@\""};

/// A job whose processes are identified by an environment variable, and a contender for its lock.
class TrackedJob {
 public:
  /// The job runs as `user`, or as the current user if that is null.
  TrackedJob(const Unprivileged* user, std::vector<std::string> shapes, std::size_t processes)
      : user_(user), shapes_(std::move(shapes)), processes_(processes) {}

  /// The command line, which the caller may modify before passing it to start().
  Launch launch(const std::vector<std::string>& options = kTrackedJobOptions) {
    std::vector<std::string> actions{"enter", log_, "prey"};
    for (const std::string& shape : shapes_) {
      actions.insert(actions.end(), {"spawn", shape, log_, "prey"});
    }
    actions.insert(actions.end(), {"beat-forever", log_, "prey"});
    if (user_ == nullptr) return probe_job(server_, options, actions);
    actions.insert(actions.begin(), user_->probe());
    return user_->job(server_, options, actions);
  }
  void start(Launch launch) {
    run_.emplace(launch.env("RR_MARK", mark()).start());
    guard_ = run_->guard();
  }
  void await_all() {
    const auto all_started = [this] {
      return pids_of(read_log(log_), "prey").size() >= processes_;
    };
    REQUIRE_MESSAGE(wait_until([&] { return all_started() || run_->ended(); }), run_->err());
    REQUIRE_MESSAGE(!run_->ended(), run_->err());
  }
  void start_contender() {
    REQUIRE(wait_until([this] { return server_.exists(kJobKey); }));
    contender_.emplace(probe_job(server_, {"--ttl", "30s", "-w", "60s"},
                                 {"enter", log_, "rival", "beat", log_, "rival", "300"})
                           .under(kRealtimePrefix)
                           .start());
    REQUIRE(wait_until([this] { return server_.other_clients() >= 2; }));
  }

  void trigger(KillCause cause) {
    // Keep the PTTL request and the fault close together.
    const ScopedRealtimePriority priority;
    const Stopwatch watch;
    expires_ = boottime_ns() + server_.pttl(kJobKey) * 1'000'000;
    switch (cause) {
      case KillCause::server_hangs:
        expires_ = server_.pause_and_get_expiry(kJobKey);
        break;
      case KillCause::key_deleted:
        server_.del(kJobKey);
        break;
      case KillCause::max_run:
        expires_ = INT64_MAX;  // renewed until --max-run expires
        break;
      case KillCause::runner_killed:
        run_->signal(SIGKILL);
        break;
      case KillCause::guard_killed:
        ::kill(guard_, SIGKILL);
        break;
    }

    // After a longer delay, a renewal may have extended the lease far beyond `expires_`.
    REQUIRE((cause == KillCause::max_run || watch.elapsed() < milliseconds(2'000)));
  }

  /// Scans /proc, which may be slow; true once a scan has found no job process.
  bool is_dead() {
    const std::int64_t now = boottime_ns();
    dead_ = dead_ || none_left();
    if (!dead_) alive_at_ = now;
    return dead_;
  }
  void check_dead_in_time() {
    CHECK(dead_);
    CHECK(alive_at_ < expires_);
    server_.resume();
  }
  void check_exit(const std::string& termination) {
    CHECK_EXIT(run_->wait(), termination);
    if (contender_) CHECK_EXIT(contender_->wait(), exit_with(0));
    // A process that the scan missed would have kept logging heartbeats.
    const JobLog log = read_log(log_);
    CHECK_SAFETY(last_activity_time(log, "prey") < expires_);
    if (contender_) CHECK(overlap(log) == "");
    CHECK(processes_with_env("RR_MARK=" + mark()).empty());
  }

 private:
  std::string mark() const { return dir_.path(); }
  bool none_left() const {
    for (const pid_t pid : processes_with_env("RR_MARK=" + mark())) {
      if (!proc_link(pid, "exe").ends_with("/redlock-run")) return false;
    }
    return true;
  }

  const Unprivileged* const user_;
  const std::vector<std::string> shapes_;
  const std::size_t processes_;
  RedisServer server_{{.under = kRealtimePrefix}};
  TempDir dir_;
  const std::string log_ =
      user_ == nullptr ? dir_.file("log") : user_->file(dir_.path().substr(dir_.path().rfind('/')));
  std::optional<Run> run_;
  std::optional<Run> contender_;
  pid_t guard_ = -1;
  std::int64_t expires_ = 0;
  std::int64_t alive_at_ = 0;
  bool dead_ = false;
};

/// Polls the jobs round-robin, so that a slow one does not delay the measurement of the others.
template <class Jobs, class Get>
void check_all_dead_in_time(Jobs& jobs, const Get& get) {
  const ScopedRealtimePriority priority;
  (void)wait_until([&] {
    bool all_dead = true;
    sleep_for(milliseconds(20));  // exiting processes need CPU time too
    for (auto& job : jobs) all_dead = get(job).is_dead() && all_dead;
    return all_dead;
  });
  for (auto& job : jobs) get(job).check_dead_in_time();
}

}  // namespace redlock::test
