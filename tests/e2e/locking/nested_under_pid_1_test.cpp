// Which runs join the lease of an outer run that is PID 1 of a container.
#include <doctest/doctest.h>
#include <signal.h>

#include <string>
#include <vector>

#include "e2e/pid_namespace.h"
#include "e2e/repeated_break.h"
#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// A job that saves its lock variables for other shells, and keeps running.
constexpr const char* kSaveVariables = R"(
  export -p | grep '^export REDLOCK_' > new
  mv new variables
  exec sleep 600)";

/// Containers of an ordinary user that share a server and a working directory. Their scripts call
/// ./redlock-run, because an outer run is recognized only under that process name.
struct Containers {
  /// Runs the shell script `entry` as PID 1, and then replaces it with a run of the script `job`.
  Launch launch(const std::vector<std::string>& options, const std::string& job,
                const std::string& entry = "") const {
    return user.launch({"sh", "-c", entry + "\nexec ./redlock-run \"$@\"", "sh"})
        .args(options)
        .args({"job", "sh", "-c", job})
        .env("REDLOCK_RUN_REDIS", server.url())
        .env("REDLOCK_RUN_TTL", "1h")
        .cwd(user.file("."))
        .under(kAsInit);
  }

  bool has_file(const std::string& name) const { return exists(user.file(name)); }
  bool has_waiter() { return server.exists("{lock:job}:waiters"); }

  RedisServer server;
  const Unprivileged user;
};

TEST_CASE("a nested run joins the lease of PID 1") {
  SKIP_UNLESS(is_privileged());
  for (const std::string options :
       {"", "-q -E 0", "other -- ./redlock-run", "job -- ./redlock-run", "-w inf"}) {
    CAPTURE(options);
    Containers containers;
    const std::string job = "printenv REDLOCK_TOKEN > token; ./redlock-run " + options +
                            " job -- printenv REDLOCK_TOKEN";

    const ProcessResult result = containers.launch({"--once-for", "x"}, job).run();

    CHECK_EXIT(result, exit_with(0));
    CHECK(result.out == read_file(containers.user.file("token")));
    CHECK(result.err == "");
    CHECK(!containers.server.exists(kJobKey));
  }
}

TEST_CASE("PID 1 shares its slot with a detached nested run, and waits for it") {
  SKIP_UNLESS(is_privileged());
  const Containers containers;
  // The nested run starts only after its parent has exited.
  const std::string job = R"(
    printenv REDLOCK_SLOT > outer
    setsid -f sh -c '
      until [ -e orphaned ]; do sleep 0.02; done
      exec ./redlock-run --slots 2 job -c "
        printenv REDLOCK_SLOT > nested
        until [ -e go ]; do sleep 0.02; done
        echo finished"'
    touch orphaned
    until [ -s nested ]; do sleep 0.02; done)";

  Run run = containers.launch({"--slots", "2"}, job).start();
  run.run_until([&] { return contains(run.err(), "redlock-joined"); });
  CHECK(read_file(containers.user.file("nested")) == read_file(containers.user.file("outer")));

  touch(containers.user.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(run.out() == "finished\n");
}

TEST_CASE("a daemon that PID 1 has adopted cannot join the lease with a copy of the token") {
  SKIP_UNLESS(is_privileged());
  Containers containers;
  // The second attempt has a guard among its ancestors, but not that of PID 1.
  const std::string entry = R"(
    setsid -f sh -c '
      until [ -e variables ]; do sleep 0.02; done
      . ./variables
      ./redlock-run job touch overlap; echo $?
      ./redlock-run other -- ./redlock-run job touch overlap; echo $?
      exec ./redlock-run -w inf job touch overlap')";

  Run run = containers.launch({}, kSaveVariables, entry).start();
  run.run_until([&] { return containers.has_waiter() || containers.has_file("overlap"); });

  CHECK_SAFETY(!containers.has_file("overlap"));
  CHECK(run.out() == "75\n75\n");
}

TEST_CASE("PID 1 of a restarted container does not join the lease in its saved variables") {
  SKIP_UNLESS(is_privileged());
  Containers containers;
  Run killed = containers.launch({}, kSaveVariables).start();
  killed.run_until([&] { return containers.has_file("variables"); });
  ::kill(children_of(killed.pid()).at(0), SIGKILL);
  killed.wait();
  const std::string old_token = containers.server.get(kJobKey).value();

  Run restarted =
      containers.launch({"-w", "inf"}, "printenv REDLOCK_TOKEN", ". ./variables").start();
  REQUIRE(wait_until([&] { return containers.has_waiter() || restarted.ended(); }));
  CHECK_SAFETY(restarted.out().empty());

  CHECK_EXIT(break_twice(redlock(containers.server, {"--break", "--yes", "job"})), exit_with(0));
  CHECK_EXIT(restarted.wait(), exit_with(0));
  CHECK(!restarted.out().empty());
  CHECK(restarted.out() != old_token + "\n");
}

}  // namespace
}  // namespace redlock::test
