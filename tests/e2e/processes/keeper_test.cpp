// If a process of another user survives --max-run, the run exits and the keeper holds the lock.
#include <doctest/doctest.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "e2e/manual/cron_daemon.h"
#include "e2e/pid_namespace.h"
#include "support/manual/sandbox.h"
#include "support/manual/systemd_host.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/runner/test_size.h"
#include "support/system/notify_stub.h"

namespace redlock::test::keeper {
namespace {

using Args = std::vector<std::string>;

/// The keeper that the message of a run names.
pid_t keeper_in(const std::string& message) {
  const std::size_t end = message.find(" holds the lock until they exit, or until --break");
  REQUIRE_MESSAGE(end != std::string::npos, message);
  return std::stoi(message.substr(message.rfind("pid ", end) + 4));
}

/// A job like `sudo ./script`, which its user cannot kill.
struct RootJob {
  RootJob() = default;
  RootJob(const RootJob&) = delete;
  RootJob& operator=(const RootJob&) = delete;
  ~RootJob() { finish(); }

  Launch launch(const Args& more = {}, const std::string& script = R"("$@"; true)") const {
    Args options{"-q", "--ttl", "3s", "--max-run", "2s"};
    options.append_range(more);
    return user.job(server, options,
                    {"sh", "-c", script, "sh", user.setuid_probe(), "become-root", "touch",
                     user.file("in"), "await", user.file("go")});
  }
  /// Returns the keeper, after the run has exited.
  pid_t reach_limit(const Launch& launch) const {
    const ProcessResult result = launch.run();
    REQUIRE(has_started());
    CHECK_EXIT(result, exit_with(123));
    return keeper_in(result.err);
  }

  void check_lock_is_renewed() {
    server.reset_counters();
    CHECK(wait_until([this] { return server.script_calls() >= full_or_quick(4, 1); }));
    CHECK_REFUSED(redlock(server, {"job", "true"}).run());
  }

  bool has_started() const { return exists(user.file("in")); }
  void finish() const { touch(user.file("go")); }
  std::string print(const std::string& action) const {
    return redlock(server, {action, "job"}).run().out;
  }

