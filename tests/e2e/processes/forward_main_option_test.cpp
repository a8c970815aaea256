// --forward main: termination signals reach only COMMAND, but every forced stop reaches all.
#include <doctest/doctest.h>
#include <signal.h>

#include <optional>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/system/cgroups.h"

namespace redlock::test {
namespace {

/// COMMAND ("main") and its child ("worker"). Each logs signals and runs until end() is called.
struct PreforkJob {
  RedisServer server;
  TempDir dir;
  std::optional<Run> run;
  pid_t worker = 0;

  /// `arguments` end with the lock name.
  Launch launch(const std::vector<std::string>& arguments) {
    const char* const script = R"(
      "$0" count worker 2,3,10,15 touch worker.in await worker.go &
      echo $! > worker.pid
      exec "$0" count main 2,3,10,15 touch main.in await main.go exit 7)";
    return redlock(server, arguments).args({"sh", "-c", script, probe()}).cwd(dir.path());
  }
  void start(const Launch& prepared) {
    run.emplace(prepared.start());
    run->run_until([this] { return exists(dir.file("main.in")) && exists(dir.file("worker.in")); });
    worker = std::stoi(read_file(dir.file("worker.pid")));
  }
  void start_main(std::vector<std::string> options = {}) {
    options.insert(options.end(), {"-v", "--forward", "main", "job"});
    start(launch(options));
  }
  std::string received(const std::string& process) const { return read_file(dir.file(process)); }
  void await_signals(const std::string& process, const std::string& signals) const {
    REQUIRE_MESSAGE(wait_until([&] { return received(process) == signals; }), received(process));
  }
  void terminate() const {
    run->signal(SIGTERM);
    await_signals("main", "15\n");
  }
  void end(const std::string& process) const { touch(dir.file(process + ".go")); }
  void finish() {
    end("worker");
    end("main");
    CHECK_EXIT(run->wait(), exit_with(7));
    CHECK(only_records_left(server));
  }
};

TEST_CASE("by default and with --forward all, TERM also reaches the children") {
  PreforkJob job;
  SUBCASE("default") {
    job.start(job.launch({"job"}));
  }
  SUBCASE("all") {
    job.start(job.launch({"--forward", "all", "job"}));
  }
  job.terminate();
  job.await_signals("worker", "15\n");
  job.finish();
}

TEST_CASE("--forward main sends TERM, INT and QUIT to COMMAND alone") {
  std::optional<TestCgroup> cgroup;
  PreforkJob job;
  SUBCASE("own process group") {
    job.start_main({"--pgrp", "own"});
  }
  SUBCASE("shared process group") {
    job.start_main({"--pgrp", "share"});
  }
  SUBCASE("-k") {
    job.start_main({"--ttl", "10m", "-k", "1m"});
  }
  SUBCASE("inside a run of the same lock with --forward all") {
    job.start_main({"job", binary(), "-r", job.server.url()});
  }
  SUBCASE("inside a run of another lock with --forward main") {
    job.start_main({"--forward", "main", "outer", binary(), "-r", job.server.url()});
  }
  SUBCASE("--cgroup") {
    SKIP_UNLESS(is_privileged());
    job.start_main({"--cgroup", cgroup.emplace(TestCgroup::unified()).path()});
  }
  std::string expected;
  for (const int signal : {SIGTERM, SIGINT, SIGQUIT}) {
    job.run->signal(signal);
    job.await_signals("main", expected += std::to_string(signal) + "\n");
  }
  job.finish();
  CHECK(job.received("worker") == "");
  CHECK(contains(job.run->err(), "TERM to COMMAND only (--forward main)"));
}

TEST_CASE("--forward main: a worker that -c starts with exec finishes its work after TERM") {
  RedisServer server;
  const TempDir dir;
  dir.write(
      "worker",
      "#!/bin/sh\ntrap 'echo finished; exit 0' TERM\ntouch in\nwhile :; do sleep 0.05; done\n",
      0755);
  const Launch job =
      redlock(server, {"--forward", "main", "--once-for", "1", "job", "-c", "exec ./worker"})
          .env("SHELL", "/bin/sh")
          .cwd(dir.path());

  Run run = job.start();
  run.run_until([&dir] { return exists(dir.file("in")); });
  run.signal(SIGTERM);
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(run.out() == "finished\n");
  CHECK_EXIT(job.run(), exit_with(0));
}

TEST_CASE("--forward main: Ctrl-C reaches the children only in a shared process group") {
  for (const std::string group : {"share", "own"}) {
    CAPTURE(group);
    const Terminal terminal;
    PreforkJob job;
    job.start(
        job.launch({"--forward", "main", "--pgrp", group, "job"}).on_terminal(terminal.path()));
    terminal.type("\x03");
    job.await_signals("main", "2\n");
    job.finish();
    CHECK(job.received("main") == "2\n");
    CHECK(job.received("worker") == (group == "share" ? "2\n" : ""));
  }
}

TEST_CASE("--forward main continues a stopped COMMAND and its stopped children") {
  PreforkJob job;
  job.start_main();
  for (const pid_t pid : {job.run->command(), job.worker}) {
    ::kill(pid, SIGSTOP);
    REQUIRE(wait_until([pid] { return process_stat(pid).value().state == 'T'; }));
  }
  job.terminate();
  job.finish();
  CHECK(job.received("worker") == "");
}

TEST_CASE("--forward main: -k kills the children too") {
  PreforkJob job;
  job.start_main({"-k", "100ms"});
  job.run->signal(SIGTERM);
  CHECK_EXIT(job.run->wait(), killed_by(SIGKILL));
  CHECK(!is_running(job.worker));
  CHECK(job.received("worker") == "");
}

TEST_CASE("--forward main: children that outlive COMMAND keep the lock and get the next signal") {
  PreforkJob job;
  SUBCASE("without -k") {
    job.start_main();
  }
  SUBCASE("with -k") {
    job.start_main({"--ttl", "10m", "-k", "1m"});
  }
  job.terminate();
  job.end("main");
  job.run->run_until([&] { return contains(job.run->err(), "COMMAND exited"); });
  job.run->signal(SIGINT);
  job.await_signals("worker", "2\n");
  CHECK(job.server.exists(kJobKey));
  job.finish();
}

TEST_CASE("--forward main: --leftover kill sends the stop signal once COMMAND has exited") {
  PreforkJob job;
  std::vector<std::string> options{"--leftover", "kill", "--signal", "USR1", "--ttl", "10m"};
  SUBCASE("without -k") {}
  SUBCASE("with -k") {
    options.insert(options.end(), {"-k", "1m"});
  }
  job.start_main(options);
  job.terminate();
  CHECK(job.received("worker") == "");
  job.end("main");
  job.await_signals("worker", "10\n");
  job.finish();
}

TEST_CASE("--forward main: a forced stop during the shutdown still reaches every process") {
  PreforkJob job;
  job.start_main();
  job.terminate();
  SUBCASE("lost lease") {
    job.server.del(kJobKey);
    job.run->signal(SIGCONT);  // triggers a renewal
    job.await_signals("worker", "15\n");
    job.end("worker");
    job.end("main");
    CHECK_EXIT(job.run->wait(), exit_with(122));
  }
  SUBCASE("dead runner") {
    job.run->signal(SIGKILL);
    job.await_signals("worker", "15\n");
    job.end("worker");
    job.end("main");
  }
  SUBCASE("dead guard") {
    ::kill(job.run->guard(), SIGKILL);
    CHECK_EXIT(job.run->wait(), exit_with(122));
  }
  CHECK(wait_until([&] { return !is_running(job.worker); }));
}

TEST_CASE("--forward main: --max-run sends the stop signal to the children too") {
  const RedisServer server;
  // A child that missed the signal would outlast the timeout of run().
  CHECK_EXIT(redlock(server, {"--forward", "main", "--max-run", "300ms", "--ttl", "10m", "-k", "1m",
                              "job", "sh", "-c", "sleep 60 & wait"})
                 .run(),
             exit_with(124));
}

}  // namespace
}  // namespace redlock::test
