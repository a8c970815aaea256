// An attempt that a signal has stopped is a failure, even if COMMAND exits with 0.
#include <doctest/doctest.h>
#include <signal.h>

#include <array>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/once_job.h"
#include "support/processes/process.h"
#include "support/processes/shell_session.h"
#include "support/runner/test_size.h"

namespace redlock::test::stopped_attempts {
namespace {

using Args = std::vector<std::string>;

const Args kOnce{"-q", "--once-for", "1", "--attempts", "inf"};

/// A job whose script can create the file `$0/in`, and wait for `$0/go`.
struct StoppedJob {
  /// Exits with 0 on the signals that a script usually traps.
  const std::string handler =
      std::string("trap 'exit 0' HUP INT QUIT TERM USR1; touch $0/in; ") + OnceJob::kBlock;

  Launch launch(const Args& options, const std::string& script) const {
    return redlock(server, options).args({"job", "sh", "-c", script, dir.path()});
  }
  Run start(const Launch& launch) const {
    Run run = launch.start();
    run.run_until([this] { return exists(dir.file("in")); });
    return run;
  }
  Run start(const Args& options) const { return start(launch(options, handler)); }

  /// Whether the next run with `options` executes COMMAND.
  bool runs_again(const Args& options = kOnce) const {
    return launch(options, "echo ran").run().out == "ran\n";
  }