  RedisServer server;
  const Unprivileged user;
};

TEST_CASE("the run exits with 123, and the keeper holds the lock until the survivor has exited") {
  SKIP_UNLESS(is_privileged());
  for (const char* const script : {R"("$@"; true)", R"(exec "$@")", R"(setsid "$@"; true)"}) {
    CAPTURE(script);
    RootJob job;
    const pid_t keeper = job.reach_limit(job.launch({}, script));
    for (const int signal : {SIGTERM, SIGTERM, SIGHUP, SIGINT}) ::kill(keeper, signal);
    job.check_lock_is_renewed();

    job.finish();
    CHECK(wait_until([keeper] { return !is_running(keeper); }));
    CHECK(only_records_left(job.server));
  }
}

TEST_CASE("the result is stored at once, and a retry waits for the survivor") {
  SKIP_UNLESS(is_privileged());
  RootJob job;
  const std::string file = job.user.file("result");
  Run run = job.launch({"--once-for", "v1", "--result-file", file}).start();
  const pid_t keeper = keeper_in(run.wait().err);
  CHECK(nlohmann::json::parse(read_file(file))["outcome"] == "survivors");
  ::unlink(file.c_str());

  const std::string status = job.print("--status");
  CHECK(contains(status, "(pid " + std::to_string(run.pid()) + ")"));
  CHECK(contains(status, "some processes could not be killed"));
  CHECK(contains(job.print("--history"), "some processes could not be killed"));

  Run retry =
      redlock(job.server, {"-w", "1m", "--once-for", "v1", "--attempts", "2", "job", "echo", "ran"})
          .start();
  retry.run_until([&job] { return job.server.exists("{lock:job}:waiters"); });
  job.finish();
  CHECK(retry.wait().out == "ran\n");

  CHECK(wait_until([keeper] { return !is_running(keeper); }));
  const auto runs =
      nlohmann::json::parse(redlock(job.server, {"--json", "--history", "job"}).run().out)["runs"];
  REQUIRE(runs.size() == 2);
  CHECK(runs[1]["outcome"] == "survivors");
  CHECK(!exists(file));
}

TEST_CASE("the mail and the history of a time that the keeper blocks name the survivors") {
  SKIP_UNLESS(is_privileged());
  RootJob job;
  job.reach_limit(job.launch({"--once-for", "v1"}));

  const ProcessResult skipped =
      redlock(job.server, {"-q", "--max-run", "1h", "--schedule", "@yearly", "job", "true"}).run();
  CHECK_REFUSED(skipped);
  REQUIRE_MESSAGE(lines_of(skipped.err).size() == 1, skipped.err);
  CHECK(contains(skipped.err, phrase::kWasSkipped + ": the lock is still held because processes "));
  CHECK(contains(skipped.err, "have survived SIGKILL"));
  CHECK_FALSE(contains(skipped.err, "pid"));
  CHECK_FALSE(contains(skipped.err, "--max-run"));

  const std::string history = job.print("--history");
  CHECK_MESSAGE(contains(history, "skipped: lock held for processes on "), history);
  CHECK_FALSE(contains(history, "pid"));
}

TEST_CASE("a cooldown that outlasts the survivors is not blamed on them") {
  SKIP_UNLESS(is_privileged());
  RootJob job;
  const pid_t keeper = job.reach_limit(job.launch({"--once-for", "v1", "--min-hold", "1h"}));
  job.finish();
  REQUIRE(wait_until([keeper] { return !is_running(keeper); }));

  const ProcessResult skipped = redlock(job.server, {"--once-for", "v2", "job", "true"}).run();
  CHECK(contains(skipped.err, "the lock is retained after an earlier start"));
  CHECK(contains(job.print("--history"), "skipped: lock retained by "));
}

TEST_CASE("the keeper has its own name and session, and no descriptor of the caller") {
  SKIP_UNLESS(is_privileged());
  RootJob job;
  Pipe pipe;
  Launch launch = job.launch({}, R"(exec "$@" <&- >&- 2>&- 5>&-)");
  for (const int fd : {1, 2, 5}) launch.descriptor(fd, pipe.writer.get());
  Run run = launch.start();
  pipe.writer.reset();

  const pid_t keeper = keeper_in(drain(pipe.reader.get()));
  CHECK_EXIT(run.wait(), exit_with(123));
  CHECK(process_stat(keeper).value().name == "redlock-keeper");
  CHECK(process_stat(keeper).value().session == keeper);
  CHECK(split_at_nul(proc_file(keeper, "cmdline")).front() == "redlock-keeper job");
  CHECK(proc_link(keeper, "cwd") == "/");
}

TEST_CASE("--break ends the keeper and the guard") {
  SKIP_UNLESS(is_privileged());
  RootJob job;
  Run run = job.launch().start();
  const pid_t guard = run.guard();
  const pid_t keeper = keeper_in(run.wait().err);

  CHECK_EXIT(redlock(job.server, {"--yes", "--break", "job"}).run(), exit_with(0));
  CHECK(wait_until([=] { return !is_running(keeper) && !is_running(guard); }));
  CHECK(!job.server.exists(kJobKey));
}

TEST_CASE("the keeper also starts after TERM, with a stale token, and in a nested run") {
  SKIP_UNLESS(is_privileged());
  for (const std::string setting : {"TERM", "token", "nested"}) {
    CAPTURE(setting);
    RootJob job;
    Launch launch = job.launch();
    if (setting == "token") launch.env("REDLOCK_TOKEN", "outer");
    if (setting == "nested")
      launch.under({binary(), "-r", job.server.url(), "--leftover", "release", "outer", "--"});

    Run run = launch.start();
    run.run_until([&job] { return job.has_started(); });
    if (setting == "TERM") run.signal(SIGTERM);
    CHECK_EXIT(run.wait(), exit_with(123));
    job.check_lock_is_renewed();
  }
}

TEST_CASE("the keeper sends no notifications") {
  SKIP_UNLESS(is_privileged());
  RootJob job;
  NotifyStub systemd(NotifyStub::Kind::abstract);
  const pid_t keeper = job.reach_limit(
      job.launch().env("NOTIFY_SOCKET", systemd.address()).env("WATCHDOG_USEC", "1000000"));
  job.check_lock_is_renewed();

  CHECK(systemd.count("STOPPING=1") == 1);
  CHECK(!std::ranges::contains(systemd.notifications(), keeper, &SystemdNotification::sender));
}

TEST_CASE("a daemon that survives gets no keeper, so the lock expires") {
  SKIP_UNLESS(is_privileged());
  const RootJob job;
  const ProcessResult result = job.launch({}, R"(setsid -f "$@"; sleep 100)").run();
  CHECK_EXIT(result, exit_with(123));
  CHECK(contains(result.err, phrase::kNotReleased));
}

TEST_CASE("as PID 1, the run's exit ends the keeper and the survivor") {
  SKIP_UNLESS(is_privileged());
  const RootJob job;
  Run container = job.launch().under(kAsInit).start();
  container.run_until([&job] { return job.has_started(); });
  const std::vector<pid_t> processes = descendants_of(container.pid());

  CHECK_EXIT(container.wait(), exit_with(123));
  CHECK(std::ranges::none_of(processes, is_running));
  CHECK(contains(job.print("--history"), "some processes could not be killed"));
}

/// Installs /srv/hang, which becomes root, ignores TERM, and runs until /srv/go exists.
void install_hanging_job(const Sandbox& sandbox) {
  sandbox.write("/usr/local/bin/as-root", read_file(probe()), 04755);
  sandbox.write("/srv/hang", "#!/bin/sh\ntrap '' TERM\nexec as-root become-root await /srv/go\n",
                0755);
}

const std::string kHangingRun = "redlock-run -q --ttl 3s --max-run 2s -k 0 job -- /srv/hang\n";

void check_lock_lasts_as_long_as_survivor(Sandbox& sandbox) {
  CHECK(holds_for(milliseconds(4'000), [&] { return sandbox.server().exists(kJobKey); }));
  CHECK_REFUSED(sandbox.shell("redlock-run job true").run());

  sandbox.write("/srv/go", "");
  CHECK(wait_until([&] { return !sandbox.server().exists(kJobKey); }));
}

TEST_CASE("cron sends its mail while the survivor still runs") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("cron", "cron"));
  Sandbox sandbox(kGroupMember);
  install_hanging_job(sandbox);
  Run cron = start_cron(sandbox, with_path("30 2 * * * " + kHangingRun), "UTC");

  cron.run_until([&sandbox] { return contains(sandbox.mail(), "could not kill"); });
  check_lock_lasts_as_long_as_survivor(sandbox);
}

TEST_CASE("the keeper outlives ExecReload=, and a unit with the default KillMode=") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(has_program("systemctl", "systemd"));
  bool is_reload = false;
  SUBCASE("ExecStart") {}
  SUBCASE("ExecReload") {
    is_reload = true;
  }
  Sandbox sandbox(kGroupMember);
  install_hanging_job(sandbox);
  sandbox.write("/etc/systemd/system/app.service",
                "[Service]\nUser=" + kGroupMember + "\nTimeoutStopSec=1h\nExecStart=" +
                    (is_reload ? "sleep 900\nExecReload=" : "") + kHangingRun);
  const SystemdHost host(sandbox);

  host.systemctl("start app");
  if (is_reload) {
    CHECK_EXIT(host.shell("systemctl reload app").run(), exit_with(1));
  } else {
    host.wait_for("app", "ExecMainStatus", "123");
  }
  check_lock_lasts_as_long_as_survivor(sandbox);
}

}  // namespace
}  // namespace redlock::test::keeper
