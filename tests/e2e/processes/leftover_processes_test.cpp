// --leftover: the handling of job processes that are still running when COMMAND exits.
#include <doctest/doctest.h>
#include <signal.h>

#include <iterator>
#include <regex>
#include <sstream>

#include "support/jobs/job_log.h"
#include "support/manual/document.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

/// A COMMAND that spawns `shapes` and exits 11 as soon as each of them has logged its pid.
struct JobWithLeftovers {
  RedisServer server;
  TempDir dir;
  std::string log = dir.file("log");

  Run start(const std::vector<std::string>& options, const std::vector<std::string>& shapes) {
    std::vector<std::string> actions;
    for (const std::string& shape : shapes) {
      actions.insert(actions.end(), {"spawn", shape, log, "a"});
    }
    actions.insert(actions.end(), {"await", dir.file("go"), "exit", "11"});
    Run run = probe_job(server, options, actions).start();
    run.run_until([&] { return pids().size() == shapes.size(); });
    touch(dir.file("go"));
    return run;
  }

  std::vector<pid_t> pids() const { return pids_of(read_log(log), "a"); }
  void kill_all() const {
    for (const pid_t pid : pids()) ::kill(pid, SIGKILL);
  }
};

TEST_CASE("wait (default): the lock stays held, and the leftovers are listed after one second") {
  for (const std::vector<std::string>& options :
       {std::vector<std::string>{"--ttl", "1s"}, {"--ttl", "1s", "--leftover", "wait"}}) {
    JobWithLeftovers job;
    Run run = job.start(options, {"orphan", "deaf"});
    CHECK(wait_until([&run] { return !run.err().empty(); }));
    CHECK(contains(run.err(), "COMMAND has ended, but processes that it started still run: pid "));
    CHECK(
        contains(run.err(), "; " + phrase::kHoldingUntilExit +
                                "; use --leftover release for a server "
                                "that was started on purpose, or --leftover kill to stop them\n"));
    for (const pid_t pid : job.pids()) CHECK(contains(run.err(), std::to_string(pid)));
    CHECK(holds_for(milliseconds(1'200), [&] { return job.server.exists(kJobKey); }));
    job.kill_all();
    CHECK_EXIT(run.wait(), exit_with(11));
    CHECK(only_records_left(job.server));
  }
}

TEST_CASE("kill: leftovers receive TERM, then KILL after the grace period, before the release") {
  JobWithLeftovers job;
  Run run = job.start({"--leftover", "kill", "-k", "500ms"}, {"orphan", "deaf", "stopped"});
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(11));
  CHECK(contains(result.err, "stopping them (--leftover kill)"));
  for (const pid_t pid : job.pids()) CHECK(!is_running(pid));
  CHECK(only_records_left(job.server));
}

TEST_CASE("kill: the grace period ends early if all leftovers exit on TERM") {
  JobWithLeftovers job;
  Run run = job.start({"--leftover", "kill", "--ttl", "3m", "-k", "30s"}, {"orphan", "child"});
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(11));
  CHECK(result.elapsed < milliseconds(15'000));
  for (const pid_t pid : job.pids()) CHECK(!is_running(pid));
}

TEST_CASE("kill: a daemon that has left the session is not killed") {
  JobWithLeftovers job;
  Run run = job.start({"--leftover", "kill", "-k", "0"}, {"deaf", "daemon"});
  CHECK_EXIT(run.wait(), exit_with(11));
  std::size_t alive = 0;
  for (const pid_t pid : job.pids()) alive += is_running(pid) ? 1U : 0U;
  CHECK(alive == 1);
  job.kill_all();
}

TEST_CASE("kill: leftovers in other process groups are also killed") {
  RedisServer server;
  const TempDir dir;
  const std::string pids = dir.file("pids");
  // `set -m` gives each background job a group of its own, as an interactive shell does.
  const std::string script = "set -m; for i in 1 2 3; do sh -c 'echo $$ >> " + pids +
                             "; exec sleep 100' & done; until [ $(wc -l < " + pids +
                             ") = 3 ]; do sleep 0.02; done; exit 11";
  CHECK_EXIT(redlock(server, {"--leftover", "kill", "job", "bash", "-c", script}).run(),
             exit_with(11));
  std::istringstream lines(read_file(pids));
  int seen = 0;
  for (pid_t pid = 0; lines >> pid; ++seen) CHECK(!is_running(pid));
  CHECK(seen == 3);
}

TEST_CASE("with -k, TERM during the wait for leftovers kills them but not daemons") {
  JobWithLeftovers job;
  Run run = job.start({"-k", "500ms"}, {"deaf", "daemon"});
  CHECK(wait_until([&run] { return contains(run.err(), "still run"); }));
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), exit_with(11));
  std::size_t alive = 0;
  for (const pid_t pid : job.pids()) alive += is_running(pid) ? 1U : 0U;
  CHECK(alive == 1);
  job.kill_all();
}

TEST_CASE("a success whose leftovers were terminated is reported") {
  RedisServer server;
  Run run = redlock(server, {"-v", "job", "sh", "-c", "sleep 100 &"}).start();
  run.run_until([&run] { return contains(run.err(), "COMMAND exited"); });
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK_MESSAGE(
      contains(run.err(),
               "leftover processes ended after a forwarded SIGTERM, which counts as a success"),
      run.err());
}

TEST_CASE("after TERM, the lock stays held for a child in another session, as with su -c") {
  RedisServer server;
  const TempDir dir;
  const std::string work =
      "setsid " + probe() + " touch " + dir.file("in") + " await " + dir.file("go") + " & wait";
  Run run = redlock(server, {"job", "sh", "-c", work}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  run.signal(SIGTERM);
  CHECK(wait_until([&run] { return contains(run.err(), phrase::kHoldingUntilExit); }));
  CHECK(contains(run.err(), "COMMAND has ended after a forwarded SIGTERM, but processes that it"));
  CHECK(contains(run.err(), "; those in other sessions did not get that signal; " +
                                phrase::kHoldingUntilExit +
                                "; use --leftover kill or -k to stop them\n"));
  CHECK(server.exists(kJobKey));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  CHECK(only_records_left(server));
}

TEST_CASE("after TERM, --leftover kill and -k each stop a child in another session") {
  RedisServer server;
  for (const std::string option : {"--leftover=kill", "--kill-after=2s"}) {
    CAPTURE(option);
    const TempDir dir;
    const std::string pid = dir.file("pid");
    const std::string work = "setsid sh -c 'echo $$ > " + pid + "; exec sleep 100' & wait";
    Run run = redlock(server, {option, "job", "sh", "-c", work}).start();
    run.run_until([&] { return exists(pid) && read_file(pid).ends_with('\n'); });
    run.signal(SIGTERM);
    CHECK_EXIT(run.wait(), killed_by(SIGTERM));
    CHECK(!is_running(std::stoi(read_file(pid))));
    CHECK(only_records_left(server));
  }
}

TEST_CASE("after TERM, a process that has ignored it is not said to have missed it") {
  RedisServer server;
  const TempDir dir;
  const std::string work = "(trap '' TERM; touch " + dir.file("in") + "; until [ -e " +
                           dir.file("go") + " ]; do sleep 0.05; done) & wait";
  Run run = redlock(server, {"job", "sh", "-c", work}).start();
  run.run_until([&] { return exists(dir.file("in")); });
  run.signal(SIGTERM);
  CHECK(wait_until([&run] { return contains(run.err(), "use --leftover kill or -k"); }));
  CHECK(!contains(run.err(), "other sessions"));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
}

TEST_CASE("the lock is released when the session's last process exits, regardless of its parent") {
  RedisServer server;
  for (const std::string ttl : {"1s", "30s"}) {
    CAPTURE(ttl);
    const TempDir dir;
    const std::string pid = dir.file("pid");
    // The parent leaves the session but keeps running, so the guard gets no SIGCHLD for its child.
    const std::string script = "sh -c 'echo $$ > " + pid +
                               "; sleep 1 & exec setsid sleep 30' & until [ -s " + pid +
                               " ]; do sleep 0.02; done; exit 11";
    const ProcessResult result = redlock(server, {"--ttl", ttl, "job", "sh", "-c", script}).run();
    CHECK_EXIT(result, exit_with(11));
    CHECK(result.elapsed < milliseconds(15'000));
    ::kill(std::atoi(read_file(pid).c_str()), SIGKILL);
  }
}

TEST_CASE("the message about leftovers lists only processes that are still running") {
  RedisServer server;
  const ProcessResult result =
      redlock(server, {"job", "sh", "-c", "sleep 0.3 & sleep 2.5 & exit 3"}).run();
  CHECK_EXIT(result, exit_with(3));
  CHECK(contains(result.err, "(sleep)"));
  CHECK(result.err.find("pid ") == result.err.rfind("pid "));
}

TEST_CASE("release: the lock is released immediately with a message, and leftovers keep running") {
  JobWithLeftovers job;
  Run run = job.start({"--leftover", "release"}, {"orphan"});
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, exit_with(11));
  CHECK(contains(result.err, "releasing the lock anyway"));
  REQUIRE(job.pids().size() == 1);
  CHECK(is_running(job.pids().front()));
  CHECK(only_records_left(job.server));
  job.kill_all();
}

/// The options that the message about leftovers advises for a server.
std::string advised_release_options() {
  JobWithLeftovers job;
  Run run = job.start({}, {"orphan"});
  run.run_until([&run] { return run.err().ends_with('\n'); });
  job.kill_all();

  const std::string message = run.wait().err;
  std::smatch match;
  REQUIRE_MESSAGE(std::regex_search(message, match, std::regex("use (.+) for a server")), message);
  return match.str(1);
}

TEST_CASE("release: the advised options keep the lock during a cleanup, and let a server run") {
  const std::string advice = advised_release_options();
  for (const std::string& page : {kReferencePage, kTroubleshootingPage})
    CHECK(code_span(page, kWholePage, "--leftover release") == advice);
  std::istringstream words(advice);
  const std::vector<std::string> options(std::istream_iterator<std::string>(words), {});

  JobWithLeftovers job;
  const std::string events = job.dir.file("events");
  job.dir.write("step",
                "#!/bin/sh\ntrap 'sleep 1; echo cleanup >> events; exit 1' TERM\n"
                "echo begin >> events\nwhile :; do sleep 0.1; done\n",
                0755);
  Run stopped = redlock(job.server, options)
                    .args({"job", "-c", "./step && true"})
                    .cwd(job.dir.path())
                    .start();
  stopped.run_until([&] { return exists(events); });
  Run next = redlock(job.server, {"-w", "1m", "job", "-c", "echo next >> " + events}).start();
  next.run_until([&] { return job.server.exists("{lock:job}:waiters"); });

  // TERM ends the shell at once, so the step becomes a leftover process.
  stopped.signal(SIGTERM);
  CHECK_EXIT(stopped.wait(), killed_by(SIGTERM));
  CHECK_EXIT(next.wait(), exit_with(0));
  CHECK(read_file(events) == "begin\ncleanup\nnext\n");

  Run finished = job.start(options, {"orphan"});
  CHECK_EXIT(finished.wait(), exit_with(11));
  CHECK(is_running(job.pids().at(0)));
  job.kill_all();
}

TEST_CASE("processes that exit just after COMMAND are not reported as leftovers") {
  RedisServer server;
  const ProcessResult result = probe_job(server, {}, {"orphans", "5"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err == "");
}

TEST_CASE("a lease lost during the wait for leftovers kills the whole tree and exits 122") {
  JobWithLeftovers job;
  Run run = job.start({"--ttl", "2s"}, {"deaf", "daemon"});
  REQUIRE(wait_until([&run] { return contains(run.err(), "still run"); }));
  job.server.pause();
  for (const pid_t pid : job.pids()) CHECK(wait_until([pid] { return !is_running(pid); }));
  job.server.resume();
  CHECK_EXIT(run.wait(), exit_with(122));
}

TEST_CASE("--max-run expiring during the wait for leftovers kills them and exits 124") {
  JobWithLeftovers job;
  Run run = job.start({"--max-run", "1500ms", "-k", "200ms"}, {"deaf"});
  CHECK_EXIT(run.wait(), exit_with(124));
  for (const pid_t pid : job.pids()) CHECK(!is_running(pid));
  CHECK(only_records_left(job.server));
}

}  // namespace
}  // namespace redlock::test
