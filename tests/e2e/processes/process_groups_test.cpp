// Process groups, sessions and PID namespaces that a job uses without a terminal, as under cron.
// Their processes belong to the job: they are waited for, signalled and killed with it. The cases
// come from the cited bug reports against other process wrappers.
#include <doctest/doctest.h>
#include <signal.h>

#include <string>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/runner/retry.h"

namespace redlock::test {
namespace {

// util-linux#518: setsid(1) forks, and does not wait, when it is started as the leader of a group.
TEST_CASE("`setsid COMMAND` runs to completion under the lock") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  for (const std::string run : {"a", "b"}) {
    const ProcessResult result =
        redlock(server, {"job", "setsid", probe(), "enter", log, run, "beat", log, run, "300",
                         "leave", log, run, "exit", "7"})
            .run();
    CHECK_EXIT(result, exit_with(7));
    CHECK(count(read_log(log), "leave", run) == 1);
  }
  CHECK(overlap(read_log(log)) == "");
}

// Supervisor#1158, bazel#14298: timeout(1) gives its command a group of its own.
TEST_CASE("TERM is forwarded to the job's other process groups") {
  RedisServer server;
  const TempDir dir;
  const std::string script =
      "timeout 100 sh -c 'touch " + dir.file("in") + "; exec sleep 100' & wait; wait";
  Run run = redlock(server, {"job", "sh", "-c", script}).start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  run.signal(SIGTERM);
  const ProcessResult& result = run.wait();
  CHECK_EXIT(result, killed_by(SIGTERM));
  CHECK(result.elapsed < milliseconds(30'000));
  CHECK(only_records_left(server));
}

// pm2#1036, tini#229: KILL without a TERM before it.
TEST_CASE("a process receives TERM before KILL even if it has left the session") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  const auto start = [&](const std::vector<std::string>& options) {
    return probe_job(server, options, {"spawn", "session", log, "a", "beat-forever", log, "b"})
        .start();
  };
  SUBCASE("--max-run") {
    CHECK_EXIT(start({"--max-run", "1s", "-k", "500ms"}).wait(), exit_with(124));
  }
  SUBCASE("TERM sent to the runner, with -k") {
    Run run = start({"-k", "500ms"});
    REQUIRE(wait_until([&log] { return pids_of(read_log(log), "a").size() == 1; }));
    run.signal(SIGTERM);
    CHECK_EXIT(run.wait(), killed_by(SIGTERM));
  }
  CHECK(count(read_log(log), "term", "a") == 1);
  for (const pid_t pid : pids_of(read_log(log), "a")) CHECK(!is_running(pid));
}

// htop#676: with hidepid, /proc omits processes that the user may not inspect.
TEST_CASE("leftover processes hidden by hidepid are waited for") {
  SKIP_UNLESS(is_privileged());
  const Unprivileged user;
  RedisServer server;
  const std::string log = user.file("log");
  const ProcessResult result =
      user.job(server, {},
               {user.execute_only_probe(), "children-live", "800", "spawn", "child", log, "a"})
          .under({"unshare", "--mount", "sh", "-c",
                  "mount -t proc -o hidepid=2 proc /proc && exec \"$@\"", "sh"})
          .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.elapsed >= milliseconds(750));
  CHECK(only_records_left(server));
}

TEST_CASE("a leftover process that repeatedly forks and exits is waited for") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  for (int round = 0; round < 20; ++round) {
    const std::string run = std::to_string(round);
    const ProcessResult result =
        probe_job(server, {"-q"}, {"children-live", "200", "spawn", "relay", log, run}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(count(read_log(log), "leave", run) == 1);
  }
}

TEST_CASE("a leftover process is waited for even if each listing finds only its exiting parent") {
  RedisServer server;
  const TempDir dir;
  const std::string script = dir.write("relay", R"(
[ "$1" -gt 0 ] || exec touch "$2"
sleep 0.03
sh "$0" $(($1 - 1)) "$2" &
)");

  const ProcessResult result = redlock(server, {"-q", "job", "sh", script, "30", dir.file("done")})
                                   .env("LD_PRELOAD", RR_LATE_REAPING)
                                   .run();
  CHECK_EXIT(result, exit_with(0));
  CHECK_SAFETY(exists(dir.file("done")));
}

// Orphans in a PID namespace are reparented to its init, not to the guard.
TEST_CASE("processes that a job starts in an unrelated PID namespace are killed with the job") {
  SKIP_UNLESS(is_privileged());
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run other =
      Launch({"unshare", "--pid", "--fork", "--kill-child", probe(), "await", dir.file("over")})
          .start();
  pid_t init = 0;
  REQUIRE(wait_until([&] {
    const std::vector<pid_t> children = children_of(other.pid());
    init = children.empty() ? 0 : children.front();
    return init != 0;
  }));
  for (int round = 0; round < 12; ++round) {
    const std::string run = std::to_string(round);
    const std::string work = probe() + " beat-forever " + log + " " + run;
    const ProcessResult result =
        redlock(server, {"--pgrp", "share", "-k", "0", "--max-run", "200ms", "job", "nsenter",
                         "--target", std::to_string(init), "--pid", "sh", "-c",
                         "sh -c \"sh -c '" + work + " & wait' & wait\" & " + work + " & wait"})
            .run();
    const std::int64_t end = boottime_ns();
    CHECK_EXIT(result, exit_with(124));
    sleep_for(milliseconds(30));
    CHECK(last_activity_time(read_log(log), run) < end);
  }
  touch(dir.file("over"));
  CHECK_EXIT(other.wait(), exit_with(0));
}

TEST_CASE("COMMAND runs in its own group even if vfork does not suspend the guard") {
  RedisServer server;
  const char* const script = R"sh(
group_of() { cut -d ' ' -f 5 /proc/$1/stat; }
runner=$(cut -d ' ' -f 4 /proc/$PPID/stat)
[ "$(group_of $$)" -ne "$(group_of "$runner")" ]
)sh";

  const Launch launch = redlock(server, {"--pgrp", "own", "job", "sh", "-c", script})
                            .env("LD_PRELOAD", RR_PLAIN_VFORK);
  CHECK_EXIT(launch.run(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
