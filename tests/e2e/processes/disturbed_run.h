// A fixture that repeats a scenario, and each time delays or fails another system call of the
// runner, the guard, or COMMAND before its exec. The result must always be the same.
#pragma once

#include <doctest/doctest.h>
#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdlib>
#include <list>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/program/lock_run.h"
#include "support/runner/test_size.h"

namespace redlock::test::disturbed {

/// The calls that create, list, signal or wait for processes, and those between runner and guard.
inline const std::string kProcessCalls =
    "%process,%signal,pidfd_open,getpgid,setpgid,getsid,setsid,getppid,prctl,openat,sendto,"
    "recvfrom,?poll,ppoll";

/// Variations of a scenario disturb only these calls.
inline const std::string kSignalCalls = "kill,pidfd_send_signal";

/// What the test does once the job has created the file `ready`.
enum class Action {
  none,
  terminate,       ///< SIGTERM to the runner
  terminate_both,  ///< SIGTERM to the runner and COMMAND, as from a signal to their process group
  hang_up,         ///< SIGHUP to the runner
  delete_key,      ///< the lease is lost
  kill_guard,
  kill_runner,
  kill_runner_early,  ///< as soon as the delay begins, if that is before `ready`
};

struct Scenario {
  /// A shell script, in which `dump` creates `ready` and runs until it is killed. A line that must
  /// not run creates `continued`. The lock must outlast the processes that are listed in `pids`.
  std::string script;
  std::vector<std::string> options = {};
  Action action = Action::terminate;
  /// The exit status, as a shell reports it.
  int status = 128 + SIGTERM;
  /// A part of the output of --history; not checked if empty.
  std::string history = "killed by SIGTERM";
  /// The job's output.
  std::string out = {};
  /// The calls to disturb and the fault, in the syntax of strace.
  std::string calls = kProcessCalls;
  std::string fault = "delay_enter=60ms";
  /// How many consecutive calls are disturbed.
  int count = 1;
  /// Every attempt to signal a process fails, as if the job had become another user.
  bool is_unkillable = false;
};

/// strace disturbs `step` in every process. This is the moment when the `rank`th has reached it.
struct Point {
  Step step;
  int rank = 1;

  auto operator<=>(const Point&) const = default;
};

/// One run of a scenario. Its caller is a shell script that records any signal that it receives.
class Trial {
 public:
  /// Without `point`, nothing is disturbed. `scenario` and `server` must outlive the trial.
  Trial(const Scenario& scenario, RedisServer& server, std::optional<Point> point)
      : scenario_(scenario), server_(server), point_(std::move(point)), caller_(launch().start()) {}

  /// Performs the action when it is due, and watches the lock. Returns true after the final checks.
  bool poll() {
    INFO("disturbed: " << (point_ ? point_->step.inject(scenario_.fault) : "nothing"));
    INFO("stderr: " << caller_.err());
    REQUIRE(watch_.elapsed() < kWaitTimeout);

    if (!acted_ && is_action_due()) act();
    const bool has_exited = read("status").ends_with('\n');
    check_lock_outlasts_job();
    // The job and the guard can outlive a killed runner. strace exits after the guard.
    if (!has_exited || !processes_with_env("RR_TRIAL=" + name_).empty()) return false;

    check_result();
    return true;
  }

  /// The calls so far, from the runner's preparation of the guard on.
  std::vector<Point> points() const {
    std::vector<Point> points;
    std::map<pid_t, std::map<std::string, int>> occurrences;
    std::map<Step, int> ranks;
    bool has_begun = false;
    for (const TracedCall& call : read_partial_strace(dir_.file("strace"))) {
      if (call.name.empty() || (scenario_.is_unkillable && contains(kSignalCalls, call.name)))
        continue;
      const Step step{call.name, ++occurrences[call.pid][call.name]};
      const int rank = ++ranks[step];
      if (has_begun) points.push_back({step, rank});
      has_begun = has_begun || call.name == "socketpair";
    }
    return points;
  }

 private:
  Launch launch() const {
    const char* const caller = R"(
      trap ': > signalled' HUP INT QUIT TERM CONT
      RR_TRIAL=$0 "$@" &
      echo $! > runner
      wait $!
      echo $? > status
      read -r line || :)";
    dir_.write("dump", "#!/bin/sh\necho $$ >> pids; : > ready; exec sleep 100\n", 0755);

    std::vector<std::string> tracing{"--trace=socketpair," + scenario_.calls};
    if (scenario_.is_unkillable) {
      tracing.front() += "," + kSignalCalls;
      tracing.push_back("--inject=" + kSignalCalls + ":error=EPERM");
    }
    if (point_) tracing.push_back(point_->step.inject(scenario_.fault, scenario_.count));
    return Launch({"sh", "-c", caller, name_})
        .args(strace_until_exec(dir_.file("strace"), tracing))
        .args({binary(), "-w", "20s", "--once-for", "today"})
        .args(scenario_.options)
        .args({name_, "sh", "-c", "PATH=.:$PATH; echo $$ $PPID > command; " + scenario_.script})
        .env("REDLOCK_RUN_REDIS", server_.url())
        .env("RR", binary())
        .descriptor(0, caller_input_.reader.get())
        .cwd(dir_.path());
  }

