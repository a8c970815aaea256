// The leftover processes of a job that a signal has stopped, including those in other sessions.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "e2e/pid_namespace.h"
#include "support/processes/process.h"
#include "support/processes/shell_session.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"

namespace redlock::test::stopped_job {
namespace {

using Args = std::vector<std::string>;

/// Runs a program as the main process of a systemd unit.
const Args kAsService{"sh", "-c", R"(SYSTEMD_EXEC_PID=$$ exec "$@")", "sh"};

/// The script `job` waits for a child in another session, which logs its signals. `daemon` starts
/// the same program as a daemon instead.
struct JobWithChild {
  JobWithChild() {
    const std::string child = probe() + " count " + dir.file("signals") + " 1,2,3,15 touch " +
                              dir.file("in") + " await " + dir.file("go") +
                              " </dev/null >/dev/null 2>&1";
    dir.write("job", "#!/bin/sh\nsetsid " + child + " &\nwait\n", 0755);
    dir.write(
        "daemon",
        "#!/bin/sh\nsetsid -f " + child + "\ntouch " + dir.file("detached") + "\nexec sleep 100\n",
        0755);
  }
  JobWithChild(const JobWithChild&) = delete;
  JobWithChild& operator=(const JobWithChild&) = delete;
  ~JobWithChild() { finish(); }

  Launch launch(const Args& options = {}) const {
    return redlock(server, options).args({"job", "--", dir.file("job")});
  }
  Run start(const Launch& launch) const {
    Run run = launch.start();
    run.run_until([this] { return has_started(); });
    return run;
  }
  /// Returns once a HUP has ended COMMAND, and the run waits for the child.
  Run hang_up(const Args& options = {}) const {
    Run run = start(launch(options));
    run.signal(SIGHUP);
    run.run_until([&run] { return contains(run.err(), phrase::kHoldingUntilExit); });
    return run;
  }

  bool has_started() const { return exists(dir.file("in")); }
  bool has_daemon() const { return has_started() && exists(dir.file("detached")); }
  bool was_signalled() const { return !read_file(dir.file("signals")).empty(); }
  void finish() const { touch(dir.file("go")); }
  ProcessResult next_run() const { return redlock(server, {"job", "true"}).run(); }

