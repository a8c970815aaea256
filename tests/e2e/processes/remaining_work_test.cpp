// The lock is kept for work that outlives COMMAND and gets no signal: a step in another session
// after a hangup, and a process of another user after --max-run.
#include <doctest/doctest.h>
#include <signal.h>

#include <string>
#include <vector>

#include "e2e/pid_namespace.h"
#include "support/lock_run.h"
#include "support/notify_stub.h"
#include "support/phrases.h"
#include "support/process.h"
#include "support/requirements.h"
#include "support/shell_session.h"
#include "support/test_size.h"
#include "support/unprivileged.h"

namespace redlock::test::remaining_work {
namespace {

using Args = std::vector<std::string>;

/// Runs a program as the main process of a systemd unit.
const Args kAsService{"sh", "-c", R"(SYSTEMD_EXEC_PID=$$ exec "$@")", "sh"};

/// The script `job` waits for a step in another session, which logs its signals. `daemon` starts
/// the same program as a daemon instead.
struct JobWithStep {
  JobWithStep() {
    const std::string step = probe() + " count " + dir.file("signals") + " 1,2,3,15 touch " +
                             dir.file("in") + " await " + dir.file("go") +
                             " </dev/null >/dev/null 2>&1";
    dir.write("job", "#!/bin/sh\nsetsid " + step + " &\nwait\n", 0755);
    dir.write(
        "daemon",
        "#!/bin/sh\nsetsid -f " + step + "\ntouch " + dir.file("detached") + "\nexec sleep 100\n",
        0755);
  }
  JobWithStep(const JobWithStep&) = delete;
  JobWithStep& operator=(const JobWithStep&) = delete;
  ~JobWithStep() { finish(); }

