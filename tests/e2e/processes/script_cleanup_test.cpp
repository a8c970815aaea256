// A script that is stopped gets one stop signal and its whole grace period, also in a nested run.
#include <doctest/doctest.h>
#include <signal.h>

#include <list>
#include <string>
#include <vector>

#include "support/manual/document.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test::script_cleanup {
namespace {

using Args = std::vector<std::string>;

enum class Stop { term, max_run, break_lock, outage };

/// Creates the file `ready`, and runs until it is signalled.
const std::string kStep = "sh -c ': > ready; exec sleep 100'";
/// A second signal would end the sleep, and so prevent the file `clean`.
const std::string kCleanup = "trap 'sleep 0.3 && : > clean' EXIT; ";

/// dash runs an EXIT trap after a signal only if that is trapped too.
std::string script_for(const std::string& shell, const std::string& steps = kStep) {
  return kCleanup + (shell == "sh" ? "trap 'exit 143' TERM; " : "") + steps + "; : > continued";
}

/// One job on a server of its own, so that many can be stopped at the same time.
class Job {
 public:
  /// `arguments` follow the options of the outer run, and begin with its name, which is "job".
  Job(Stop stop, const Args& arguments) : stop_(stop), run_(launch(arguments).start()) {}

  void wait_for(const std::string& file) {
    run_.run_until([&] { return has(file); });
  }

  void stop() {
    wait_for("ready");
    if (stop_ == Stop::term) run_.signal(SIGTERM);
    if (stop_ == Stop::outage) server_.kill9();
    if (stop_ == Stop::break_lock)
      CHECK_EXIT(redlock(server_, {"--break", "job", "--yes"}).run(), exit_with(0));
  }

  /// Returns whether the run has ended. The lock must not be released during the cleanup.
  bool poll() {
    const bool keeps_key = stop_ == Stop::term || stop_ == Stop::max_run;
    const bool has_ended = run_.ended();
    const bool is_released = keeps_key ? !server_.exists(kJobKey) : has_ended;
    if (is_released && !has("clean")) released_before_cleanup_ = true;
    return has_ended;
  }

  /// `terminated` is the status of the script after TERM.
  void check(const std::string& terminated) {
    INFO("stop: " << static_cast<int>(stop_) << ", stderr: " << run_.err());
    CAPTURE(arguments_);
    const std::string stopped = exit_with(stop_ == Stop::max_run ? 124 : 122);
    CHECK_EXIT(run_.wait(), stop_ == Stop::term ? terminated : stopped);
    CHECK(has("clean"));
    CHECK_SAFETY(!has("continued"));
    if (has("clean")) CHECK_SAFETY(!released_before_cleanup_);
  }

  bool has(const std::string& file) const { return exists(dir_.file(file)); }
  std::string read(const std::string& file) const { return read_file(dir_.file(file)); }
  Run& run() { return run_; }
  bool is_locked(const std::string& name) { return server_.exists("lock:" + name); }

 private:
  Launch launch(const Args& arguments) {
    arguments_ = arguments;
    return redlock(stop_ == Stop::max_run ? Args{"-q", "--max-run=2s"} : Args{"-q"})
        .args(arguments)
        .env("REDLOCK_RUN_REDIS", server_.url())
        .env("REDLOCK_RUN_TTL", "6s")
        .cwd(dir_.path());
  }

