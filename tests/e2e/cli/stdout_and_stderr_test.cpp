// Output on stdout and stderr. A blocked stderr must never delay killing the job.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <sstream>

#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"

namespace redlock::test {
namespace {

/// Checks that every line starts with the program name.
void check_lines(const std::string& text) {
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    CAPTURE(line);
    CHECK(line.rfind("redlock-run: ", 0) == 0);
  }
}

std::size_t line_count(const std::string& text) {
  return static_cast<std::size_t>(std::count(text.begin(), text.end(), '\n'));
}

TEST_CASE("a run that succeeds writes nothing") {
  RedisServer server;
  const ProcessResult result = redlock(server, {"job", "true"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out == "");
  CHECK(result.err == "");
}

TEST_CASE("stdout and stderr contain only COMMAND's output") {
  RedisServer server;
  const ProcessResult result =
      redlock(server, {"job", "sh", "-c", "echo out; echo err >&2; exit 7"}).run();
  CHECK_EXIT(result, exit_with(7));
  CHECK(result.out == "out\n");
  CHECK(result.err == "err\n");
}

TEST_CASE("a held lock is reported in one line, which -q suppresses") {
  RedisServer server;
  server.set_px(kJobKey, "0123456789abcdef0123456789abcdef.1@web-07:4242:1700000000", 60'000);
  const ProcessResult normal = redlock(server, {"job", "true"}).run();
  CHECK_REFUSED(normal);
  CHECK(line_count(normal.err) == 1);
  check_lines(normal.err);
  const ProcessResult quiet = redlock(server, {"-q", "job", "true"}).run();
  CHECK_REFUSED(quiet);
  CHECK(quiet.err == "");
}

TEST_CASE("errors and lost leases are reported even with -q") {
  const ReservedPort port;
  const ProcessResult unreachable =
      redlock({"-q", "-r", "redis://127.0.0.1:" + std::to_string(port.number()), "job", "true"})
          .run();
  CHECK_EXIT(unreachable, exit_with(69));
  CHECK(unreachable.err != "");

  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {"-q", "--ttl", "3s"}, {"await", dir.file("never")}).start();
  REQUIRE(wait_until([&server] { return server.exists(kJobKey); }));
  REQUIRE(run.command() > 0);
  server.del(kJobKey);
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(run.err() != "");
}

TEST_CASE("-v logs state changes to stderr, each line prefixed with the program name") {
  RedisServer server;
  const ProcessResult result = redlock(server, {"-v", "job", "true"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.out == "");
  CHECK(line_count(result.err) >= 2);
  check_lines(result.err);
}

TEST_CASE("-vv never shows a password") {
  RedisServer server({{}, "s3cret", 0});
  const ProcessResult result = redlock({"-vv", "-r", server.url(":s3cret"), "job", "true"}).run();
  CHECK_EXIT(result, exit_with(0));
  CHECK(result.err != "");
  CHECK(!result.err.contains("s3cret"));
}

TEST_CASE("control characters of a name or holder do not reach the terminal") {
  RedisServer server;
  const std::string name = "a\033[31mb";
  server.set_px("lock:" + name, "holder\033[31m\nredlock-run: forged", 60'000);
  const ProcessResult result = redlock(server, {name, "true"}).run();
  CHECK_REFUSED(result);
  CHECK(line_count(result.err) == 1);
  CHECK(!result.err.contains('\033'));
}

/// Runs a job that floods stderr (`err`) and logs heartbeats, then pauses the server.
void check_fenced_with_stderr(int err) {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("log");
  Run run = probe_job(server, {"-vv", "--ttl", "3s"},
                      {"enter", log, "a", "chatter", "beat-forever", log, "a"})
                .descriptor(2, err)
                .start();
  REQUIRE(wait_until([&log] { return count(read_log(log), "beat", "a") > 0; }));
  CHECK(holds_for(milliseconds(2'500), [&run] { return !run.ended(); }));
  server.pause();
  const std::int64_t paused = boottime_ns();
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(last_activity_time(read_log(log), "a") < paused + 3'000'000'000);
  for (const pid_t pid : pids_of(read_log(log), "a")) CHECK(!is_running(pid));
}

TEST_CASE("a full stderr pipe delays neither renewals nor killing the job") {
  const Pipe pipe;
  check_fenced_with_stderr(pipe.writer.get());
}

TEST_CASE("the error that explains the end of a job is written once a full pipe is read") {
  for (const bool loses_lease : {false, true}) {
    RedisServer server;
    Pipe pipe;
    Run run =
        redlock(server, {"-q", "--ttl", "3s", "--max-run", loses_lease ? "0" : "1s", "job", "yes"})
            .descriptor(1, pipe.writer.get())
            .descriptor(2, pipe.writer.get())
            .start();
    pollfd writable{pipe.writer.get(), POLLOUT, 0};
    REQUIRE(wait_until([&] { return ::poll(&writable, 1, 0) == 0; }));
    pipe.writer.reset();
    if (loses_lease) server.del(kJobKey);
    // The end is recorded, and the lock released, without a reader.
    REQUIRE(wait_until([&] { return !contains(server.get(kJobHistory).value_or(""), "running"); }));
    CHECK(!server.exists(kJobKey));
    const bool is_explained =
        contains(drain(pipe.reader.get()), loses_lease ? "was deleted" : "(--max-run)");
    CHECK(is_explained);
    CHECK_EXIT(run.wait(), exit_with(loses_lease ? 122 : 124));
  }
}

TEST_CASE("a closed pipe ends COMMAND silently, unless that uses an attempt") {
  RedisServer server;
  Pipe pipe;
  pipe.reader.reset();
  const auto errors_with = [&](const std::vector<std::string>& options) {
    const ProcessResult result =
        redlock(server, options).args({"job", "yes"}).descriptor(1, pipe.writer.get()).run();
    CHECK_EXIT(result, killed_by(SIGPIPE));
    return result.err;
  };
  CHECK(errors_with({}) == "");
  CHECK(
      contains(errors_with({"-q", "--once-for", "x"}), "was " + phrase::kTerminatedBy + "SIGPIPE"));
}

TEST_CASE("stderr on a full disk delays neither renewals nor killing the job") {
  const UniqueFd full(::open("/dev/full", O_WRONLY | O_CLOEXEC));
  check_fenced_with_stderr(full.get());
}

TEST_CASE("an unwritable stderr does not change the exit status") {
  RedisServer server;
  Pipe broken;
  broken.reader.reset();
  const UniqueFd full(::open("/dev/full", O_WRONLY | O_CLOEXEC));
  for (const int err : {broken.writer.get(), full.get()}) {
    CHECK_EXIT(redlock(server, {"-v", "job", "sh", "-c", "exit 7"}).descriptor(2, err).run(),
               exit_with(7));
    server.set_px(kJobKey, "x", 60'000);
    CHECK_REFUSED(redlock(server, {"job", "true"}).descriptor(2, err).run());
    server.del(kJobKey);
  }
}

TEST_CASE("exceeding the file size limit on stderr does not affect the job") {
  RedisServer server;
  const TempDir dir;
  const ProcessResult result =
      redlock(server, {"-v", "job", "true"})
          .under({"sh", "-c", "ulimit -f 0; exec \"$@\" 2>> " + dir.file("log"), "sh"})
          .run();
  CHECK_EXIT(result, exit_with(0));
}

TEST_CASE("an inherited stderr is not switched to non-blocking") {
  RedisServer server;
  const Pipe pipe;
  CHECK_EXIT(redlock(server, {"-v", "job", "true"}).descriptor(2, pipe.writer.get()).run(),
             exit_with(0));
  CHECK((::fcntl(pipe.writer.get(), F_GETFL) & O_NONBLOCK) == 0);
}

TEST_CASE("a COMMAND that delegates its work, like ssh, causes one warning unless -q is given") {
  RedisServer server;
  const TempDir dir;
  const std::string client = dir.write("ssh", "#!/bin/sh\nexit 3\n", 0755);
  const ProcessResult warned = redlock(server, {"job", client, "db", "dump"}).run();
  CHECK_EXIT(warned, exit_with(3));
  CHECK(contains(warned.err, "'ssh' starts work outside this process tree"));
  CHECK(std::count(warned.err.begin(), warned.err.end(), '\n') == 1);
  CHECK(redlock(server, {"-q", "job", client, "db", "dump"}).run().err == "");
}

}  // namespace
}  // namespace redlock::test
