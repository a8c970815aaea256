// Uses strace to inject signals and errors at each system call before COMMAND starts.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/prctl.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <sstream>

#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/test_size.h"

namespace redlock::test {
namespace {

/// A COMMAND that creates a file and then runs until it is killed.
struct TracedStartup {
  RedisServer server;
  TempDir dir;
  const std::string ran = dir.file("ran");
  const std::string log = dir.file("strace");

  Launch launch(const std::vector<std::string>& strace_options) {
    return under_strace(probe_job(server, {}, {"touch", ran, "await", dir.file("never")}), log,
                        strace_options);
  }
  /// Stops COMMAND between fork and exec, before it sets its parent-death signal: strace skips the
  /// first prctl() of each process and stops the caller. In the runner and its children that call
  /// is not essential, and stop_before_exec() resumes them.
  Launch launch_with_exec_stop() {
    return launch({"-e", "inject=prctl:retval=0:signal=SIGSTOP:when=1"});
  }
  pid_t stop_before_exec(const Run& run) const {
    pid_t command = 0;
    for (std::size_t i = 0; i < starting_count(); ++i) {
      const pid_t pid = stopped(i);
      const bool is_command = pid != run.pid() && process_stat(pid).value().parent != run.pid();
      if (is_command) command = pid;
      if (!is_command) ::kill(pid, SIGCONT);
    }
    REQUIRE(proc_link(command, "exe") == proc_link(run.pid(), "exe"));
    return command;
  }
  /// Waits for the end of `run`, and resumes the processes that are stopped after COMMAND. Under a
  /// seccomp filter, as in a container, redlock-run tries some system calls in a child process.
  ProcessResult finish(Run& run) const {
    std::size_t next = starting_count();
    REQUIRE(wait_until([&] {
      for (const std::vector<pid_t> all = all_stopped(); next < all.size(); ++next)
        ::kill(all[next], SIGCONT);
      return run.ended();
    }));
    return run.wait();
  }
  void check_not_started() {
    CHECK(!exists(ran));
    CHECK(only_records_left(server));
  }

 private:
  /// The processes that have been stopped, in order. Reads the strace log, because /proc does not
  /// distinguish SIGSTOP from other ptrace stops.
  std::vector<pid_t> all_stopped() const {
    std::vector<pid_t> all;
    std::istringstream lines(read_file(log));
    for (std::string line; std::getline(lines, line);) {
      if (contains(line, "--- stopped by SIGSTOP")) all.push_back(std::atoi(line.c_str()));
    }
    return all;
  }
  /// Waits for the process that is stopped after `before` others.
  pid_t stopped(std::size_t before) const {
    REQUIRE(wait_until([&] { return all_stopped().size() > before; }));
    return all_stopped()[before];
  }