  Launch launch(const Args& options = {}) const {
    return redlock(server, options).args({"job", "--", dir.file("job")});
  }
  Run start(const Launch& launch) const {
    Run run = launch.start();
    run.run_until([this] { return has_started(); });
    return run;
  }
  /// Returns once a HUP has ended COMMAND, and the run waits for the step.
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

TEST_CASE("after HUP, the lock is kept until a step in another session has exited") {
  JobWithStep job;
  Run run = job.hang_up();
  CHECK(contains(run.err(), "COMMAND has ended after a signal"));
  CHECK(contains(run.err(), "(probe); " + phrase::kHoldingUntilExit));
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
    JobWithStep job;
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

TEST_CASE("Ctrl-C ends the wait, even if COMMAND has left the terminal in raw mode") {
  JobWithStep job;
  ShellSession shell(lock_prefix(job.server));
  shell.enter("$L sh -c 'stty raw; . " + job.dir.file("job") + "'");
  shell.wait_for([&job] { return job.has_started(); });
  ::kill(shell.processes("redlock-run").at(0), SIGHUP);
  shell.wait_for([&shell] { return shell.terminal().is_sane(); });

  shell.type(kCtrlC);
  shell.expect_prompt(128 + SIGHUP);
  CHECK_FALSE(job.was_signalled());
}

TEST_CASE("TERM, --max-run, a lost lease and a dead guard end the wait, and signal nothing") {
  const std::pair<std::string, std::string> cases[] = {{"TERM", killed_by(SIGHUP)},
                                                       {"--max-run", exit_with(124)},
                                                       {"loss", exit_with(122)},
                                                       {"guard", exit_with(122)}};
  for (const auto& [end, status] : cases) {
    CAPTURE(end);
    JobWithStep job;
    Run run = job.hang_up({"--ttl", "3s", "--max-run", end == "--max-run" ? "3s" : "1h"});
    if (end == "TERM") run.signal(SIGTERM);
    if (end == "loss") job.server.del(kJobKey);
    if (end == "guard") ::kill(run.guard(), SIGKILL);

    CHECK_EXIT(run.wait(), status);
    CHECK(contains(run.err(), "no longer waiting for the processes"));
    CHECK_FALSE(contains(run.err(), "stopping"));
    CHECK_FALSE(contains(run.err(), "killing"));
    CHECK_FALSE(job.was_signalled());
  }
}

TEST_CASE("TERM after the awaited step has exited does not fail the attempt") {
  JobWithStep job;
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

TEST_CASE("a daemon does not keep the lock after HUP, even that of a nested run") {
  for (const bool is_nested : {false, true}) {
    CAPTURE(is_nested);
    JobWithStep job;
    Launch launch = redlock(job.server, {"job", "--"});
    if (is_nested) launch.args({binary(), "-r", job.server.url(), "db", "--"});
    Run run = launch.args({job.dir.file("daemon")}).start();
    run.run_until([&job] { return job.has_daemon(); });

    run.signal(SIGHUP);
    CHECK_EXIT(run.wait(), killed_by(SIGHUP));
    CHECK(only_records_left(job.server));
  }
}

TEST_CASE("on a terminal, a server keeps the lock neither after a normal exit nor as a daemon") {
  JobWithStep job;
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

TEST_CASE("a step does not keep the lock after a crash or KILL of COMMAND") {
  for (const int crash : {SIGKILL, SIGSEGV}) {
    JobWithStep job;
    const std::string script =
        "trap 'kill -" + std::to_string(crash) + " $$' HUP; . " + job.dir.file("job");
    Run run = job.start(redlock(job.server, {"job", "-c", script}));
    run.signal(SIGHUP);
    CHECK_EXIT(run.wait(), killed_by(crash));
    CHECK(only_records_left(job.server));
  }
}

TEST_CASE("a step does not keep the lock with another --leftover, in a nested run or a unit") {
  for (const std::string setting : {"kill", "release", "nested", "unit"}) {
    CAPTURE(setting);
    JobWithStep job;
    Launch launch = job.launch();
    if (setting == "nested") {
      launch.env("REDLOCK_TOKEN", "outer");
    } else if (setting == "unit") {
      launch.under(kAsService);
    } else {
      launch.env("REDLOCK_RUN_LEFTOVER", setting);
    }

    Run run = job.start(launch);
    run.signal(SIGHUP);
    CHECK_EXIT(run.wait(), killed_by(SIGHUP));
    CHECK_FALSE(job.was_signalled());
  }
}

TEST_CASE("PID 1 does not wait for a step, because its exit ends all processes") {
  SKIP_UNLESS(is_privileged());
  JobWithStep job;
  Run container = job.start(job.launch().under(kAsInit));
  ::kill(children_of(container.pid()).at(0), SIGHUP);
  CHECK_EXIT(container.wait(), exit_with(128 + SIGHUP));
}

TEST_CASE("a guard without a terminal does not poll for steps") {
  JobWithStep job;
  Run run = job.start(job.launch({"--pgrp", "share", "--ttl", "1h"}));
  const pid_t guard = run.guard();
  // The guard wakes once after its start.
  CHECK(wait_until([guard] {
    const long before = wakeups_of(guard);
    return holds_for(milliseconds(700), [&] { return wakeups_of(guard) == before; });
  }));
}

/// A job like `sudo ./script`, which its user cannot kill.
struct RootJob {
  Launch launch(const Args& options, const std::string& script = R"("$@"; true)") const {
    return user.job(server, options,
                    {"sh", "-c", script, "sh", user.setuid_probe(), "become-root", "touch",
                     user.file("in"), "await", user.file("go")});
  }
  Run reach_limit(const Launch& launch) const {
    Run run = launch.start();
    run.run_until([&run] { return contains(run.err(), "could not kill"); });
    REQUIRE(exists(user.file("in")));
    return run;
  }
  void finish() const { touch(user.file("go")); }

  const Args limit{"-q", "--ttl", "3s", "--max-run", "2s", "-k", "0"};
  RedisServer server;
  const Unprivileged user;
};

TEST_CASE("after --max-run, the lease is renewed until unkillable work has ended") {
  SKIP_UNLESS(is_privileged());
  for (const char* const script : {R"("$@"; true)", R"(exec "$@")", R"(setsid "$@"; true)"}) {
    CAPTURE(script);
    RootJob job;
    Run run = job.reach_limit(job.launch(job.limit, script));
    CHECK(contains(run.err(), "no permission to kill); " + phrase::kHoldingUntilExit));

    job.server.reset_counters();
    run.run_until([&job] { return job.server.script_calls() >= full_or_quick(4, 1); });
    CHECK_REFUSED(redlock(job.server, {"job", "true"}).run());

    job.finish();
    CHECK_EXIT(run.wait(), exit_with(123));
    CHECK(only_records_left(job.server));
  }
}

TEST_CASE("that wait does not extend systemd's timeout, and a lost lease stops nothing") {
  SKIP_UNLESS(is_privileged());
  RootJob job;
  NotifyStub systemd(NotifyStub::Kind::abstract);
  Run run = job.reach_limit(job.launch(job.limit).env("NOTIFY_SOCKET", systemd.address()));
  REQUIRE(systemd.wait_for_message("for the remaining processes"));
  const std::size_t extensions = systemd.count("EXTEND_TIMEOUT_USEC");
  sleep_for(milliseconds(full_or_quick(11'000, 0)));  // an extension would be sent every 10 s

  job.server.del(kJobKey);
  CHECK_EXIT(run.wait(), exit_with(123));
  CHECK(systemd.count("EXTEND_TIMEOUT_USEC") == extensions);
  CHECK(contains(run.err(), "lease lost"));
  CHECK_FALSE(contains(run.err(), "stopping COMMAND"));
  job.finish();
}

TEST_CASE("unkillable work is not awaited if it is a daemon, in a unit, or during a shutdown") {
  SKIP_UNLESS(is_privileged());
  for (const std::string setting : {"daemon", "unit", "shutdown"}) {
    CAPTURE(setting);
    RootJob job;
    Launch launch = setting == "daemon" ? job.launch(job.limit, R"(setsid -f "$@"; sleep 100)")
                                        : job.launch(job.limit);
    if (setting == "unit") launch.under(kAsService);
    Run run = launch.start();
    run.run_until([&job] { return exists(job.user.file("in")); });
    if (setting == "shutdown") run.signal(SIGTERM);

    CHECK_EXIT(run.wait(), exit_with(123));
    CHECK(contains(run.err(), phrase::kNotReleased));
    job.finish();
  }
}

}  // namespace
}  // namespace redlock::test::remaining_work
