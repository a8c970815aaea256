// How signals and changes to a waiting process affect the COMMAND that it starts later.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/resource.h>

#include <string>

#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"

namespace redlock::test {
namespace {

/// A holder that runs until the file `go` exists, and a queued waiter.
struct HolderAndWaiter {
  RedisServer server;
  TempDir dir;
  std::string go = dir.file("go");
  std::string ran = dir.file("ran");
  Run holder = probe_job(server, {}, {"touch", dir.file("in"), "await", go}).start();
  Run waiter;

  explicit HolderAndWaiter(const std::string& group = "own") : waiter(start_waiter(group)) {
    REQUIRE(wait_until([this] { return server.exists("{lock:job}:waiters"); }));
  }

  Run start_waiter(const std::string& group) {
    REQUIRE(wait_until([this] { return exists(dir.file("in")); }));
    return probe_job(server, {"-w", "60s", "--pgrp", group}, {"report", ran, "exit", "3"}).start();
  }
  void check_handoff() {
    touch(go);
    CHECK_EXIT(holder.wait(), exit_with(0));
    CHECK_EXIT(waiter.wait(), exit_with(3));
    CHECK(exists(ran));
    CHECK(only_records_left(server));
  }
};

TEST_CASE("a waiter starts no process until it has the lock, with either --pgrp") {
  for (const std::string group : {"own", "share"}) {
    CAPTURE(group);
    HolderAndWaiter jobs(group);
    CHECK(children_of(jobs.waiter.pid()).empty());
    CHECK(!exists(jobs.ran));
    jobs.check_handoff();
  }
}

TEST_CASE("a waiter that is terminated or killed never starts COMMAND") {
  for (const int signal : {SIGTERM, SIGKILL}) {
    CAPTURE(signal);
    HolderAndWaiter jobs;
    jobs.waiter.signal(signal);
    CHECK_EXIT(jobs.waiter.wait(), killed_by(signal));
    touch(jobs.go);
    CHECK_EXIT(jobs.holder.wait(), exit_with(0));
    CHECK(!exists(jobs.ran));
  }
}

TEST_CASE("COMMAND inherits limits that were changed during the wait") {
  HolderAndWaiter jobs;
  const rlimit files{77, 99};
  REQUIRE(::prlimit(jobs.waiter.pid(), RLIMIT_NOFILE, &files, nullptr) == 0);
  jobs.check_handoff();
  CHECK(contains(read_file(jobs.ran), "limit 7 77 99\n"));
}

TEST_CASE("COMMAND inherits a nice value that was changed during the wait") {
  SKIP_UNLESS(can_increase_nice_value());
  HolderAndWaiter jobs;
  const int value = ::getpriority(PRIO_PROCESS, 0) + 1;

  REQUIRE(::setpriority(PRIO_PROCESS, static_cast<id_t>(jobs.waiter.pid()), value) == 0);
  jobs.check_handoff();
  CHECK(contains(read_file(jobs.ran), "nice " + std::to_string(value) + "\n"));
}

TEST_CASE("SIGWINCH during the wait does not affect the run") {
  HolderAndWaiter jobs("share");
  jobs.waiter.signal(SIGWINCH);
  sleep_for(milliseconds(50));
  jobs.check_handoff();
}

}  // namespace
}  // namespace redlock::test