  /// The runner, the guard, COMMAND, and under a seccomp filter one such child of the runner.
  static std::size_t starting_count() { return ::prctl(PR_GET_SECCOMP) > 0 ? 4 : 3; }
};

/// The runner's system calls from the creation of its signalfd until COMMAND's startup is complete,
/// or a sample of them.
std::vector<Step> steps_to_command() {
  TracedStartup start;
  Run run = start.launch({}).start();
  REQUIRE(wait_until([&start] { return exists(start.ran); }));
  // The runner and the guard each change their directory last.
  REQUIRE(wait_until([&start] {
    const std::string log = read_file(start.log);
    return log.find(" chdir(") != log.rfind(" chdir(");
  }));
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  std::vector<Step> steps;
  std::map<std::string, int> counts;
  bool has_signalfd = false;
  for (const TracedCall& call : read_strace(start.log)) {
    if (call.pid != run.pid() || call.name.empty()) continue;
    const int occurrence = ++counts[call.name];
    if (has_signalfd) steps.push_back({call.name, occurrence});
    has_signalfd = has_signalfd || call.name == "signalfd4";
    if (call.name == "chdir") break;
  }
  REQUIRE(steps.size() > 20);
  return all_or_sample(steps, 16);
}

/// True if strace logged the signal before the first server reply. The order varies between runs.
bool came_before_reply(const std::string& log) {
  std::string lines;
  REQUIRE(wait_until([&] { return contains(lines = read_file(log), "+++ killed by"); }));
  return lines.find("--- SIGTERM") < lines.find("recvfrom(");
}

/// Starts jobs under separate locks; each receives the signal at a different step.
std::vector<Run> signalled_at(const std::vector<Step>& steps, std::size_t first, std::size_t count,
                              const std::string& signal, const std::string& ttl,
                              const RedisServer& server, const TempDir& dir) {
  std::vector<Run> runs;
  for (std::size_t i = first; i < std::min(first + count, steps.size()); ++i) {
    const std::string number = std::to_string(i);
    // Without -f: only the runner is traced.
    runs.push_back(redlock(server, {"-w", "10s", "--ttl", ttl, "job" + number, probe(), "touch",
                                    dir.file(number), "await", dir.file("go")})
                       .env("RR_STEP", dir.path() + number)
                       .under({"strace", "-D", "-o", dir.file("log" + number),
                               steps[i].inject("signal=" + signal)})
                       .start());
  }
  return runs;
}

TEST_CASE("TERM at any startup system call terminates runner and COMMAND and releases the lock") {
  constexpr std::size_t kBatchSize = 4;
  const std::vector<Step> steps = steps_to_command();
  RedisServer server;
  const TempDir dir;
  for (std::size_t first = 0; first < steps.size(); first += kBatchSize) {
    // The TTL is long enough that expiry cannot hide a missing release.
    std::vector<Run> runs = signalled_at(steps, first, kBatchSize, "SIGTERM", "60s", server, dir);
    for (std::size_t i = 0; i < runs.size(); ++i) {
      CAPTURE(steps[first + i].name);
      CAPTURE(steps[first + i].occurrence);
      Run& run = runs[i];
      const std::string number = std::to_string(first + i);
      const std::string ran = dir.file(number);
      REQUIRE(wait_until([&] { return run.ended() || exists(ran); }));
      // The number of requests for random bytes varies, so this step may never have occurred.
      if (!wait_until([&] { return run.ended(); }, milliseconds(3'000))) run.signal(SIGTERM);
      CHECK_EXIT(run.wait(), killed_by(SIGTERM));
      if (came_before_reply(dir.file("log" + number))) CHECK(!exists(ran));
    }
  }
  CHECK(only_records_left(server));
}

TEST_CASE("KILL at any startup system call leaves no process, and an unfinished history entry") {
  constexpr std::size_t kBatchSize = 4;
  const std::vector<Step> steps = steps_to_command();
  RedisServer server;
  const TempDir dir;
  for (std::size_t first = 0; first < steps.size(); first += kBatchSize) {
    std::vector<Run> runs = signalled_at(steps, first, kBatchSize, "SIGKILL", "3s", server, dir);
    for (std::size_t i = 0; i < runs.size(); ++i) {
      CAPTURE(steps[first + i].name);
      CAPTURE(steps[first + i].occurrence);
      // The number of requests for random bytes varies, so this step may never have occurred.
      if (!wait_until([&] { return runs[i].ended(); }, milliseconds(1'000))) {
        runs[i].signal(SIGKILL);
      }
      CHECK_EXIT(runs[i].wait(), killed_by(SIGKILL));
      const std::string mark = "RR_STEP=" + dir.path() + std::to_string(first + i);
      CHECK(wait_until([&mark] { return processes_with_env(mark).empty(); }));
    }
  }
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (!exists(dir.file(std::to_string(i)))) continue;
    CAPTURE(steps[i].name);
    // The lease may not have expired yet.
    const ProcessResult listing = redlock(server, {"--history", "job" + std::to_string(i)}).run();
    const bool unfinished =
        contains(listing.out, phrase::kNoEndRecorded) || contains(listing.out, "running");
    CHECK_MESSAGE(unfinished, listing.out);
  }
}

TEST_CASE("a runner stopped at any startup system call runs COMMAND after it resumes") {
  constexpr std::size_t kBatchSize = 8;
  const std::vector<Step> steps = steps_to_command();
  RedisServer server;
  const TempDir dir;
  touch(dir.file("go"));
  for (std::size_t first = 0; first < steps.size(); first += kBatchSize) {
    std::vector<Run> runs = signalled_at(steps, first, kBatchSize, "SIGSTOP", "3s", server, dir);
    sleep_for(milliseconds(200));
    for (std::size_t i = 0; i < runs.size(); ++i) {
      CAPTURE(steps[first + i].name);
      CAPTURE(steps[first + i].occurrence);
      Run& run = runs[i];
      const std::string number = std::to_string(first + i);
      const auto has_stopped = [&] {
        return contains(read_file(dir.file("log" + number)), "--- stopped by SIGSTOP");
      };

      // CONT has no effect before the stop. The run ends without one if its step does not occur.
      REQUIRE(wait_until([&] { return has_stopped() || run.ended(); }));
      if (!run.ended()) run.signal(SIGCONT);
      CHECK_EXIT(run.wait(), exit_with(0));
      CHECK(exists(dir.file(number)));
    }
  }
  CHECK(only_records_left(server));
}

TEST_CASE("Ctrl-C just before the fork terminates COMMAND even if the runner handles it late") {
  RedisServer server;
  const TempDir dir;
  Terminal terminal;
  const std::string log = dir.file("strace");
  Run run = under_strace(redlock(server, {"job", "sleep", "100"}), log,
                         {"-e", "inject=?vfork:delay_enter=300000"})
                .on_terminal(terminal.path())
                .start();
  REQUIRE(wait_until([&log] { return contains(read_file(log), " vfork("); }));
  run.signal(SIGSTOP);
  terminal.type("\x03");
  const pid_t guard = run.guard();
  REQUIRE(wait_until([guard] {
    const auto children = children_of(guard);
    return !children.empty() && contains(proc_link(children[0], "exe"), "sleep");
  }));
  run.signal(SIGCONT);
  CHECK_EXIT(run.wait(), killed_by(SIGINT));
  CHECK(only_records_left(server));
}

TEST_CASE("TERM between the guard's fork and COMMAND's exec prevents the start") {
  TracedStartup start;
  Run run = start.launch_with_exec_stop().start();
  const pid_t command = start.stop_before_exec(run);
  run.signal(SIGTERM);
  // Once dequeued, the signal is handled in the same iteration of the event loop.
  REQUIRE(wait_until(
      [&run] { return !contains(proc_file(run.pid(), "status"), "ShdPnd:\t0000000000004000"); }));
  sleep_for(milliseconds(50));
  ::kill(command, SIGCONT);
  CHECK_EXIT(start.finish(run), killed_by(SIGTERM));
  start.check_not_started();
}

TEST_CASE("COMMAND does not start if the guard dies before PR_SET_PDEATHSIG") {
  TracedStartup start;
  Run run = start.launch_with_exec_stop().start();
  const pid_t command = start.stop_before_exec(run);
  ::kill(run.guard(), SIGKILL);
  // COMMAND is reparented to the runner, which may already have killed it.
  REQUIRE(wait_until([&] {
    const auto stat = process_stat(command);
    return !stat || stat->parent == run.pid();
  }));
  ::kill(command, SIGCONT);
  CHECK_EXIT(start.finish(run), exit_with(122));
  CHECK(!is_running(command));
  start.check_not_started();
}

TEST_CASE("COMMAND does not start if guard and runner both die before PR_SET_PDEATHSIG") {
  TracedStartup start;
  // Ignore the HUP that the kernel sends to an orphaned process group with stopped members.
  Run run = start.launch_with_exec_stop().ignoring(SIGHUP).start();
  const pid_t command = start.stop_before_exec(run);
  const pid_t guard = run.guard();
  // Kill the runner first, so that it cannot kill COMMAND.
  run.signal(SIGKILL);
  ::kill(guard, SIGKILL);
  run.wait();
  REQUIRE(wait_until([guard] { return !is_running(guard); }));
  ::kill(command, SIGCONT);
  CHECK(wait_until([command] { return !is_running(command); }));
  CHECK(!exists(start.ran));
}

TEST_CASE("COMMAND joins its process group even if the runner creates the group late") {
  RedisServer server;
  const TempDir dir;
  const ProcessResult result = under_strace(redlock(server, {"job", "true"}), dir.file("strace"),
                                            {"-e", "inject=?vfork:delay_enter=30000", "-e",
                                             "inject=setpgid:delay_enter=60000"})
                                   .run();
  CHECK_EXIT(result, exit_with(0));
}

TEST_CASE("a COMMAND that immediately signals its process group affects neither runner nor guard") {
  RedisServer server;
  const TempDir dir;
  const auto run = [&](const char* script) {
    return under_strace(redlock(server, {"job", "sh", "-c", script}), dir.file("strace"),
                        {"-e", "inject=setsid:delay_enter=100000"})
        .start();
  };
  Run killed = run("kill -KILL 0");
  CHECK_EXIT(killed.wait(), killed_by(SIGKILL));
  CHECK(killed.err() == "redlock-run: job: COMMAND was " + phrase::kTerminatedBy + "SIGKILL\n");
  Run stopped = run("kill -STOP 0; exit 3");
  const pid_t command = stopped.command();
  // Send CONT repeatedly, because /proc does not show when a traced process is stopped.
  CHECK(wait_until([&] {
    ::kill(command, SIGCONT);
    return stopped.ended();
  }));
  CHECK_EXIT(stopped.wait(), exit_with(3));
  CHECK(only_records_left(server));
}

TEST_CASE("failure to fork the guard or COMMAND exits 71 with one error line and leaves no lock") {
  // On architectures without a vfork system call, vfork() is the guard's first clone.
  for (const std::string calls : {"clone,clone3,?fork", "?vfork"}) {
    CAPTURE(calls);
    TracedStartup start;
    const ProcessResult result = start.launch({"-e", "inject=" + calls + ":error=EAGAIN"}).run();
    CHECK_EXIT(result, exit_with(71));
    CHECK(contains(result.err, "Resource temporarily unavailable"));
    CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
    start.check_not_started();
  }
}

}  // namespace
}  // namespace redlock::test