  const Stop stop_;
  RedisServer server_;
  const TempDir dir_;
  Args arguments_;
  Run run_;
  bool released_before_cleanup_ = false;
};

void wait_for_all(std::list<Job>& jobs) {
  REQUIRE(wait_until([&jobs] {
    bool have_ended = true;
    for (Job& job : jobs) have_ended = job.poll() && have_ended;
    return have_ended;
  }));
}

void stop_all(std::list<Job>& jobs) {
  for (Job& job : jobs) job.stop();
  wait_for_all(jobs);
}

/// The arguments for runs that are nested in each other, which end with the command.
Args nested(const std::vector<Args>& runs, const std::string& shell, const std::string& script) {
  Args arguments;
  for (const Args& run : runs) {
    if (!arguments.empty()) arguments.insert(arguments.end(), {binary(), "-q", "-w", "inf"});
    arguments.append_range(run);
  }
  arguments.insert(arguments.end(), {shell, "-c", script});
  return arguments;
}

TEST_CASE("each ordinary stop lets a script clean up, whether it is nested or not") {
  const std::vector<std::vector<Args>> nestings = {
      {{"job"}}, {{"job"}, {"db"}}, {{"job"}, {"job"}}, {{"job"}, {"db"}, {"job"}}};

  for (const std::string shell : {"sh", "bash"}) {
    std::list<Job> jobs;
    for (const Stop stop : {Stop::term, Stop::max_run, Stop::break_lock, Stop::outage}) {
      for (const auto& runs : nestings)
        jobs.emplace_back(stop, nested(runs, shell, script_for(shell)));
    }

    stop_all(jobs);
    for (Job& job : jobs) job.check(shell == "sh" ? exit_with(143) : killed_by(SIGTERM));
  }
}

TEST_CASE("other stop options and a second reason to stop do not interrupt the cleanup") {
  const std::string slow = replace_all(script_for("sh"), "sleep 0.3", "sleep 1");
  const std::string on_other = replace_all(slow, "' TERM", "' TERM INT USR1");
  std::list<Job> jobs;
  // The nested run reaches its --max-run during the cleanup, or has reached it just before.
  jobs.emplace_back(Stop::max_run, nested({{"job"}, {"--max-run=2300ms", "db"}}, "sh", slow));
  jobs.emplace_back(Stop::max_run, nested({{"job"}, {"--max-run=1500ms", "db"}}, "sh", slow));
  // The runs have different stop signals.
  jobs.emplace_back(Stop::outage, nested({{"--signal=INT", "job"}, {"db"}}, "sh", on_other));
  // The stop signal has to reach the step, although it is not a termination signal.
  jobs.emplace_back(Stop::max_run,
                    nested({{"--signal=USR1", "job"}, {"--signal=USR1", "db"}}, "sh", on_other));
  // The script is a leftover process after TERM has ended its parent.
  jobs.emplace_back(Stop::term, Args{"--leftover=kill", "job", "sh", "-c",
                                     "trap 'exit 143' TERM; sh -c \"$0\" & wait", slow});
  // The cleanup takes longer than the nested run's grace period, but not the outer one.
  const std::string slower = replace_all(slow, "sleep 1 ", "sleep 1.5 ");
  jobs.emplace_back(
      Stop::max_run,
      nested({{"-k", "2500ms", "job"}, {"--max-run=3200ms", "--ttl=4s", "db"}}, "sh", slower));

  stop_all(jobs);
  for (Job& job : jobs) job.check(exit_with(143));
}

TEST_CASE("a cleanup in the background gets no stop signal") {
  const std::string script =
      "trap 'setsid -f sh -c \"sleep 0.3 && : > clean\"; exit' TERM; " + kStep;
  std::list<Job> jobs;
  for (const Stop stop : {Stop::max_run, Stop::outage})
    jobs.emplace_back(stop, nested({{"job"}, {"db"}}, "sh", script));

  stop_all(jobs);
  for (Job& job : jobs) job.check("");
}

TEST_CASE("a daemon of a nested run gets one stop signal") {
  const std::string daemon =
      "sh -c 'trap \"echo TERM >> signals\" TERM; sleep 100 & : > started; wait; sleep 0.5'";
  const std::string await = " until [ -e started ]; do sleep 0.02; done; ";
  std::list<Job> jobs;
  for (const std::string& start : {"setsid -f " + daemon + ";", "setsid " + daemon + " &"}) {
    const std::string script = script_for("sh", start + await + kStep);
    for (const Stop stop : {Stop::max_run, Stop::outage})
      jobs.emplace_back(stop, nested({{"job"}, {"db"}}, "sh", script));
  }

  stop_all(jobs);
  for (Job& job : jobs) {
    job.check("");
    CHECK(job.read("signals") == "TERM\n");
  }
}

TEST_CASE("a nested run sends no stop signal to a process whose parent passes it on") {
  // This parent behaves like su(1).
  const std::string parent =
      "setsid sh -c \"$0\" & trap 'sleep 0.2; kill $!; wait; exit' TERM; wait";
  Args arguments = nested({{"job"}, {"db"}}, "sh", parent);
  arguments.emplace_back(
      "trap 'echo TERM >> signals' TERM; sleep 100 & : > ready; wait; sleep 0.5; kill $!; : > "
      "clean");
  std::list<Job> jobs;
  Job& job = jobs.emplace_back(Stop::max_run, arguments);

  stop_all(jobs);
  job.check("");
  CHECK(job.read("signals") == "TERM\n");
}

/// Records each TERM, and cleans up after the first.
const std::string kWorker =
    "trap 'echo TERM >> signals' TERM; sleep 100 & : > ready; wait; sleep 0.3; kill $!; : > clean";

/// Sends TERM to a job whose script runs `command`, which then has to create the file `signals` or
/// `forwarded`. --max-run or, for Stop::term, --leftover kill follows within the grace period.
void start_and_terminate(std::list<Job>& jobs, Stop stop, const Args& command) {
  const std::string script =
      "trap 'until [ -e signals ] || [ -e forwarded ]; do sleep 0.02; done; exit 143' TERM; "
      "\"$@\" & wait";
  const std::string leftover = stop == Stop::term ? "--leftover=kill" : "--leftover=wait";
  Args arguments = {"--ttl=30s", leftover, "job", "sh", "-c", script, "sh"};
  arguments.append_range(command);

  Job& job = jobs.emplace_back(stop, arguments);
  job.wait_for("ready");
  job.run().signal(SIGTERM);
}

/// The command line of nested `runs`, whose script gets `argument` as $0.
Args nested_command(const std::vector<Args>& runs, const std::string& script,
                    const std::string& argument) {
  Args command = nested(runs, "sh", script);
  command.insert(command.begin(), {binary(), "-q"});
  command.push_back(argument);
  return command;
}

TEST_CASE("a stop reaches the worker of a nested run that a forwarded TERM has missed") {
  const std::string attached = "trap ': > forwarded; exit' TERM; sh -c \"$0\" & wait";
  const std::string detached = replace_all(attached, "sh -c", "setsid sh -c");
  const std::string exits_later = replace_all(attached, "exit", "sleep 0.3; exit");
  const std::vector<Args> commands = {
      nested_command({{"db"}}, detached, kWorker),
      nested_command({{"middle"}, {"db"}}, detached, kWorker),
      nested_command({{"--forward=main", "db"}}, attached, kWorker),
      nested_command({{"--forward=main", "db"}}, exits_later, kWorker),
      nested_command({{"--forward=main", "--ttl=30s", "-k", "5s", "db"}}, attached, kWorker)};

  std::list<Job> jobs;
  for (const Stop stop : {Stop::term, Stop::max_run}) {
    for (const Args& command : commands) start_and_terminate(jobs, stop, command);
  }

  wait_for_all(jobs);
  for (Job& job : jobs) {
    job.check(exit_with(143));
    CHECK(job.read("signals") == "TERM\n");
    CHECK(!job.is_locked("db"));
  }
}

TEST_CASE("a stop after a forwarded TERM interrupts no cleanup, whatever the nested options are") {
  // These cleanups outlast --max-run.
  const std::string worker = replace_all(kWorker, "sleep 0.3", "sleep 2.5");
  const std::string takes_lock =
      "trap '\"$0\" -q db -c \"echo TERM >> signals; sleep 2.5 && : > clean\"; exit' TERM; " +
      kStep;
  const std::vector<Args> commands = {
      nested_command({{"--signal=INT", "db"}}, "exec sh -c \"$0\"", worker),
      // Its grace period, 1.5 s, is shorter than that of the outer run.
      nested_command({{"db"}}, "exec sh -c \"$0\"", worker),
      {"sh", "-c", takes_lock, binary()}};

  std::list<Job> jobs;
  for (const Stop stop : {Stop::term, Stop::max_run}) {
    for (const Args& command : commands) start_and_terminate(jobs, stop, command);
  }

  wait_for_all(jobs);
  for (Job& job : jobs) {
    job.check(exit_with(143));
    CHECK(job.read("signals") == "TERM\n");
  }
}

TEST_CASE("a worker that starts between two forwarded TERMs gets the stop signal") {
  // The script starts the worker after the grace period of the first TERM, which is 1.5 s.
  const std::string script =
      "trap 'trap \"exit 143\" TERM; sleep 1.7; sh -c \"$0\" &' TERM; : > started; "
      "while :; do sleep 0.02; done";
  std::list<Job> jobs;
  Job& job = jobs.emplace_back(
      Stop::term, Args{"--forward=main", "--leftover=kill", "job", "sh", "-c", script, kWorker});
  job.wait_for("started");
  job.run().signal(SIGTERM);

  stop_all(jobs);
  job.check(exit_with(143));
  CHECK(job.read("signals") == "TERM\n");
}

TEST_CASE("a stop of the session does not affect a run that the job has detached") {
  const std::string service =
      "trap ': > reloaded' QUIT; trap 'exit 143' TERM; echo $PPID > guard; : > started; "
      "while :; do sleep 0.02; done";
  // A shell ignores QUIT for its background processes and their descendants.
  const std::string detach =
      "setsid -f env --default-signal=QUIT \"$0\" -q --forward=main service -- sh -c \"$1\"; ";
  const std::string await = "until [ -e started ]; do sleep 0.02; done; ";
  const std::vector<Args> deployments = {
      {"sh", "-c", detach + await + "sleep 100 &"},
      // A nested run is the leftover process, and its cleanup starts the service.
      {"sh", "-c",
       "\"$0\" -q db sh -c \"$2\" \"$0\" \"$1\" & until [ -e ready ]; do sleep 0.02; done"}};
  const std::string cleanup = "trap '" + detach + await + "exit' TERM; " + kStep;

  for (const Args& deployment : deployments) {
    Args arguments = {"--ttl=30s", "--leftover=kill", "job"};
    arguments.append_range(deployment);
    arguments.insert(arguments.end(), {binary(), service, cleanup});
    Job job(Stop::term, arguments);
    CHECK_EXIT(job.run().wait(), exit_with(0));
    const auto guard = process_stat(std::stoi(job.read("guard")));
    REQUIRE(guard);

    ::kill(guard->parent, SIGQUIT);
    REQUIRE(wait_until([&job] { return job.has("reloaded"); }));
    ::kill(guard->parent, SIGTERM);
    CHECK(wait_until([&job] { return !job.is_locked("service"); }));
  }
}

TEST_CASE("the manual's handler completes its cleanup despite a second TERM") {
  const std::string handler = R"(trap 'trap "" TERM; cleanup; exit 1' TERM)";
  CHECK(contains(source_text(kLimitsPage), handler));

  for (const char* shell : {"sh", "bash"}) {
    const std::string script =
        "cleanup() { kill 0; sleep 0.1 && : > clean; }; " + handler + "; " + kStep;
    std::list<Job> jobs;
    Job& job = jobs.emplace_back(Stop::term, nested({{"job"}}, shell, script));
    stop_all(jobs);
    job.check(exit_with(1));
  }
}

TEST_CASE("--max-run keeps its grace period after a pause of the runner, the guard and the job") {
  SKIP_UNLESS(full_size());
  std::list<Job> jobs;
  Job& job = jobs.emplace_back(
      Stop::max_run,
      nested({{"--ttl=30s", "-k", "1s", "--kill-margin=50ms", "job"}}, "sh", script_for("sh")));
  job.stop();
  const std::vector<pid_t> others = descendants_of(job.run().pid());

  job.run().signal(SIGSTOP);
  for (const pid_t pid : others) ::kill(pid, SIGSTOP);
  // This exceeds --max-run, the grace period, and the 3 s that the guard gets after them.
  sleep_for(milliseconds(6200));
  job.run().signal(SIGCONT);
  sleep_for(milliseconds(200));
  for (const pid_t pid : others) ::kill(pid, SIGCONT);

  job.check("");
}

TEST_CASE("TERM reaches a process that hidepid hides, and the children of one") {
  SKIP_UNLESS(is_privileged());
  const Unprivileged user;
  RedisServer server;
  // A process is not dumpable if its program is not readable.
  const std::string hidden = user.file("hidden-sh");
  CHECK_EXIT(Launch({"install", "-m", "111", "/bin/sh", hidden}).run(), exit_with(0));

  const std::string reader = "timeout 1h sh -c ': > other; exec sleep 100' | " + hidden;
  const std::string step = "sh -c \": > ready; exec sleep 100\"";
  const std::vector<Args> rows = {
      {"--pgrp=own", reader + " -c '" + step + "; : > continued'"},
      {"--pgrp=share", reader + " -c 'mkfifo fifo; : > ready; read -r line < fifo'"}};

  for (const Args& row : rows) {
    CAPTURE(row);
    Run run = user.job(server, {row[0]}, {"sh", "-c", "rm -f fifo; " + row[1]})
                  .cwd(user.file("."))
                  .under({"unshare", "--mount", "sh", "-c",
                          "mount -t proc -o hidepid=2 proc /proc && exec \"$@\"", "sh"})
                  .start();
    run.run_until([&user] { return exists(user.file("ready")) && exists(user.file("other")); });
    run.signal(SIGTERM);
    CHECK_EXIT(run.wait(), killed_by(SIGTERM));
    CHECK_SAFETY(!exists(user.file("continued")));
    CHECK_EXIT(Launch({"rm", user.file("ready"), user.file("other")}).run(), exit_with(0));
  }
}

}  // namespace
}  // namespace redlock::test::script_cleanup
