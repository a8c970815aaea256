// Re-entrancy: inside a job that holds a lock, redlock-run with the same NAME joins its lease.
#include <doctest/doctest.h>

#include <sstream>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/servers/quorum.h"

namespace redlock::test {
namespace {

/// Prints the lock token and the fencing token that a job receives.
constexpr const char* kPrintTokens = "echo $REDLOCK_TOKEN $REDLOCK_FENCE";

TEST_CASE("a nested run shares the outer lease and does not release it") {
  for (const std::size_t servers : {std::size_t{1}, std::size_t{5}}) {
    CAPTURE(servers);
    Quorum quorum(servers);
    const std::string inner =
        binary() + " -w 60s job -- sh -c 'echo $REDLOCK_TOKEN $REDLOCK_FENCE'";
    const ProcessResult result = redlock(quorum, {"job", "sh", "-c",
                                                  "echo $REDLOCK_TOKEN $REDLOCK_FENCE; " + inner +
                                                      " && " + inner + " && exit 9"})
                                     .env("REDLOCK_RUN_REDIS",
                                          [&quorum] {
                                            std::string urls;
                                            for (std::size_t i = 0; i < quorum.size(); ++i)
                                              urls += quorum[i].url() + " ";
                                            return urls;
                                          }())
                                     .run();
    CHECK_EXIT(result, exit_with(9));
    const std::string first = result.out.substr(0, result.out.find('\n') + 1);
    CHECK(first.size() > 40);
    CHECK(result.out == first + first + first);
    CHECK(result.err.empty());
    CHECK(quorum.only_records_left());
  }
}

TEST_CASE("an occurrence runs in the environment of a run that has ended, as at(1) keeps it") {
  RedisServer server;
  std::istringstream variables(redlock(server, {"job", "env"}).run().out);
  Launch later = redlock(server, {"--once-for", "x", "job", "echo", "ran"});
  for (std::string name, value;
       std::getline(variables, name, '=') && std::getline(variables, value);) {
    if (name.starts_with("REDLOCK_")) later.env(name, value);
  }
  server.set_px(kJobKey, "somebody", 600'000);
  CHECK_REFUSED(later.run());
  server.del(kJobKey);
  const ProcessResult result = later.run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out == "ran\n");
}

TEST_CASE("COMMAND receives TERM exactly once through nested runs") {
  RedisServer server;
  const TempDir dir;
  const std::string signals = dir.file("signals");
  Run run = redlock(server, {"a", binary(), "b", binary(), "c", probe(), "count", signals, "15",
                             "touch", dir.file("in"), "await", dir.file("go"), "exit", "7"})
                .env("REDLOCK_RUN_REDIS", server.url())
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  run.signal(SIGTERM);
  CHECK(wait_until([&signals] { return !read_file(signals).empty(); }));
  CHECK(holds_for(milliseconds(200), [&signals] { return read_file(signals) == "15\n"; }));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(7));
}

TEST_CASE("a nested run joins the outer lease across intermediate runs with other locks") {
  RedisServer server;
  const std::string run = binary() + " -n ";
  const ProcessResult result =
      redlock(server, {"a", "sh", "-c",
                       run + "b -- " + run + "c -- " + run + "a -- " + run +
                           "b -- sh -c 'echo $REDLOCK_NAME; exit 9'"})
          .env("REDLOCK_RUN_REDIS", server.url())
          .run();
  CHECK_EXIT(result, exit_with(9));
  CHECK(result.out == "b\n");
  CHECK(only_records_left(server));
}

TEST_CASE("a nested run joins the outer lease across a same-named lock on other servers") {
  RedisServer one;
  RedisServer two;
  const std::string run = binary() + " -n -r ";
  const ProcessResult result =
      redlock(one, {"a", "sh", "-c",
                    run + two.url() + " a -- " + run + one.url() + " a -- " + run + two.url() +
                        " a -- sh -c 'echo $REDLOCK_NAME; exit 9'"})
          .run();
  CHECK_EXIT(result, exit_with(9));
  CHECK(result.out == "a\n");
  CHECK(only_records_left(one));
  CHECK(only_records_left(two));
}

TEST_CASE("the outer lease is held until a nested run that has left the session exits") {
  RedisServer server;
  const TempDir dir;
  const std::string inner = "setsid " + binary() + " job " + probe() + " touch " + dir.file("in") +
                            " await " + dir.file("go");
  Run run = redlock(server, {"--ttl", "1h", "job", "sh", "-c",
                             inner + " & until [ -e " + dir.file("in") + " ]; do sleep 0.01; done"})
                .env("REDLOCK_RUN_REDIS", server.url())
                .start();
  REQUIRE(wait_until([&] { return contains(run.err(), "COMMAND has ended, but processes"); }));
  CHECK(contains(run.err(), "redlock-joined"));
  CHECK_EXIT(redlock(server, {"job", "true"}).run(), exit_with(75));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(only_records_left(server));
}

TEST_CASE("a stale inherited token is detected and the lock is acquired normally") {
  RedisServer server;
  const TempDir dir;
  const std::string save_env = "env | grep ^REDLOCK_ > " + dir.file("env");
  CHECK_EXIT(redlock(server, {"job", "sh", "-c", save_env}).run(), exit_with(0));
  const std::string again = "set -a; . " + dir.file("env") + "; exec " + binary() + " -r " +
                            server.url() + " job sh -c '" + kPrintTokens + "'";
  const ProcessResult result = Launch({"sh", "-c", again}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.out, ".1@"));
  CHECK(result.err.empty());

  server.set_px(kJobKey, "somebody", 60'000);
  const ProcessResult held = Launch({"sh", "-c", again}).run();
  CHECK_REFUSED(held);
  CHECK(server.get(kJobKey) == "somebody");
}

TEST_CASE("a run outside the job cannot join the lease by copying the job's environment") {
  RedisServer server;
  const TempDir dir;
  const std::string save_env = "env | grep ^REDLOCK_ > " + dir.file("new") + "; mv " +
                               dir.file("new") + " " + dir.file("env") + "; exec " + probe() +
                               " await " + dir.file("go");
  Run run = redlock(server, {"job", "sh", "-c", save_env}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("env")); }));
  const std::string again =
      "set -a; . " + dir.file("env") + "; exec " + binary() + " -r " + server.url() + " job true";
  CHECK_EXIT(Launch({"sh", "-c", again}).run(), exit_with(75));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("losing the lease also kills the nested job") {
  RedisServer server;
  const TempDir dir;
  const std::string inner = binary() + " --ttl 30s job -- " + probe() + " touch " + dir.file("in") +
                            " await /never; exec sleep 60";  // until the outer run detects it
  Run run =
      redlock(server, {"--ttl", "2s", "--leftover", "release", "job", "setsid", "sh", "-c", inner})
          .env("REDLOCK_RUN_REDIS", server.url())
          .start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  server.set_px(kJobKey, "somebody", 60'000);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(server.get(kJobKey) == "somebody");
}

}  // namespace
}  // namespace redlock::test