  RedisServer server;
  const TempDir dir;
};

/// Stops `pid`, and waits until that has taken effect.
void freeze(pid_t pid) {
  ::kill(pid, SIGSTOP);
  REQUIRE(wait_until([pid] { return process_stat(pid).value().state == 'T'; }));
}

TEST_CASE("status 0 after TERM, INT or QUIT is recorded as that signal, so a retry follows") {
  const std::pair<Args, int> cases[] = {
      {kOnce, SIGTERM},
      {{"-q", "--schedule", "@yearly", "--attempts", "2"}, SIGINT},
      {{"-q", "--once-per", "1h"}, SIGQUIT}};
  for (const auto& [options, number] : cases) {
    CAPTURE(options);
    const StoppedJob job;
    const std::string file = job.dir.file("result");
    Run run = job.start(job.launch(options, job.handler).env("REDLOCK_RUN_RESULT_FILE", file));
    run.signal(number);
    CHECK_EXIT(run.wait(), killed_by(number));
    CHECK(contains(run.err(), "COMMAND exited with status 0 after SIG"));
    CHECK(contains(run.err(), "the attempt counts as failed"));

    const auto result = nlohmann::json::parse(read_file(file));
    CHECK(result["outcome"] == "killed");
    CHECK(result["exit_status"] == 128 + number);
    CHECK(result["forwarded_signal"] == number);
    CHECK(result["command"]["exit_status"] == 0);

    const std::string history = redlock(job.server, {"--json", "--history", "job"}).run().out;
    CHECK(nlohmann::json::parse(history)["runs"][0]["signal"] == number);
    CHECK(job.runs_again(options));
  }
}

TEST_CASE("with --attempts, a waiting replica takes over a migration that was stopped") {
  StoppedJob job;
  Run stopped = job.start(kOnce);
  Run replica =
      job.launch({"-w", "1m", "--once-for", "1", "--attempts", "2"}, "echo migrated").start();
  replica.run_until([&job] { return job.server.exists("{lock:job}:waiters"); });

  stopped.signal(SIGTERM);
  CHECK_EXIT(replica.wait(), exit_with(0));
  CHECK(replica.out() == "migrated\n");
}

TEST_CASE("Ctrl-C fails an attempt, and says so on the terminal") {
  const StoppedJob job;
  ShellSession shell(lock_prefix(job.server, {"--once-for", "1"}));
  shell.enter("$L sh -c 'trap \"exit 0\" INT; echo on$((1))ce; while :; do sleep 0.05; done'");
  shell.expect_output("on1ce");
  shell.type(kCtrlC);
  shell.expect_output("COMMAND exited with status 0 after SIGINT; the attempt counts as failed");
  shell.expect_prompt(128 + SIGINT);
  CHECK(job.runs_again());
}

TEST_CASE("a hangup fails an attempt, even if the job ignores it and finishes within 10s") {
  for (const std::string handler : {"rm -f tmp; exit 0", ""}) {
    CAPTURE(handler);
    const StoppedJob job;
    job.dir.write("job",
                  "trap '" + handler +
                      "' HUP INT TERM; touch in\nuntil [ -e go ]; do sleep 0.05 || :; done\n");
    ShellSession shell(lock_prefix(job.server, {"--once-for", "1"}));
    shell.enter("cd " + job.dir.path() + "; $L sh job 2> log");
    shell.wait_for([&job] { return exists(job.dir.file("in")); });
    const pid_t runner = shell.processes("redlock-run").at(0);

    shell.terminal().hang_up();
    shell.process().wait();
    if (handler.empty()) touch(job.dir.file("go"));
    REQUIRE(wait_until([runner] { return !is_running(runner); }));
    CHECK(contains(read_file(job.dir.file("log")),
                   "COMMAND exited with status 0 after SIGHUP; the attempt counts as failed"));
    CHECK(job.runs_again());
  }
}

TEST_CASE("a hangup fails an attempt after more than 10s only if COMMAND traps it") {
  SKIP_UNLESS(full_size());
  // As under `ssh -t`, the run leads the session, so only the shell gets HUP. It runs its trap
  // after the current command.
  const std::string rest = "' HUP; touch $0/in; sleep 11; touch $0/done";
  const StoppedJob trapping;
  const StoppedJob ignoring;
  std::array<Terminal, 2> terminals;
  Run stopped = trapping.start(
      trapping.launch(kOnce, "trap 'exit 0" + rest).on_terminal(terminals[0].path()));
  Run finished =
      ignoring.start(ignoring.launch(kOnce, "trap '" + rest).on_terminal(terminals[1].path()));
  for (Terminal& terminal : terminals) terminal.hang_up();

  CHECK_EXIT(stopped.wait(), killed_by(SIGHUP));
  CHECK(!exists(trapping.dir.file("done")));
  CHECK(trapping.runs_again());
  CHECK_EXIT(finished.wait(), exit_with(0));
  CHECK_FALSE(ignoring.runs_again());
}

TEST_CASE("under nohup, a job that finishes after a hangup is a success") {
  const StoppedJob job;
  job.dir.write("job", "touch in; until [ -e go ]; do sleep 0.05; done\n");
  ShellSession shell(lock_prefix(job.server, {"--once-for", "1"}));
  shell.enter("cd " + job.dir.path() + "; nohup $L sh job");
  shell.wait_for([&job] { return exists(job.dir.file("in")); });
  const pid_t runner = shell.processes("redlock-run").at(0);

  shell.terminal().hang_up();
  shell.process().wait();
  touch(job.dir.file("go"));
  REQUIRE(wait_until([runner] { return !is_running(runner); }));
  CHECK_FALSE(job.runs_again());
}

TEST_CASE("status 0 after HUP fails an attempt even if the terminal remains, as under sudo") {
  const StoppedJob job;
  const Terminal terminal;
  Run run = job.start(job.launch(kOnce, job.handler).on_terminal(terminal.path()));
  run.signal(SIGHUP);
  CHECK_EXIT(run.wait(), killed_by(SIGHUP));
  CHECK(job.runs_again());
}

TEST_CASE("the terminal is restored after a stopped attempt") {
  const StoppedJob job;
  ShellSession shell(lock_prefix(job.server, {"--once-for", "1"}), ShellSession::dash());
  shell.enter(
      "$L sh -c 'trap \"exit 0\" INT; stty -echo; echo on$((1))ce; while :; do sleep 0.05; done'");
  shell.expect_output("on1ce");
  shell.type(kCtrlC);
  shell.expect_prompt(128 + SIGINT);
  CHECK(shell.terminal().is_sane());
}

TEST_CASE("a signal for the leftover processes fails an attempt whose COMMAND had exited") {
  const StoppedJob job;
  Run run = job.launch({"-v", "--once-for", "1"}, "sleep 100 &").start();
  run.run_until([&run] { return contains(run.err(), "COMMAND exited"); });
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  CHECK(contains(run.err(), "COMMAND had already exited with status 0"));
  CHECK(job.runs_again());
}

TEST_CASE("COMMAND's status counts in a plain run, with --forward main, and after HUP or USR1") {
  const std::pair<Args, int> cases[] = {{{}, SIGTERM},
                                        {{"--forward", "main", "--once-for", "1"}, SIGTERM},
                                        {kOnce, SIGHUP},
                                        {kOnce, SIGUSR1}};
  for (const auto& [options, number] : cases) {
    CAPTURE(options);
    CAPTURE(number);
    const StoppedJob job;
    Run run = job.start(options);
    run.signal(number);
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(job.runs_again(options) == options.empty());
  }
}

TEST_CASE("the signal of --leftover kill is not a stop") {
  const StoppedJob job;
  CHECK_EXIT(job.launch({"--leftover", "kill", "--once-for", "1"}, "sleep 100 &").run(),
             exit_with(0));
  CHECK_FALSE(job.runs_again());
}

TEST_CASE("for a delayed runner, a signal is a stop only if it was sent before the job's end") {
  for (const bool is_before_end : {true, false}) {
    CAPTURE(is_before_end);
    const StoppedJob job;
    Run run = job.start({"-q", "--ttl", "1h", "--once-for", "1"});
    const pid_t guard = run.guard();
    freeze(run.pid());

    if (is_before_end) run.signal(SIGTERM);
    touch(job.dir.file("go"));
    REQUIRE(wait_until([guard] { return !is_running(guard); }));
    run.signal(SIGTERM);
    run.signal(SIGCONT);

    CHECK_EXIT(run.wait(), is_before_end ? killed_by(SIGTERM) : exit_with(0));
    CHECK(run.err().empty() == !is_before_end);
    CHECK(job.runs_again() == is_before_end);
  }
}

TEST_CASE("a signal is the job's own only if its sender is COMMAND, or still runs") {
  const std::pair<std::string, bool> cases[] = {
      {"kill 0", true}, {"(kill 0; : > $0/sent; eval \"$WAIT\")", true}, {"sh -c 'kill 0'", false}};
  for (const auto& [sender, is_own] : cases) {
    CAPTURE(sender);
    StoppedJob job;
    const std::string script = "trap '' TERM; touch $0/in; " + std::string(OnceJob::kBlock) + "\n" +
                               sender + "\n: > $0/sent; eval \"$WAIT\"";
    Run run = job.start(job.launch({"--pgrp", "share", "--ttl", "1h", "--once-for", "1"}, script)
                            .env("WAIT", "until [ -e $0/end ]; do sleep 0.05; done"));

    // The runner reads the signal only after a short-lived sender has exited.
    freeze(run.pid());
    touch(job.dir.file("go"));
    REQUIRE(wait_until([&job] { return exists(job.dir.file("sent")); }));
    job.server.reset_counters();
    run.signal(SIGCONT);
    run.run_until([&job] { return job.server.script_calls() > 0; });  // CONT causes a renewal
    touch(job.dir.file("end"));

    CHECK_EXIT(run.wait(), is_own ? exit_with(0) : killed_by(SIGTERM));
    CHECK(contains(run.err(), "the attempt counts as failed") == !is_own);
    CHECK(job.runs_again() == !is_own);
  }
}

TEST_CASE("with --pgrp own, kill 0 from a subshell does not reach the runner") {
  const StoppedJob job;
  ShellSession shell(lock_prefix(job.server, {"--pgrp", "own", "--once-for", "1"}));
  shell.run_line("$L sh -c 'trap \"\" TERM; (kill 0); true'");
  CHECK_FALSE(job.runs_again());
}

TEST_CASE("TERM for a shared process group is a stop, even if its sender has exited") {
  const StoppedJob job;
  Run run = job.start({"--pgrp", "share", "--ttl", "1h", "--once-for", "1"});
  CHECK(children_of(run.pid()) == std::vector{run.guard()});

  freeze(run.pid());
  CHECK_EXIT(Launch({"sh", "-c", "kill -TERM -" + std::to_string(run.pid())}).run(), exit_with(0));
  run.signal(SIGCONT);

  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  CHECK(job.runs_again());
}

}  // namespace
}  // namespace redlock::test::stopped_attempts
