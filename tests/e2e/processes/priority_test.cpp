// The runner and the guard are scheduled ahead of the job, and no other process inherits that.
#include <doctest/doctest.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <vector>

#include "support/processes/process.h"
#include "support/processes/unprivileged.h"
#include "support/program/lock_run.h"
#include "support/runner/requirements.h"
#include "support/system/seccomp.h"

namespace redlock::test::priority {
namespace {

using Args = std::vector<std::string>;

/// A shell command that prints its nice value, real-time priority, policy and time slice.
const std::string kPrintScheduling =
    "echo $(cut -d' ' -f19,40,41 /proc/self/stat) $(grep -s se.slice /proc/self/sched)";

int nice_of(pid_t pid) {
  return ::getpriority(PRIO_PROCESS, static_cast<id_t>(pid));
}

/// `sched_runtime` of sched_getattr(2), which is 0 before Linux 6.12.
std::uint64_t slice_of(pid_t pid) {
  std::array<std::uint64_t, 6> attributes{};
  REQUIRE(::syscall(SYS_sched_getattr, pid, attributes.data(), sizeof attributes, 0) == 0);
  return attributes[3];
}

/// Starts a job that never ends, and checks the scheduling of its three processes.
void check_scheduled_first(const Launch& launch, int expected_nice) {
  const Run run = launch.start();
  const pid_t command = run.command();
  const std::uint64_t expected_slice = slice_of(0) == 0 ? 0 : 100'000;

  for (const pid_t pid : {run.pid(), run.guard()}) {
    CHECK(wait_until(
        [&] { return nice_of(pid) == expected_nice && slice_of(pid) == expected_slice; }));
    CHECK(::sched_getscheduler(pid) == ::sched_getscheduler(0));
  }
  CHECK(nice_of(command) == nice_of(0));
  CHECK(slice_of(command) == slice_of(0));
}

TEST_CASE("the runner and the guard get a short slice, and with privileges the lowest nice value") {
  SKIP_UNLESS(is_privileged());
  const Unprivileged user;
  const RedisServer server;
  check_scheduled_first(redlock(server, {"privileged", "--", "sleep", "1h"}), -20);
  check_scheduled_first(user.job(server, {}, {"sleep", "1h"}), nice_of(0));
}

TEST_CASE("a filter that allows the system calls does not prevent that") {
  SKIP_UNLESS(is_privileged());
  const RedisServer server;
  check_scheduled_first(redlock(server, {"job", "sleep", "1h"}).seccomp({SYS_reboot}), -20);
}

/// Changes whenever `pid` has reaped a child: the minor page faults of its children.
std::string reaped_children_of(pid_t pid) {
  return Launch({"cut", "-d ", "-f11", "/proc/" + std::to_string(pid) + "/stat"}).run().out;
}

TEST_CASE("under a filter, the guard stops a job at real-time priority without forking") {
  SKIP_UNLESS(is_privileged());
  const bool has_realtime = Launch({"chrt", "1", "true"}).run().termination == exit_with(0);
  RedisServer server;
  const std::string job = "trap 'echo stopped' TERM; echo started; while :; do sleep 0.05; done";
  Run run = redlock(server, {"--ttl", "9s", "-k", "3s", "job", "sh", "-c", job})
                .seccomp({SYS_reboot})
                .start();

  // The guard sets its title when its setup begins, and polls again when that has ended.
  const pid_t guard = run.guard();
  run.run_until([&] {
    return !run.out().empty() && proc_file(guard, "cmdline").starts_with("redlock-guard") &&
           contains(proc_file(guard, "wchan"), "poll");
  });
  const std::string before = reaped_children_of(guard);

  server.pause();
  run.run_until([&run] { return contains(run.out(), "stopped"); });
  CHECK(reaped_children_of(guard) == before);
  CHECK((::sched_getscheduler(guard) == (SCHED_RR | SCHED_RESET_ON_FORK)) == has_realtime);
}

TEST_CASE("chrt --idle before redlock-run also applies to the runner and the guard") {
  const RedisServer server;
  const Run run = redlock(server, {"job", "sleep", "1h"}).under({"chrt", "--idle", "0"}).start();
  for (const pid_t pid : {run.command(), run.guard(), run.pid()})
    CHECK(::sched_getscheduler(pid) == SCHED_IDLE);
}

TEST_CASE("if the executable has CAP_SYS_NICE, the job loses TMPDIR and LD_LIBRARY_PATH" *
          doctest::skip(std::getenv("RR_BINARY") != nullptr)) {
  SKIP_UNLESS(is_privileged());
  const Unprivileged user;
  const RedisServer server;
  Launch job = user.job(server, {}, {"sh", "-c", "echo $TMPDIR$LD_LIBRARY_PATH"});
  job.env("TMPDIR", "/a").env("LD_LIBRARY_PATH", "/b");
  CHECK(job.run().out == "/a/b\n");

  // What `setcap cap_sys_nice=ep` stores.
  vfs_cap_data capabilities{};
  capabilities.magic_etc = VFS_CAP_REVISION_2 | VFS_CAP_FLAGS_EFFECTIVE;
  capabilities.data[0].permitted = 1U << CAP_SYS_NICE;
  REQUIRE(::setxattr(user.file("redlock-run").c_str(), "security.capability", &capabilities,
                     sizeof capabilities, 0) == 0);
  CHECK(job.run().out == "\n");
}

TEST_CASE("COMMAND and a password command are scheduled as without redlock-run") {
  SKIP_UNLESS(can_increase_nice_value());
  for (const Args& under : {Args{"env"}, Args{"nice", "-n", "1"}, Args{"chrt", "--idle", "0"},
                            Args{"nice", "-n", "1", "chrt", "--batch", "--reset-on-fork", "0"}}) {
    CAPTURE(under.back());
    RedisServer server({.password = "pw"});
    const TempDir dir;
    const std::string expected = Launch({"sh", "-c", kPrintScheduling}).under(under).run().out;

    const std::string log = dir.file("log");
    const std::string job = kPrintScheduling + "; until [ -e go ]; do sleep 0.05; done";
    Run run = redlock(server, {"--password-command", kPrintScheduling + " >>" + log + "; echo pw"})
                  .args({"job", "sh", "-c", job})
                  .under(under)
                  .cwd(dir.path())
                  .start();
    run.run_until([&run] { return !run.out().empty(); });

    // A new connection fetches the password again, unless the last fetch was slow and is recent.
    run.run_until([&] {
      server.disconnect_clients();
      return lines_of(read_file(log)).size() > 1;
    });
    touch(dir.file("go"));
    CHECK_EXIT(run.wait(), exit_with(0));
    CHECK(run.out() == expected);
    for (const std::string& line : lines_of(read_file(log))) CHECK(line + "\n" == expected);
  }
}

TEST_CASE("a run survives a filter that denies one of the scheduler's system calls") {
  const RedisServer server;
  for (const long call : {SYS_sched_setattr, SYS_sched_getattr, SYS_sched_setscheduler,
                          SYS_setpriority, SYS_getpriority}) {
    for (const std::uint32_t action : {SECCOMP_RET_KILL_PROCESS, SECCOMP_RET_ERRNO | EPERM}) {
      CAPTURE(call);
      CAPTURE(action);
      const SeccompFilter filter{static_cast<std::uint32_t>(call), action};
      const Args stopped{"--max-run", "50ms", "job", "sleep", "1h"};
      CHECK_EXIT(redlock(server, stopped).seccomp(filter).run(), exit_with(124));
    }
  }
}

TEST_CASE("a nice value that cannot be read is not changed") {
  const RedisServer server;
  const SeccompFilter filter{SYS_getpriority, SECCOMP_RET_ERRNO | EPERM};
  const Run run = redlock(server, {"job", "sleep", "1h"}).seccomp(filter).start();
  CHECK(nice_of(run.command()) == nice_of(0));
  CHECK(nice_of(run.pid()) == nice_of(0));
}

}  // namespace
}  // namespace redlock::test::priority
