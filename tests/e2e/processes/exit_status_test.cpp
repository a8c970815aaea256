// Propagation of COMMAND's exit status or terminating signal.
#include <doctest/doctest.h>
#include <signal.h>

#include <filesystem>

#include "support/program/lock_run.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

/// Runs each script with `sh -c` under its own lock, in batches, and checks the expected exit.
void check_scripts(const std::vector<std::pair<std::string, std::string>>& expectations) {
  constexpr std::size_t kBatchSize = 4;
  RedisServer server;
  for (std::size_t first = 0; first < expectations.size(); first += kBatchSize) {
    std::vector<Run> runs;
    const std::size_t end = std::min(first + kBatchSize, expectations.size());
    for (std::size_t i = first; i < end; ++i) {
      runs.push_back(
          redlock(server, {"job-" + std::to_string(i), "sh", "-c", expectations[i].first}).start());
    }
    for (std::size_t i = first; i < end; ++i) {
      CAPTURE(expectations[i].first);
      const ProcessResult& result = runs[i - first].wait();
      CHECK_EXIT(result, expectations[i].second);
      const bool is_reported =
          !result.termination.starts_with("exit") && result.termination != killed_by(SIGPIPE);
      CHECK(std::ranges::count(result.err, '\n') == (is_reported ? 1 : 0));
      CHECK(contains(result.err, "COMMAND was " + phrase::kTerminatedBy + "SIG") == is_reported);
      CHECK(!result.dumped_core);
    }
  }
  CHECK(only_records_left(server));
}

TEST_CASE("COMMAND's exit status is propagated, including values that redlock-run also uses") {
  std::vector<std::pair<std::string, std::string>> expectations;
  for (const int code : {0, 1, 2, 64, 69, 75, 77, 78, 122, 123, 124, 126, 127, 128, 143, 255}) {
    expectations.emplace_back("exit " + std::to_string(code), exit_with(code));
  }
  check_scripts(expectations);
}

TEST_CASE("the guard stops a job without allocating memory") {
  RedisServer server;
  CHECK_EXIT(redlock(server, {"--max-run", "500ms", "-k", "200ms", "job", "sh", "-c",
                              "trap '' TERM; sleep 60 & sleep 60"})
                 .env("LD_PRELOAD", RR_GUARD_WITHOUT_MALLOC)
                 .run(),
             exit_with(124));
}

TEST_CASE("every signal that terminates COMMAND is re-raised without a core dump") {
  std::vector<std::pair<std::string, std::string>> expectations;
  for (int number = 1; number <= SIGRTMAX; ++number) {
    switch (number) {
      case SIGCHLD:
      case SIGCONT:
      case SIGURG:
      case SIGWINCH:
      case SIGSTOP:
      case SIGTSTP:
      case SIGTTIN:
      case SIGTTOU:
      case 32:  // reserved by the C library
      case 33:
        continue;
      default:
        expectations.emplace_back("kill -" + std::to_string(number) + " $$", killed_by(number));
    }
  }
  check_scripts(expectations);
}

TEST_CASE("re-raising a signal that dumps core leaves no core file") {
  RedisServer server;
  const TempDir dir;
  for (const std::string name : {"SEGV", "ABRT", "QUIT"}) {
    const std::string script = "ulimit -c 0; kill -" + name + " $$";
    const ProcessResult result =
        redlock(server, {"job", "sh", "-c", script}).cwd(dir.path()).core_files_allowed().run();
    CHECK(result.termination.find("signal ") == 0);
    CHECK(!result.dumped_core);
  }
  CHECK(std::filesystem::is_empty(dir.path()));
}

TEST_CASE("a shell reports 128 + N if COMMAND is terminated by signal N") {
  RedisServer server;
  const ProcessResult result = Launch({"sh", "-c", "\"$@\"; echo $?", "sh", binary(), "-r",
                                       server.url(), "job", "sh", "-c", "kill -TERM $$"})
                                   .run();
  CHECK(result.out == "143\n");
}

/// Checks that a failed start exits with `code`, names `command` and releases the lock.
void check_not_started(const std::string& command, int code) {
  CAPTURE(command);
  RedisServer server;
  const ProcessResult result = redlock(server, {"--ttl", "60s", "job", command}).run();
  CHECK_EXIT(result, exit_with(code));
  CHECK(result.err.find("redlock-run: ") == 0);
  CHECK(contains(result.err, command));
  CHECK(result.out == "");
  CHECK(only_records_left(server));
}

TEST_CASE("a missing command exits 127 and leaves no lock") {
  check_not_started("no-such-command-anywhere", 127);
  check_not_started("/no/such/path", 127);
}

TEST_CASE("a non-executable command exits 126 and leaves no lock") {
  const TempDir dir;
  check_not_started(dir.write("script", "#!/bin/sh\n", 0644), 126);
  check_not_started(dir.path(), 126);
  check_not_started(dir.write("file", "", 0644) + "/below", 126);
}

TEST_CASE("a failure that only exec detects exits 126 and releases the lock immediately") {
  const TempDir dir;
  // A script that is its own interpreter.
  check_not_started(dir.write("script", "#!" + dir.file("script") + "\n", 0755), 126);
}

TEST_CASE("a script with a missing interpreter exits 127, and the error names that cause") {
  const TempDir dir;
  const std::string script = dir.write("script", "#!/no/such/interpreter\n", 0755);
  check_not_started(script, 127);
  RedisServer server;
  CHECK(contains(redlock(server, {"job", script}).run().err, "interpreter"));
}

TEST_CASE("a symbolic link loop exits 126") {
  const TempDir dir;
  std::filesystem::create_symlink(dir.file("loop"), dir.file("loop"));
  check_not_started(dir.file("loop"), 126);
}

TEST_CASE("a script without a shebang line runs in the shell, as with execvp") {
  const TempDir dir;
  RedisServer server;
  CHECK_EXIT(redlock(server, {"job", dir.write("script", "exit 11\n", 0755)}).run(), exit_with(11));
}

TEST_CASE("a relative path is resolved from the caller's directory") {
  const TempDir dir;
  dir.write("script", "#!/bin/sh\nexit 11\n", 0755);
  RedisServer server;
  CHECK_EXIT(redlock(server, {"job", "./script"}).cwd(dir.path()).run(), exit_with(11));
}

TEST_CASE("a daemon that left the job's session does not keep the lock") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run =
      probe_job(server, {}, {"spawn", "daemon", log, "a", "await", log, "exit", "11"}).start();
  CHECK_EXIT(run.wait(), exit_with(11));
  CHECK(only_records_left(server));
}

}  // namespace
}  // namespace redlock::test
