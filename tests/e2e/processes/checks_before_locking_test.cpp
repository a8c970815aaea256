// The checks before a run requests the lock, and what -q prints about its input.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>

#include <ctime>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/runner/requirements.h"
#include "support/servers/quorum.h"
#include "support/system/hung_mount.h"

namespace redlock::test {
namespace {

/// A result file and a metrics file, for one run.
struct PreflightReports {
  TempDir dir;
  const std::string result = dir.write("result", R"({"outcome":"success"})");

  /// `launch` with both files.
  Launch of(Launch launch) const {
    return launch.env("REDLOCK_RUN_RESULT_FILE", result)
        .env("REDLOCK_RUN_METRICS_FILE", dir.file("metrics"));
  }
  void check(const std::string& outcome, int code) const {
    const auto json = nlohmann::json::parse(read_file(result));
    CHECK(json.value("outcome", "") == outcome);
    CHECK(json.value("exit_status", -1) == code);
    CHECK(contains(read_file(dir.file("metrics")),
                   "redlock_run_runs_total{name=\"job\",outcome=\"" + outcome + "\"} 1\n"));
  }
};

/// Checks the exit status and both report files; returns stderr.
std::string check_reported_exit(const Launch& launch, const std::string& outcome, int code) {
  const PreflightReports reports;
  const ProcessResult result = reports.of(launch).run();
  CHECK_EXIT(result, exit_with(code));
  reports.check(outcome, code);
  return result.err;
}

TEST_CASE("a COMMAND that cannot be executed is reported without acquiring the lock") {
  const TempDir dir;
  dir.write("plain", "#!/bin/sh\n", 0644);
  dir.write("orphan", "#! /no/such/interpreter -x\n", 0755);
  dir.write("nested", "#!" + dir.file("orphan"), 0755);
  dir.write("windows", "#!/bin/sh\r\n", 0755);
  dir.write("by-env", "#!/usr/bin/env no-such-interpreter\n", 0755);
  dir.write("denied", "#!" + dir.file("plain") + "\n", 0755);
  const struct {
    std::vector<std::string> command;
    int code;
    const char* reason;
  } rows[] = {{{"./missing"}, 127, "No such file"},
              {{"missing"}, 127, "not found in PATH"},
              {{"./plain"}, 126, "Permission denied"},
              {{"plain"}, 126, "Permission denied"},
              {{dir.path()}, 126, "Permission denied"},
              {{"./plain/below"}, 126, "Not a directory"},
              {{"./orphan"}, 127, "interpreter not found"},
              {{"orphan"}, 127, "interpreter not found"},
              {{"./nested"}, 127, "interpreter not found"},
              {{"./windows"}, 127, "Windows line endings"},
              {{"./by-env"}, 127, "interpreter not found"},
              {{"./denied"}, 126, "check the #! line"},
              {{"-c", "true"}, 127, "cannot run '/no/such/shell'"}};
  RedisServer server;
  for (const auto& row : rows) {
    for (const char* const wait : {"0", "inf"}) {
      CAPTURE(row.command);
      Launch launch = redlock(server, {"-q", "-E", "0", "-w", wait, "job"});
      launch.args(row.command).cwd(dir.path()).env("PATH", dir.path());
      launch.env("SHELL", "/no/such/shell");
      CHECK(contains(check_reported_exit(launch, "not_started", row.code), row.reason));
    }
  }
  CHECK(!server.exists(kJobFence));
}

TEST_CASE("a waiting run checks COMMAND again after the deployment that blocks it") {
  for (const bool is_paused : {false, true}) {
    for (const bool is_repaired : {true, false}) {
      CAPTURE(is_paused);
      CAPTURE(is_repaired);
      RedisServer server;
      const TempDir dir;
      const std::string job = dir.write("job", "#!/usr/bin/env interpreter\n", 0755);
      const Launch launch =
          redlock(server, {"-w", "60s", "--once-for", "x", "--attempts", "1", "job", job})
              .env("PATH", dir.path());
      if (is_paused) {
        CHECK_EXIT(redlock(server, {"--pause", "1h", "job"}).run(), exit_with(0));
      } else {
        server.set_px(kJobKey, "deployment", 600'000);
      }
      Run run = launch.start();
      run.run_until([&] { return contains(run.err(), "checking again"); });
      const auto repair = [&dir] { dir.write("interpreter", "#!/bin/sh\nexit 11\n", 0755); };
      if (is_repaired) repair();
      server.del(kJobKey);
      CHECK_EXIT(redlock(server, {"--resume", "job"}).run(), exit_with(0));
      CHECK_EXIT(run.wait(), exit_with(is_repaired ? 11 : 127));
      // The only attempt is still available if COMMAND was not started.
      repair();
      CHECK_EXIT(launch.run(), exit_with(is_repaired ? 75 : 11));
    }
  }
}

TEST_CASE("the monitors report a new job that no host can execute") {
  for (const std::size_t servers : {1U, 3U}) {
    Quorum quorum(servers);
    const auto run = [&quorum](const std::vector<std::string>& args, int status) {
      const ProcessResult result = redlock(quorum, args).env("CRON_TZ", "UTC").run();
      CHECK_EXIT(result, exit_with(status));
      return result.out;
    };
    // Half a day from the nearest scheduled time.
    const std::string daily =
        "0 " + std::to_string((std::time(nullptr) / 3600 + 12) % 24) + " * * *";
    run({"--schedule", daily, "healthy", "true"}, 0);
    // Neither these runs nor that of one faulty host are failures of a job.
    run({"--schedule", daily, "--max-delay", "1h", "late", "./missing"}, 127);
    run({"--pause", "1h", "paused"}, 0);
    run({"--schedule", daily, "paused", "./missing"}, 127);
    run({"healthy", "./missing"}, 127);
    CHECK(!contains(run({"--history", "healthy"}, 0), "not started"));
    run({"--history", "--within", "1h"}, 0);
    run({"--history", "--overdue", "1h"}, 0);

    run({"plain", "./missing"}, 127);
    run({"converted", "true"}, 0);
    for (const char* const name : {"new", "new", "converted"})
      run({"--schedule", daily, name, "./missing"}, 127);
    const std::string within = run({"-q", "--history", "--within", "1h"}, 1);
    CHECK(contains(within, "new: " + phrase::kNoSuccessRecorded));
    CHECK(contains(within, "plain: " + phrase::kNoSuccessRecorded));
    // The success of "converted" has preceded its failure, and so does not clear it.
    const std::string overdue = run({"-q", "--history", "--overdue", "1h"}, 1);
    CHECK(std::ranges::count(overdue, '\n') == 2);
    for (const std::string name : {"new", "converted"}) {
      CHECK(contains(overdue, name + ": " + phrase::kOverdueBy));
      CHECK(run({"--schedule", daily, name, "echo", "ran"}, 0) == "ran\n");
    }
    run({"--history", "--overdue", "1h"}, 0);
  }
}

TEST_CASE("the check of COMMAND accepts whatever exec accepts") {
  const TempDir first;
  const TempDir last;
  first.write("plain", "", 0644);
  first.write("orphan", "#!/no/such/interpreter\n", 0755);
  std::filesystem::create_directory(first.file("directory"));
  for (const char* const name : {"plain", "orphan", "directory"}) last.write(name, "exit 11", 0755);
  last.write("blank", "#! \nexit 11", 0755);
  last.write("long", "#!" + std::string(200, '/') + "bin/sh\nexit 11", 0755);
  last.write("argument", "#!\t/bin/sh\t-e \nexit 11", 0755);
  last.write("relative", "#!argument\n", 0755);
  last.write("by-env", "#!/usr/bin/env plain \n", 0755);
  last.write("split", "#!/usr/bin/env -S A=1 plain\n", 0755);
  RedisServer server;
  for (const std::string command : {"plain", "orphan", "directory", "blank", "long", "argument",
                                    "relative", "by-env", "split", "/dev/fd/7"}) {
    CAPTURE(command);
    const UniqueFd script(::open(last.file("argument").c_str(), O_RDONLY | O_CLOEXEC));
    // The empty element is the working directory.
    const std::string path = "/no/such:" + first.file("plain") + ":" + first.path() + ":";
    CHECK_EXIT(redlock(server, {"job", command})
                   .cwd(last.path())
                   .env("PATH", path)
                   .descriptor(7, script.get())
                   .run(),
               exit_with(11));
  }
  CHECK_EXIT(redlock(server, {"job", "true"}).without_env("PATH").run(), exit_with(0));
}

TEST_CASE("a COMMAND on a hung file system neither blocks a skip nor keeps its output open") {
  SKIP_UNLESS(can_mount_fuse());
  RedisServer server;
  server.set_px(kJobKey, "somebody", 600'000);
  const HungMount hung;
  for (const char* const wait : {"0", "100ms"}) {
    Pipe output;
    CHECK_EXIT(redlock(server, {"-w", wait, "job", hung.file("command")})
                   .descriptor(1, output.writer.get())
                   .descriptor(7, output.writer.get())
                   .run(),
               exit_with(75));
    output.writer.reset();
    pollfd closed{output.reader.get(), POLLIN, 0};
    CHECK(wait_until([&] { return ::poll(&closed, 1, 0) == 1; }));
  }
}

TEST_CASE("a done occurrence exits with 0 on a host that cannot execute COMMAND") {
  for (const std::size_t servers : {1U, 3U}) {
    Quorum quorum(servers);
    const auto launch = [&quorum](const char* id, const char* command) {
      return redlock(quorum, {"--connect-timeout", "2s", "--once-for", id, "job", command});
    };
    CHECK_EXIT(launch("done", "true").run(), exit_with(0));
    CHECK_EXIT(launch("failed", "false").run(), exit_with(1));
    // One copy of the success is enough.
    quorum.each(1, servers, [](RedisServer& server) { server.command({"FLUSHALL"}); });
    const auto fence = quorum.values(kJobFence);
    const std::string err = check_reported_exit(launch("done", "./missing"), "already_done", 0);
    CHECK(contains(err, phrase::kAlreadyDone + ": occurrence 'done' ran on "));
    CHECK(contains(err, "cannot run './missing'"));
    CHECK(launch("done", "./missing").env("REDLOCK_RUN_QUIET", "1").run().err == "");
    check_reported_exit(launch("failed", "./missing"), "not_started", 127);
    check_reported_exit(launch("new", "./missing"), "not_started", 127);
    CHECK(quorum.values(kJobFence) == fence);
    quorum[0].stop();
    CHECK(contains(check_reported_exit(launch("done", "./missing"), "not_started", 127),
                   "cannot run './missing'"));
  }
}

TEST_CASE("TERM ends the search for a done occurrence, and the exec failure is reported") {
  RedisServer server;
  server.pause();
  const PreflightReports reports;
  Run run =
      reports
          .of(redlock(server, {"--connect-timeout", "60s", "--once-for", "x", "job", "./missing"}))
          .start();
  // Signals are blocked before the first child is created.
  REQUIRE(wait_until([&] { return !children_of(run.pid()).empty(); }));
  run.signal(SIGTERM);
  // The signal may also arrive during the check of COMMAND, which then has no result.
  const bool interrupted = run.wait().termination == killed_by(SIGTERM);
  reports.check(interrupted ? "interrupted" : "not_started", interrupted ? 143 : 127);
}

TEST_CASE("a run that ends before it requests the lock updates the result file and the metrics") {
  RedisServer server;
  const auto with = [&server](std::vector<std::string> options) {
    return redlock(server, options).args({"job", "true"});
  };
  check_reported_exit(
      redlock({"-r", "rediss://" + server.name(), "--cacert", "/no/such", "job", "true"}),
      "misconfigured", 78);
  check_reported_exit(with({"--cgroup", "/no/such"}), "misconfigured", 78);
  check_reported_exit(with({"--password-file", "/no/such"}), "misconfigured", 78);
  check_reported_exit(with({"--schedule", "never"}), "misconfigured", 64);

  const PreflightReports nested;
  CHECK_EXIT(redlock(server, {"job", binary(), "-r", server.url(), "--result-file", nested.result,
                              "--metrics-file", nested.dir.file("metrics"), "--once-for", "x",
                              "job", "true"})
                 .run(),
             exit_with(64));
  nested.check("misconfigured", 64);
}

TEST_CASE("a mistyped action and a failed inspection leave the report files alone") {
  const PreflightReports reports;
  const Launch launch = reports.of(redlock({"-r", "unix:///nowhere"}));
  CHECK_EXIT(Launch(launch).args({"status", "job"}).run(), exit_with(127));
  CHECK_EXIT(Launch(launch).args({"--status", "job", "--schedule", "never"}).run(), exit_with(64));
  CHECK(!exists(reports.dir.file("metrics")));
}

TEST_CASE("a run that cannot allocate its resources updates the result file and the metrics") {
  SKIP_UNLESS(has_program("strace", "strace"));
  SKIP_UNLESS(can_inspect_runner());
  RedisServer server;
  const TempDir dir;
  const Launch launch = under_strace(redlock(server, {"job", "true"}), dir.file("strace"),
                                     {"-e", "inject=signalfd4:error=EMFILE"});
  CHECK(contains(check_reported_exit(launch, "not_started", 71), "see ulimit -n"));
}

TEST_CASE("-q prints a report file that cannot be written") {
  RedisServer server;
  for (const char* const option : {"--result-file", "--metrics-file"}) {
    const ProcessResult result = redlock(server, {"-q", option, "/no/such", "job", "true"}).run();
    CHECK_EXIT(result, exit_with(0));
    CHECK(contains(result.err, phrase::kCannotWrite + "/no/such"));
  }
}

TEST_CASE("-q prints a --resume that may have left a pause, but not a routine pause or resume") {
  Quorum quorum(3);
  CHECK_EXIT(redlock(quorum, {"job", "true"}).run(), exit_with(0));
  CHECK(redlock(quorum, {"-q", "--pause", "inf", "job"}).run().err == "");
  CHECK(redlock(quorum, {"-q", "--resume", "job"}).run().err == "");
  quorum[2].stop();
  const ProcessResult result = redlock(quorum, {"-q", "--resume", "job"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.err, "repeat --resume"));
}

TEST_CASE("-q prints a --break that cannot be recorded") {
  RedisServer server;
  const TempDir dir;
  Run run =
      probe_job(server, {"--ttl", "3s"}, {"touch", dir.file("in"), "await", dir.file("never")})
          .start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  server.del(kJobHistory);
  server.command({"LPUSH", kJobHistory, "not a history"});
  const ProcessResult result = redlock(server, {"-q", "--break", "--yes", "job"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(contains(result.err, "cannot record the break"));
}

}  // namespace
}  // namespace redlock::test
