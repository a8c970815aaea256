// As PID 1, the runner stays dumpable. A crash must still leave no core file with the passwords.
#include <doctest/doctest.h>
#include <signal.h>

#include <filesystem>
#include <string>

#include "e2e/pid_namespace.h"
#include "support/base/temp_dir.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// Runs `launch` as PID 1, with core files in `dir`. A fatal signal becomes the status 128 + N, as
/// with a container engine. unshare raises that signal again, so its own limit must stay 0.
ProcessResult run_with_core_files(Launch launch, const TempDir& dir) {
  return launch.under({"prlimit", "--core=unlimited"})
      .under(kAsInit)
      .under({"sh", "-c", "\"$@\"; exit $?", "sh"})
      .cwd(dir.path())
      .run();
}

/// See support/preload/crash.cpp.
Launch with_crash(Launch launch, const std::string& process, const std::string& cause) {
  return launch.env("LD_PRELOAD", RR_CRASH)
      .env("RR_CRASH_IN", process)
      .env("RR_CRASH_BY", cause)
      .env("ASAN_OPTIONS", "handle_segv=0");
}

TEST_CASE("as init, a runner that crashes has the status of any other init, but no core file") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(can_write_core_files());
  RedisServer server;
  for (const std::string cause : {"fault", "abort"}) {
    CAPTURE(cause);
    const TempDir control_dir;
    const Launch other_init({"env", "--chdir=/", "true"});
    const ProcessResult control =
        run_with_core_files(with_crash(other_init, "env", cause), control_dir);
    REQUIRE(!std::filesystem::is_empty(control_dir.path()));

    const TempDir dir;
    Launch launch = with_crash(redlock(server, {"job", "sleep", "60"}), "redlock-run", cause);
    CHECK_EXIT(run_with_core_files(launch, dir), control.termination);
    server.command({"DEL", kJobKey});

    // A crash is fatal even if its signal is ignored.
    CHECK_EXIT(run_with_core_files(launch.ignoring(SIGSEGV).ignoring(SIGABRT), dir),
               control.termination);
    server.command({"DEL", kJobKey});
    CHECK(std::filesystem::is_empty(dir.path()));
  }
}

TEST_CASE("as init, a guard or a lookup process that crashes leaves no core file") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(can_write_core_files());
  RedisServer server({.password = "hunter2"});
  const Launch job =
      redlock({"-r", server.url(), "--password-command", "echo hunter2", "job", "sleep", "60"});
  const TempDir dir;
  for (const std::string cause : {"fault", "abort"}) {
    CAPTURE(cause);
    CHECK_EXIT(run_with_core_files(with_crash(job, "redlock-guard", cause), dir), exit_with(122));
    CHECK(std::filesystem::is_empty(dir.path()));

    const ProcessResult result = run_with_core_files(with_crash(job, "redlock-lookup", cause), dir);
    CHECK_MESSAGE(contains(result.err, "the lookup process failed"), result.err);
    CHECK(std::filesystem::is_empty(dir.path()));
  }
}

TEST_CASE("as init, COMMAND can dump core, and has the inherited signal dispositions") {
  SKIP_UNLESS(is_privileged());
  SKIP_UNLESS(can_write_core_files());
  RedisServer server;
  const TempDir dir;
  Launch job = redlock(server, {"job", "sh", "-c", "kill -ABRT $$"});

  CHECK_EXIT(run_with_core_files(job, dir), exit_with(128 + SIGABRT));
  CHECK(!std::filesystem::is_empty(dir.path()));

  CHECK_EXIT(run_with_core_files(job.ignoring(SIGABRT), dir), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