  std::string read(const std::string& file) const { return read_file(dir_.file(file)); }

  static std::vector<pid_t> parse_pids(const std::string& text) {
    std::vector<pid_t> pids;
    std::istringstream words(text);
    for (pid_t pid = 0; words >> pid;) pids.push_back(pid);
    return pids;
  }

  bool is_action_due() const {
    if (read("runner").empty()) return false;
    if (exists(dir_.file("ready"))) return true;
    const bool is_early = scenario_.action == Action::kill_runner_early && point_;
    return is_early && std::ranges::contains(points(), *point_);
  }

  void act() {
    acted_ = true;
    const pid_t runner = std::stoi(read("runner"));
    const std::vector<pid_t> command_and_guard = parse_pids(read("command"));
    switch (scenario_.action) {
      case Action::none:
        break;
      case Action::terminate:
        ::kill(runner, SIGTERM);
        break;
      case Action::terminate_both:
        ::kill(runner, SIGTERM);
        ::kill(command_and_guard.at(0), SIGTERM);
        break;
      case Action::hang_up:
        ::kill(runner, SIGHUP);
        break;
      case Action::delete_key:
        server_.del("lock:" + name_);
        ::kill(runner, SIGCONT);  // triggers a renewal
        break;
      case Action::kill_guard:
        ::kill(command_and_guard.at(1), SIGKILL);
        break;
      case Action::kill_runner:
      case Action::kill_runner_early:
        kill_and_reap_orphans(runner);
        break;
    }
  }

  /// The test is a subreaper, so it has to reap the zombie children of `pid`, as init would.
  static void kill_and_reap_orphans(pid_t pid) {
    const std::string children = proc_file(pid, "task/" + std::to_string(pid) + "/children");
    ::kill(pid, SIGKILL);
    REQUIRE(wait_until([pid] { return !is_running(pid); }));
    for (const pid_t child : parse_pids(children)) ::waitpid(child, nullptr, WNOHANG);
  }

  void check_lock_outlasts_job() {
    const std::vector<pid_t> pids = parse_pids(read("pids"));
    if (pids.empty() || outlived_lock_) return;
    const bool is_released = scenario_.action == Action::delete_key
                                 ? !read("status").empty()
                                 : !server_.exists("lock:" + name_);
    outlived_lock_ = is_released && std::ranges::any_of(pids, is_running);
    CHECK_SAFETY(!outlived_lock_);
  }

  void check_result() {
    caller_input_.writer.reset();
    CHECK_EXIT(caller_.wait(), exit_with(0));
    CHECK_SAFETY(!exists(dir_.file("signalled")));
    CHECK_SAFETY(!exists(dir_.file("continued")));
    CHECK(std::stoi(read("status")) == scenario_.status);
    CHECK(caller_.out() == scenario_.out);
    if (scenario_.is_unkillable) CHECK(!server_.exists("lock:" + name_));

    if (scenario_.history.empty()) return;
    const std::string history = redlock(server_, {"--history", name_}).run().out;
    CHECK_MESSAGE(contains(history, scenario_.history), history);
  }

  const Scenario& scenario_;
  RedisServer& server_;
  const std::optional<Point> point_;
  const TempDir dir_;
  const std::string name_ = dir_.path().substr(dir_.path().rfind('/') + 1);
  /// The caller exits at EOF.
  Pipe caller_input_;
  Run caller_;
  const Stopwatch watch_;
  bool acted_ = false;
  bool outlived_lock_ = false;
};

/// The points that an undisturbed run of `scenario` passes.
inline std::vector<Point> points_of(const Scenario& scenario, RedisServer& server) {
  Trial trial(scenario, server, std::nullopt);
  REQUIRE(wait_until([&trial] { return trial.poll(); }));
  std::vector<Point> points = trial.points();

  // An error must affect only the intended call, and not one of the program's loader.
  if (scenario.fault.starts_with("error="))
    std::erase_if(points, [](const Point& point) { return point.rank > 1; });
  // The rank matters only for the time of an early action.
  if (scenario.action != Action::kill_runner_early) {
    for (Point& point : points) point.rank = 1;
  }

  std::ranges::sort(points);
  points.erase(std::unique(points.begin(), points.end()), points.end());
  REQUIRE(!points.empty());
  return points;
}

/// Disturbs each call of `scenario` in turn; in the quick run, a sample of them.
inline void check_each_call(const Scenario& scenario) {
  constexpr std::size_t kConcurrentTrials = 6;
  CAPTURE(scenario.script);
  CAPTURE(scenario.options);
  RedisServer server;
  std::vector<Point> remaining = all_or_sample(points_of(scenario, server), kConcurrentTrials);

  std::list<Trial> trials;
  while (!remaining.empty() || !trials.empty()) {
    if (!remaining.empty() && trials.size() < kConcurrentTrials) {
      trials.emplace_back(scenario, server, remaining.back());
      remaining.pop_back();
    }
    sleep_for(milliseconds(5));
    trials.remove_if([](Trial& trial) { return trial.poll(); });
  }
}

}  // namespace redlock::test::disturbed
