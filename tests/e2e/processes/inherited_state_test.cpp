// COMMAND inherits the caller's process state unchanged; none of redlock-run's own state leaks.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <functional>
#include <map>
#include <sstream>

#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// A probe's report without the process IDs and the REDLOCK_ variables.
std::string comparable(const std::string& report) {
  std::string kept;
  std::istringstream lines(report);
  for (std::string line; std::getline(lines, line);) {
    const bool varies = line.rfind("pid ", 0) == 0 || line.rfind("group ", 0) == 0 ||
                        line.rfind("session ", 0) == 0 || line.rfind("env REDLOCK_", 0) == 0;
    if (!varies) kept += line + "\n";
  }
  return kept;
}

/// Reports of a probe run directly and under a lock, with the same setup.
struct Reports {
  std::string direct;
  std::string locked;
};

Reports compare(const RedisServer& server, const std::function<void(Launch&)>& prepare,
                const std::vector<std::string>& options = {}) {
  const TempDir dir;
  const UniqueFd sink(::open(dir.file("sink").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  Launch direct({probe(), "report", dir.file("direct")});
  Launch locked = probe_job(server, options, {"report", dir.file("locked")});
  for (Launch* launch : {&direct, &locked}) {
    launch->descriptor(1, sink.get()).descriptor(2, sink.get());
    prepare(*launch);
    CHECK_EXIT(launch->run(), exit_with(0));
  }
  const Reports reports{comparable(read_file(dir.file("direct"))),
                        comparable(read_file(dir.file("locked")))};
  CHECK(read_file(dir.file("sink")) == "");
  CHECK(reports.direct != "");
  return reports;
}

TEST_CASE("COMMAND inherits the caller's descriptors, signals, directory, limits and environment") {
  RedisServer server;
  const Reports reports = compare(server, [](Launch&) {});
  CHECK(reports.locked == reports.direct);
}

TEST_CASE("COMMAND inherits every combination of closed descriptors 0, 1 and 2") {
  RedisServer server;
  for (int closed = 0; closed < 8; ++closed) {
    CAPTURE(closed);
    const Reports reports = compare(server, [closed](Launch& launch) {
      for (const int number : {0, 1, 2}) {
        if ((closed & (1 << number)) != 0) launch.closed(number);
      }
    });
    CHECK(reports.locked == reports.direct);
  }
  CHECK(only_records_left(server));
}

TEST_CASE("with descriptors 0 to 2 closed, messages are not written to another descriptor") {
  RedisServer server;
  const TempDir dir;
  const UniqueFd sink(::open(dir.file("sink").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  const auto closed = [&sink](Launch launch) {
    return launch.closed(0).closed(1).closed(2).descriptor(7, sink.get());
  };
  CHECK_EXIT(closed(redlock(server, {"-v", "-v", "job", "sh", "-c", "exit 11"})).run(),
             exit_with(11));
  server.set_px(kJobKey, "x", 60'000);
  CHECK_REFUSED(closed(redlock(server, {"job", "true"})).run());
  CHECK(read_file(dir.file("sink")) == "");
  CHECK(server.get(kJobKey) == "x");
}

TEST_CASE("COMMAND inherits additional file descriptors") {
  RedisServer server;
  const Pipe pipe;
  const Reports reports =
      compare(server, [&pipe](Launch& launch) { launch.descriptor(7, pipe.writer.get()); });
  CHECK(reports.locked == reports.direct);
  CHECK(contains(reports.locked, "fd 7 pipe:"));
}

TEST_CASE("COMMAND inherits ignored and blocked signals") {
  RedisServer server;
  const Reports reports = compare(server, [](Launch& launch) {
    launch.ignoring(SIGPIPE).ignoring(SIGHUP).ignoring(SIGRTMIN + 3);
    launch.blocking(SIGUSR1).blocking(SIGTERM).blocking(SIGRTMAX);
  });
  CHECK(reports.locked == reports.direct);
}

TEST_CASE("a run succeeds with all signals blocked, and COMMAND inherits the mask") {
  RedisServer server;
  const Reports reports = compare(server, [](Launch& launch) { launch.blocking_all(); });
  CHECK(reports.locked == reports.direct);
}

TEST_CASE("COMMAND inherits an ignored SIGCHLD, and its exit status is still propagated") {
  RedisServer server;
  const Reports reports = compare(server, [](Launch& launch) { launch.ignoring(SIGCHLD); });
  CHECK(reports.locked == reports.direct);
  CHECK_EXIT(redlock(server, {"job", "sh", "-c", "exit 11"}).ignoring(SIGCHLD).run(),
             exit_with(11));
}

TEST_CASE("COMMAND inherits the working directory and umask") {
  RedisServer server;
  const Reports reports = compare(server, [](Launch& launch) { launch.cwd("/usr").umask(0137); });
  CHECK(reports.locked == reports.direct);
  CHECK(contains(reports.locked, "cwd /usr\numask 137\n"));
}

TEST_CASE("COMMAND inherits the nice value") {
  SKIP_UNLESS(can_increase_nice_value());
  RedisServer server;
  const int value = ::getpriority(PRIO_PROCESS, 0) + 1;

  const Reports reports = compare(server, [value](Launch& launch) { launch.nice(value); });
  CHECK(reports.locked == reports.direct);
  CHECK(contains(reports.locked, "nice " + std::to_string(value) + "\n"));
}

TEST_CASE("COMMAND inherits scheduling policy, CPU affinity, limits, timer slack and OOM score") {
  RedisServer server;
  const std::string script =
      "cd /proc/self; cat oom_score_adj timerslack_ns limits; grep _allowed status; nice; umask;"
      "chrt -p $$ | cut -d: -f2; ulimit -a; grep -i 'dumpable\\|NoNewPrivs\\|Seccomp' status";
  const std::vector<std::string> odd{
      "choom", "-n",      "345", "--",      "taskset",        "1",
      "chrt",  "--batch", "0",   "prlimit", "--nofile=77:99", "--memlock=0:0"};
  const ProcessResult direct = Launch({"sh", "-c", script}).under(odd).run();
  CHECK_EXIT(direct, exit_with(0));
  CHECK(contains(direct.out, "345\n"));
  CHECK(contains(direct.out, "SCHED_BATCH"));
  const ProcessResult locked = redlock(server, {"job", "sh", "-c", script}).under(odd).run();
  CHECK_EXIT(locked, exit_with(0));
  CHECK(locked.out == direct.out);
}

TEST_CASE("stdin passes through byte for byte") {
  RedisServer server;
  const TempDir dir;
  std::string bytes;
  for (unsigned i = 0; i < 1'000'000; ++i) bytes.push_back(static_cast<char>(i * 7919U >> 3));
  Pipe pipe;
  Launch feeder({"cat", dir.write("input", bytes)});
  const Run feed = feeder.descriptor(1, pipe.writer.get()).start();
  Run run = probe_job(server, {}, {"copy", "exit", "11"}).descriptor(0, pipe.reader.get()).start();
  pipe.writer.reset();  // the feeder now has the only write end
  CHECK_EXIT(run.wait(), exit_with(11));
  CHECK(run.out() == bytes);
}

TEST_CASE("input that COMMAND does not consume remains available to the caller") {
  RedisServer server;
  const TempDir dir;
  const std::string both = "\"$1\" -r \"$2\" job head -c 4; cat";
  const UniqueFd input(::open(dir.write("input", "abcdefgh").c_str(), O_RDONLY | O_CLOEXEC));
  const ProcessResult result =
      Launch({"sh", "-c", both, "sh", binary(), server.url()}).descriptor(0, input.get()).run();
  // head may read ahead, but it restores the offset of a seekable file.
  CHECK(result.out == "abcdefgh");
}

/// COMMAND closes descriptor `number`, a pipe end; the peer must see EOF or EPIPE during the run.
void check_not_pinned(int number) {
  CAPTURE(number);
  RedisServer server;
  const TempDir dir;
  Pipe pipe;
  Run run = probe_job(server, {},
                      {"close", std::to_string(number), "touch", dir.file("closed"), "await",
                       dir.file("go")})
                .descriptor(number, number == 0 ? pipe.reader.get() : pipe.writer.get())
                .start();
  if (number == 0) {
    pipe.reader.reset();
    ::fcntl(pipe.writer.get(), F_SETFL, O_NONBLOCK);
    CHECK(wait_until([&pipe] { return ::write(pipe.writer.get(), "x", 1) < 0 && errno == EPIPE; }));
  } else {
    pipe.writer.reset();
    ::fcntl(pipe.reader.get(), F_SETFL, O_NONBLOCK);
    char byte = 0;
    CHECK(wait_until([&] { return ::read(pipe.reader.get(), &byte, 1) == 0; }));
  }
  CHECK(!run.ended());
  REQUIRE(wait_until([&dir] { return exists(dir.file("closed")); }));
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("neither runner nor guard keeps the caller's pipes open") {
  SKIP_UNLESS(can_inspect_runner());
  check_not_pinned(0);
  check_not_pinned(1);
  check_not_pinned(7);
}

TEST_CASE("neither runner nor guard keeps the caller's working directory busy") {
  SKIP_UNLESS(can_inspect_runner());
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {}, {"await", dir.file("go")}).cwd(dir.path()).start();
  const pid_t guard = run.guard();
  CHECK(proc_link(run.command(), "cwd") == dir.path());
  for (const pid_t ours : {run.pid(), guard}) {
    CHECK(wait_until([ours] { return proc_link(ours, "cwd") == "/"; }));
  }
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

/// COMMAND may immediately unmount, lock or rewrite what runner and guard inherited.
TEST_CASE("runner and guard release inherited resources as soon as COMMAND starts") {
  RedisServer server;
  const TempDir dir;
  const std::string log = dir.file("strace");
  CHECK_EXIT(under_strace(redlock(server, {"job", "sleep", "0.2"}), log, {}).run(), exit_with(0));
  std::map<pid_t, bool> waited;
  std::size_t moved = 0;
  for (const TracedCall& call : read_strace(log)) {
    // COMMAND's start is marked by vfork in the guard, and by the read after wait4 in the runner.
    if (call.name == "vfork" || call.name == "wait4") waited[call.pid] = false;
    if (contains(call.name, "poll")) waited[call.pid] = true;
    if (call.name != "chdir") continue;
    ++moved;
    CHECK(!waited[call.pid]);
  }
  CHECK(moved == 2);
}

TEST_CASE("the guard has none of the caller's descriptors and no controlling terminal") {
  SKIP_UNLESS(can_inspect_runner());
  RedisServer server;
  const TempDir dir;
  const Pipe pipe;
  Run run =
      probe_job(server, {}, {"await", dir.file("go")}).descriptor(7, pipe.writer.get()).start();
  const pid_t guard = run.guard();
  REQUIRE(run.command() > 0);
  CHECK(wait_until([guard] {
    for (const auto& [number, target] : descriptors(guard)) {
      if (number <= 2 ? target != "/dev/null" : target.rfind("pipe:", 0) == 0) return false;
    }
    return true;
  }));
  CHECK(process_stat(guard)->session == guard);
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("without a terminal COMMAND has a process group of its own in the caller's session") {
  RedisServer server;
  const TempDir dir;
  Run run = probe_job(server, {}, {"await", dir.file("go")}).start();
  const auto stat = process_stat(run.command());
  REQUIRE(stat);
  CHECK(stat->group != ::getpgid(run.pid()));
  CHECK(stat->group != stat->pid);  // a group leader could not call setsid()
  CHECK(stat->session == run.pid());
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

}  // namespace
}  // namespace redlock::test