  RedisServer server;
  const TempDir dir;
};

long wakeups_of(pid_t pid) {
  return status_number(pid, "voluntary_ctxt_switches");
}

/// Waits until the guard on a terminal has listed the processes again.
void wait_for_listing(ShellSession& shell) {
  const pid_t guard = shell.processes("redlock-guard").at(0);
  const long before = wakeups_of(guard);
  shell.wait_for([&] { return wakeups_of(guard) >= before + 4; });
}

TEST_CASE("after HUP, the lock is kept until a child in another session has exited") {
  JobWithChild job;
  Run run = job.hang_up();
  CHECK(contains(run.err(), "COMMAND has ended after a forwarded SIGHUP, but processes that it"));
  CHECK(contains(run.err(), "(probe); those in other sessions did not get that signal; " +
                                phrase::kHoldingUntilExit +
                                "; use --leftover kill to stop them\n"));
  run.signal(SIGHUP);
  CHECK_REFUSED(job.next_run());

  job.finish();
  CHECK_EXIT(run.wait(), killed_by(SIGHUP));
  CHECK(only_records_left(job.server));
  CHECK_FALSE(job.was_signalled());
}

TEST_CASE("on a terminal, the same applies after a hangup, kill %1 and Ctrl-C") {
  for (const std::string stop : {"hangup", "kill %1", "Ctrl-C"}) {
    CAPTURE(stop);
    JobWithChild job;
    ShellSession shell(lock_prefix(job.server));
    const std::string log = job.dir.file("log");
    shell.enter("$L " + job.dir.file("job") + " 2>" + log + (stop == "kill %1" ? " &" : ""));
    shell.wait_for([&job] { return job.has_started(); });
    wait_for_listing(shell);

    // Let COMMAND die first. Otherwise the guard may treat the signal as a forwarded one.
    const pid_t guard = shell.processes("redlock-guard").at(0);
    const pid_t command = children_of(guard).at(0);
    ::kill(guard, SIGSTOP);
    REQUIRE(wait_until([guard] { return process_stat(guard).value().state == 'T'; }));
    if (stop == "hangup") shell.terminal().hang_up();
    if (stop == "kill %1") shell.enter(stop);
    if (stop == "Ctrl-C") shell.type(kCtrlC);
    REQUIRE(wait_until([command] { return !is_running(command); }));
    ::kill(guard, SIGCONT);

    REQUIRE(wait_until([&log] { return contains(read_file(log), phrase::kHoldingUntilExit); }));
    CHECK_REFUSED(job.next_run());

    job.finish();
    CHECK(wait_until([&job] { return only_records_left(job.server); }));
    CHECK_FALSE(job.was_signalled());
  }
}

TEST_CASE("Ctrl-C stops that child, even if COMMAND has left the terminal in raw mode") {
  JobWithChild job;
  ShellSession shell(lock_prefix(job.server));
  shell.enter("$L sh -c 'stty raw; . " + job.dir.file("job") + "'");
  shell.wait_for([&job] { return job.has_started(); });
  ::kill(shell.processes("redlock-run").at(0), SIGHUP);
  shell.wait_for([&shell] { return shell.terminal().is_sane(); });

  shell.type(kCtrlC);
  shell.wait_for([&job] { return job.was_signalled(); });
  job.finish();
  shell.expect_prompt(128 + SIGHUP);
}

TEST_CASE("--max-run, a lost lease and a dead guard end that child before the release") {
  const std::pair<std::string, int> cases[] = {{"--max-run", 124}, {"loss", 122}, {"guard", 122}};
  for (const auto& [end, status] : cases) {
    CAPTURE(end);
    JobWithChild job;
    Run run = job.hang_up({"--ttl", "6s", "--max-run", end == "--max-run" ? "4s" : "1h"});
    const pid_t child = children_of(run.guard()).at(0);
    if (end == "loss") job.server.del(kJobKey);
    if (end == "guard") ::kill(run.guard(), SIGKILL);

    CHECK_EXIT(run.wait(), exit_with(status));
    CHECK_SAFETY(!is_running(child));
    CHECK(job.was_signalled() == (end != "guard"));
  }
}

TEST_CASE("a further TERM goes to that child, and does not end the wait for it") {
  JobWithChild job;
  Run run = job.hang_up();
  run.signal(SIGTERM);
  run.run_until([&job] { return job.was_signalled(); });
  CHECK_REFUSED(job.next_run());

  job.finish();
  CHECK_EXIT(run.wait(), killed_by(SIGHUP));
}

TEST_CASE("the lock is kept for the last of many sessions") {
  constexpr int kSessions = 40;
  JobWithChild job;
  const std::string script = "for i in $(seq " + std::to_string(kSessions) +
                             "); do setsid sleep 100 & done; . " + job.dir.file("job");
  Run run = job.start(redlock(job.server, {"job", "-c", script}));
  const pid_t guard = run.guard();
  run.signal(SIGHUP);
  run.run_until([&run] { return contains(run.err(), phrase::kHoldingUntilExit); });

  for (const pid_t pid : children_of(guard)) {
    if (process_stat(pid).value().name != "probe") ::kill(pid, SIGKILL);
  }
  run.run_until([guard] { return children_of(guard).size() == 1; });
  CHECK(holds_for(milliseconds(300), [&job] { return job.server.exists(kJobKey); }));

  job.finish();
  CHECK_EXIT(run.wait(), killed_by(SIGHUP));
}

TEST_CASE("TERM for leftover processes also keeps the lock for their child in another session") {
  JobWithChild job;
  Run run = job.start(redlock(job.server, {"-v", "job", "-c", job.dir.file("job") + " &"}));
  const pid_t guard = run.guard();
  run.run_until([&run] { return contains(run.err(), "COMMAND exited"); });
  run.signal(SIGTERM);
  run.run_until([guard] { return descendants_of(guard).size() == 1; });
  CHECK(holds_for(milliseconds(300), [&job] { return job.server.exists(kJobKey); }));

  job.finish();
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK_FALSE(job.was_signalled());
}

TEST_CASE("a HUP that COMMAND outlives by 10s is a reload, after which the child is a daemon") {
  SKIP_UNLESS(full_size());
  JobWithChild job;
  const std::string script = "trap 'sleep 10.5; exit 0' HUP; . " + job.dir.file("job");
  Run run = job.start(redlock(job.server, {"job", "-c", script}));
  run.signal(SIGHUP);
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(only_records_left(job.server));
}

TEST_CASE("TERM after that child has exited does not fail the attempt") {
  JobWithChild job;
  const std::string script = "trap 'exit 0' HUP; . " + job.dir.file("job");
  Run run = job.start(redlock(job.server, {"--once-for", "v1", "job", "-c", script}));
  const pid_t guard = run.guard();
  run.signal(SIGHUP);
  run.run_until([&run] { return contains(run.err(), phrase::kHoldingUntilExit); });

  // The stopped runner finds the signal and the guard's last report at the same time.
  run.signal(SIGSTOP);
  REQUIRE(wait_until([&run] { return process_stat(run.pid()).value().state == 'T'; }));
  job.finish();
  REQUIRE(wait_until([guard] { return !is_running(guard); }));
  run.signal(SIGTERM);
  run.signal(SIGCONT);

  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("a daemon does not keep the lock after HUP or TERM, even that of a nested run") {
  for (const int signal : {SIGHUP, SIGTERM}) {
    for (const bool is_nested : {false, true}) {
      CAPTURE(signal);
      CAPTURE(is_nested);
      JobWithChild job;
      Launch launch = redlock(job.server, {"job", "--"});
      if (is_nested) launch.args({binary(), "-r", job.server.url(), "db", "--"});
      Run run = launch.args({job.dir.file("daemon")}).start();
      run.run_until([&job] { return job.has_daemon(); });

      run.signal(signal);
      CHECK_EXIT(run.wait(), killed_by(signal));
      CHECK(only_records_left(job.server));
    }
  }
}

TEST_CASE("on a terminal, a server keeps the lock neither after a normal exit nor as a daemon") {
  JobWithChild job;
  ShellSession shell(lock_prefix(job.server));
  const std::string end = job.dir.file("end");
  const std::string server =
      "setsid $P touch " + job.dir.file("up") + " await " + job.dir.file("go");
  shell.enter("$L sh -c \"" + server + " & $P await " + end + "\"");
  shell.wait_for([&job] { return exists(job.dir.file("up")); });
  wait_for_listing(shell);
  touch(end);
  shell.expect_prompt(0);

  shell.enter("$L " + job.dir.file("daemon"));
  shell.wait_for([&job] { return job.has_daemon(); });
  wait_for_listing(shell);
  shell.type(kCtrlC);
  shell.expect_prompt(128 + SIGINT);
}

TEST_CASE("the lock is also kept with a stale token, in a unit, and after a crash of COMMAND") {
  for (const std::string setting : {"token", "unit", "crash"}) {
    CAPTURE(setting);
    JobWithChild job;
    const std::string handler = setting == "crash" ? "trap 'kill -KILL $$' HUP; " : "";
    Launch launch = redlock(job.server, {"job", "-c", handler + ". " + job.dir.file("job")});
    if (setting == "token") launch.env("REDLOCK_TOKEN", "outer");
    if (setting == "unit") launch.under(kAsService);

    Run run = job.start(launch);
    run.signal(SIGHUP);
    run.run_until([&run] { return contains(run.err(), phrase::kHoldingUntilExit); });
    CHECK_REFUSED(job.next_run());

    job.finish();
    CHECK_EXIT(run.wait(), killed_by(setting == "crash" ? SIGKILL : SIGHUP));
  }
}

TEST_CASE("PID 1 waits for that child too") {
  SKIP_UNLESS(is_privileged());
  JobWithChild job;
  Run container = job.start(job.launch().under(kAsInit));
  ::kill(children_of(container.pid()).at(0), SIGHUP);
  container.run_until([&] { return contains(container.err(), phrase::kHoldingUntilExit); });

  job.finish();
  CHECK_EXIT(container.wait(), exit_with(128 + SIGHUP));
}

TEST_CASE("--leftover kill stops that child after HUP") {
  JobWithChild job;
  Run run = job.start(job.launch({"--leftover", "kill"}));
  run.signal(SIGHUP);
  run.run_until([&job] { return job.was_signalled(); });

  job.finish();
  CHECK_EXIT(run.wait(), killed_by(SIGHUP));
  CHECK(contains(run.err(), "stopping them (--leftover kill)"));
}

TEST_CASE("--leftover release waits for the cleanup of a stopped script, and spares its daemon") {
  JobWithChild job;
  job.dir.write("dump",
                "#!/bin/sh\ntrap 'touch cleaning; until [ -e end ]; do sleep 0.02; done; exit' "
                "TERM\n./daemon & wait\n",
                0755);
  Run run = redlock(job.server, {"--leftover", "release", "job", "-c", "./dump; true"})
                .cwd(job.dir.path())
                .start();
  run.run_until([&job] { return job.has_daemon(); });
  const std::vector<pid_t> tree = descendants_of(run.guard());
  run.signal(SIGTERM);
  run.run_until([&job] { return exists(job.dir.file("cleaning")); });
  CHECK(holds_for(milliseconds(300), [&job] { return job.server.exists(kJobKey); }));

  touch(job.dir.file("end"));
  CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  CHECK(only_records_left(job.server));
  CHECK(std::ranges::count_if(tree, is_running) == 1);
  CHECK_FALSE(job.was_signalled());
}

TEST_CASE("that wait ends with the grace period, and a second Ctrl-C does not end a server") {
  JobWithChild job;
  ShellSession shell(lock_prefix(job.server, {"--leftover", "release", "--ttl", "8s"}));
  shell.enter("$L sh -c 'nohup $P touch $D/up await $D/end >/dev/null 2>&1 & exec sleep 100'");
  shell.wait_for(
      [&shell] { return exists(shell.file("up")) && !shell.processes("sleep").empty(); });
  const pid_t server = shell.processes("probe").at(0);

  const Stopwatch watch;
  shell.type(kCtrlC);
  shell.wait_for([&shell] { return shell.processes("sleep").empty(); });
  shell.type(kCtrlC);
  shell.expect_output("releasing the lock anyway (--leftover release)");
  shell.expect_prompt(128 + SIGINT);
  CHECK(watch.elapsed() >= milliseconds(2'000));
  CHECK(is_running(server));
  CHECK(only_records_left(job.server));
  touch(shell.file("end"));
}

TEST_CASE("a guard without a terminal does not poll for other sessions") {
  JobWithChild job;
  Run run = job.start(job.launch({"--pgrp", "share", "--ttl", "1h"}));
  const pid_t guard = run.guard();
  // The guard wakes once after its start.
  CHECK(wait_until([guard] {
    const long before = wakeups_of(guard);
    return holds_for(milliseconds(700), [&] { return wakeups_of(guard) == before; });
  }));
}

}  // namespace
}  // namespace redlock::test::stopped_job
