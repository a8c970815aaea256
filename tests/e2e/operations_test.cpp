// Runs the commands under OPERATIONS in redlock-run(1) verbatim.
#include <doctest/doctest.h>
#include <signal.h>

#include <string>
#include <vector>

#include "e2e/recipes_zone.h"
#include "support/document.h"
#include "support/lock_run.h"
#include "support/requirements.h"
#include "support/sandbox.h"

TEST_SUITE_BEGIN("recipes");

namespace redlock::test {
namespace {

/// Runs a block of commands that must all succeed, and returns its output.
std::string run_procedure(const Sandbox& sandbox, const std::string& block) {
  const ProcessResult result = sandbox.launch({"sh", "-ec", block}).run();
  CAPTURE(block);
  CHECK_EXIT(result, exit_with(0));
  return result.out;
}

TEST_CASE("operations: a job is checked, paused, resumed and retired") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  const std::vector<std::string> check = procedure("Check whether a job ran");
  const Launch job = sandbox.shell("redlock-run nightly true");
  CHECK_EXIT(sandbox.shell(check.at(1)).run(), exit_with(1));
  CHECK_EXIT(sandbox.shell(check.at(2)).run(), exit_with(1));
  CHECK_EXIT(sandbox.shell("redlock-run --schedule @daily nightly true").run(), exit_with(0));
  CHECK(contains(run_procedure(sandbox, check.at(0)), "  ok\n"));
  CHECK(run_procedure(sandbox, check.at(1)) == "");
  run_procedure(sandbox, check.at(2));
  CHECK(contains(run_procedure(sandbox, check.at(3)), "nightly: free"));

  run_procedure(sandbox, procedure("Pause and resume").at(0));
  CHECK_EXIT(job.run(), exit_with(75));
  run_procedure(sandbox, procedure("Pause and resume").at(1));
  CHECK_EXIT(job.run(), exit_with(0));

  run_procedure(sandbox, procedure("Upgrade a fleet").at(0));
  run_procedure(sandbox, procedure("Retire a job").at(0));
  CHECK(!contains(run_procedure(sandbox, "redlock-run --history"), "nightly"));
}

TEST_CASE("operations: a job is rerun after a failed occurrence and during a cooldown") {
  SKIP_UNLESS(is_privileged());
  const Sandbox sandbox(kGroupMember);
  sandbox.install_stub("/srv/report");
  const std::vector<std::string> rerun = procedure("Rerun a job");
  const std::string zone = "export TZ=" + NightlyZones().first_night() + "\n";
  const Launch failing = sandbox.shell(zone + "redlock-run --schedule '30 2 * * *' nightly false");
  CHECK_EXIT(failing.run(), exit_with(1));
  run_procedure(sandbox, rerun.at(1));
  CHECK_EXIT(failing.run(), exit_with(75));
  run_procedure(sandbox, zone + rerun.at(0));
  run_procedure(sandbox, zone + "redlock-run --schedule '30 2 * * *' nightly /srv/report");
  CHECK_EXIT(failing.run(), exit_with(0));

  run_procedure(sandbox, "redlock-run --once-per 1h nightly true");
  CHECK_EXIT(sandbox.shell(rerun.at(1)).run(), exit_with(75));
  run_procedure(sandbox, rerun.at(2));
  CHECK(sandbox.ran() == "nightly: report\nnightly: report\nnightly: report\n");
}

TEST_CASE("operations: jobs run at every step of a password rotation, which survives a restart") {
  SKIP_UNLESS(is_privileged());
  Sandbox sandbox("root");
  // CONFIG REWRITE requires a server with a configuration file.
  sandbox.server().stop();
  sandbox.write("/srv/redis.conf", "save ''\nrequirepass " + sandbox.password() + "\n");
  const Launch server = sandbox.launch({"redis-server", "/srv/redis.conf"});
  const Launch job = sandbox.shell("redlock-run -w 10s job true");
  const Launch job_with_old_password =
      Launch(job).env("REDLOCK_RUN_REDIS", "redis://:" + sandbox.password() + "@lock-server");
  Run first = server.start();
  CHECK_EXIT(job.run(), exit_with(0));
  for (const std::string& step : procedure("Rotate a password")) {
    CHECK_EXIT(job_with_old_password.run(), exit_with(0));
    run_procedure(sandbox, step);
    CHECK_EXIT(job.run(), exit_with(0));
  }
  CHECK_EXIT(job_with_old_password.run(), exit_with(77));

  first.signal(SIGTERM);
  CHECK_EXIT(first.wait(), exit_with(0));
  const Run second = server.start();
  CHECK_EXIT(job.run(), exit_with(0));
  CHECK_EXIT(job_with_old_password.run(), exit_with(77));
}

}  // namespace
}  // namespace redlock::test

TEST_SUITE_END();
