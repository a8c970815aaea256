// COMMAND's environment, and the secrets that must be hidden from it and from other processes.
#include <doctest/doctest.h>

#include <chrono>
#include <regex>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

constexpr const char* kSecret = "s3cret-pass";

/// COMMAND's environment, one variable per line.
std::string environment_of(const Launch& launch) {
  const ProcessResult result = launch.run();
  CHECK_EXIT(result, exit_with(0));
  return "\n" + result.out;
}

/// The fencing token that one run gets.
unsigned long long fence(const RedisServer& server) {
  const ProcessResult result = redlock(server, {"job", "sh", "-c", "echo $REDLOCK_FENCE"}).run();
  CHECK_EXIT(result, exit_with(0));
  return std::stoull(result.out);
}

unsigned long long wall_clock_ms() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<unsigned long long>(
      std::chrono::duration_cast<milliseconds>(since_epoch).count());
}

TEST_CASE("COMMAND receives the lock's name, key, token, fencing token and TTL") {
  RedisServer server;
  const TempDir dir;
  Run run = redlock(server, {"--ttl", "20s", "a job", "sh", "-c",
                             "env; touch " + dir.file("in") + "; until [ -e " + dir.file("go") +
                                 " ]; do sleep 0.02; done"})
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const std::string env = "\n" + run.out();
  CAPTURE(env);
  CHECK(contains(env, "\nREDLOCK_NAME=a job\n"));
  CHECK(contains(env, "\nREDLOCK_KEY=lock:a job\n"));
  CHECK(contains(env, "\nREDLOCK_TTL_MS=20000\n"));
  CHECK(contains(env, "\nREDLOCK_TOKEN=" + server.get("lock:a job").value_or("?") + "\n"));
  CHECK(contains(env, "\nREDLOCK_FENCE=" + server.get("{lock:a job}:fence").value_or("?") + "\n"));
  CHECK(!contains(env, "\nREDLOCK_SLOT="));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("the token contains the run ID, attempt, host, pid and start time") {
  RedisServer server;
  const ProcessResult result = redlock(server, {"job", "sh", "-c", "echo $REDLOCK_TOKEN"}).run();
  CHECK(std::regex_match(result.out, std::regex("[0-9a-f]{32}\\.[0-9]+@[^:]+:[0-9]+:[0-9]+\n")));
  const ProcessResult again = redlock(server, {"job", "sh", "-c", "echo $REDLOCK_TOKEN"}).run();
  CHECK(result.out.substr(0, 32) != again.out.substr(0, 32));
}

TEST_CASE("the fencing token increases with every run, even after the server loses all data") {
  RedisServer server;
  unsigned long long last = wall_clock_ms() - 60'000;  // the clock is the token's lower bound
  for (int round = 0; round < 5; ++round) {
    const unsigned long long next = fence(server);
    CHECK(next > last);
    last = next;
  }
  sleep_for(milliseconds(20));
  server.command({"FLUSHALL"});
  CHECK(fence(server) > last);
}

TEST_CASE("the fencing token continues from a counter that is ahead of the clock") {
  RedisServer server;
  server.set(kJobFence, "9000000000000000");
  CHECK(fence(server) == 9000000000000001ULL);
  CHECK(fence(server) == 9000000000000002ULL);
}

TEST_CASE("the service manager's notification variables are removed and others are preserved") {
  RedisServer server;
  const std::string env = environment_of(redlock(server, {"job", "env"})
                                             .env("NOTIFY_SOCKET", "/run/none")
                                             .env("WATCHDOG_USEC", "1000000")
                                             .env("WATCHDOG_PID", "1")
                                             .env("LISTEN_FDS", "1")
                                             .env("EMPTY", "")
                                             .env("ODD", "a=b c\"'"));
  CHECK(!contains(env, "NOTIFY_SOCKET"));
  CHECK(!contains(env, "WATCHDOG_"));
  CHECK(contains(env, "\nLISTEN_FDS=1\n"));
  CHECK(contains(env, "\nEMPTY=\n"));
  CHECK(contains(env, "\nODD=a=b c\"'\n"));
}

TEST_CASE("--notify child passes the service manager's variables to COMMAND") {
  RedisServer server;
  const auto with = [&server](const std::string& mode, const std::string& pid) {
    return environment_of(redlock(server, {"--notify", mode, "job", "env"})
                              .env("NOTIFY_SOCKET", "/run/none")
                              .env("WATCHDOG_USEC", "1000000")
                              .env("WATCHDOG_PID", pid));
  };
  const std::string env = with("child", "1");
  CHECK(contains(env, "\nNOTIFY_SOCKET=/run/none\n"));
  CHECK(contains(env, "\nWATCHDOG_USEC=1000000\n"));
  CHECK(contains(env, "\nWATCHDOG_PID=1\n"));
  CHECK(!contains(with("off", "1"), "NOTIFY_SOCKET"));
  CHECK(!contains(with("self", "1"), "WATCHDOG"));
  // A WATCHDOG_PID that refers to the runner is removed.
  const std::vector<std::string> rest{
      binary(),   "-r",    server.url(),
      "--notify", "child", "job",
      "sh",       "-c",    "test $NOTIFY_SOCKET = s && test -z \"$WATCHDOG_PID\""};
  CHECK_EXIT(Launch({"sh", "-c", "export NOTIFY_SOCKET=s WATCHDOG_PID=$$; exec \"$@\"", "sh"})
                 .args(rest)
                 .run(),
             exit_with(0));
}

TEST_CASE("LISTEN_PID is set to COMMAND's pid only if it referred to the runner") {
  RedisServer server;
  const std::vector<std::string> rest{binary(), "-r", server.url(),           "job",
                                      "sh",     "-c", "test $LISTEN_PID = $$"};
  CHECK_EXIT(Launch({"sh", "-c", "export LISTEN_PID=$$; exec \"$@\"", "sh"}).args(rest).run(),
             exit_with(0));
  CHECK_EXIT(Launch({"sh", "-c", "export LISTEN_PID=1; exec \"$@\"", "sh"}).args(rest).run(),
             exit_with(1));
}

TEST_CASE("REDLOCK_RUN_PASSWORD is used and removed from COMMAND's environment") {
  RedisServer server({{}, kSecret, 0});
  const std::string env =
      environment_of(redlock(server, {"job", "env"}).env("REDLOCK_RUN_PASSWORD", kSecret));
  CHECK(contains(env, "\nREDLOCK_NAME=job\n"));
  CHECK(!contains(env, "REDLOCK_RUN_PASSWORD"));
  CHECK(!contains(env, kSecret));
}

TEST_CASE("REDISCLI_AUTH is used and passed to COMMAND") {
  RedisServer server({{}, kSecret, 0});
  const std::string env =
      environment_of(redlock(server, {"job", "env"}).env("REDISCLI_AUTH", kSecret));
  CHECK(contains(env, "\nREDISCLI_AUTH=" + std::string(kSecret) + "\n"));
}

TEST_CASE("COMMAND receives REDLOCK_RUN_REDIS with the password removed") {
  RedisServer server({{}, kSecret, 0});
  const std::string env = environment_of(
      redlock({"job", "env"}).env("REDLOCK_RUN_REDIS", server.url(std::string(":") + kSecret)));
  CHECK(!contains(env, kSecret));
  CHECK(contains(env, "\nREDLOCK_RUN_REDIS=redis://"));
  CHECK(contains(env, "127.0.0.1:" + std::to_string(server.port())));
}

TEST_CASE("no password appears in the cmdline or environ of runner, guard or COMMAND") {
  SKIP_UNLESS(can_inspect_runner());
  RedisServer server({{}, kSecret, 0});
  const std::string url = server.url(std::string("default:") + kSecret);
  const TempDir dir;
  const auto check_clean = [&dir](Launch launch) {
    const std::string go = dir.file("go");
    Run run = launch.args({"job", probe(), "await", go}).start();
    const pid_t command = run.command();
    for (const pid_t pid : {run.pid(), run.guard(), command}) {
      CAPTURE(proc_file(pid, "comm"));
      // cmdline is briefly empty during exec.
      CHECK(wait_until([pid] { return !proc_file(pid, "cmdline").empty(); }));
      CHECK(!contains(proc_file(pid, "cmdline"), kSecret));
      CHECK(!contains(proc_file(pid, "environ"), kSecret));
    }
    touch(go);
    CHECK_EXIT(run.wait(), exit_with(0));
    std::remove(go.c_str());
  };
  check_clean(redlock({"-r", url}));
  check_clean(redlock({"--redis=" + url}));
  check_clean(redlock({}).env("REDLOCK_RUN_REDIS", url));
  check_clean(redlock(server, {}).env("REDLOCK_RUN_PASSWORD", kSecret));
}

TEST_CASE("runner and guard have distinct process names") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {}, {"await", dir.file("go")}).start();
  CHECK(process_stat(run.guard())->name == "redlock-guard");
  CHECK(process_stat(run.pid())->name == "redlock-run");
  // Otherwise `pkill -f redlock-run` would kill both, leaving no process to stop COMMAND.
  CHECK(wait_until([&run] {
    return std::string(proc_file(run.guard(), "cmdline").c_str()) == "redlock-guard";
  }));
  CHECK(!contains(proc_file(run.guard(), "cmdline"), "redlock-run"));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("variables cannot break a lock") {
  RedisServer server;
  server.set(kJobKey, "another program");

  const ProcessResult result =
      redlock(server, {"job"}).env("REDLOCK_RUN_BREAK", "1").env("REDLOCK_RUN_YES", "1").run();
  CHECK_EXIT(result, exit_with(64));
  CHECK(contains(result.err, "REDLOCK_RUN_BREAK: not supported as a variable"));
  CHECK(server.exists(kJobKey));
}

TEST_CASE("an unknown variable causes a warning, and a blank REDLOCK_RUN_REDIS a usage error") {
  RedisServer server;
  const ProcessResult unknown =
      redlock(server, {"job", "true"}).env("REDLOCK_RUN_COLOR", "5s").run();
  CHECK_EXIT(unknown, exit_with(0));
  CHECK(contains(unknown.err, "REDLOCK_RUN_COLOR: " + phrase::kUnknownVariable));
  const ProcessResult known = redlock(server, {"job", "true"})
                                  .env("REDLOCK_RUN_KILL_AFTER", "1s")
                                  .env("REDLOCK_RUN_PASSWORD", "")
                                  .run();
  CHECK_EXIT(known, exit_with(0));
  CHECK(known.err == "");
  const ProcessResult empty = redlock({"job", "true"}).env("REDLOCK_RUN_REDIS", " ").run();
  CHECK_EXIT(empty, exit_with(64));
  CHECK(contains(empty.err, "REDLOCK_RUN_REDIS: the URL is missing"));
}

}  // namespace
}  // namespace redlock::test
