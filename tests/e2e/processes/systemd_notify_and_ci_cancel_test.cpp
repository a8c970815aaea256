// Running as a service: systemd notifications, journal output and cancellation by CI runners.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <vector>

#include "support/base/temp_dir.h"
#include "support/jobs/job_log.h"
#include "support/processes/process.h"
#include "support/program/lock_run.h"
#include "support/program/phrases.h"
#include "support/system/notify_stub.h"

namespace redlock::test {
namespace {

/// The first variable name of each notification, in order, such as "READY STOPPING ".
std::string notification_sequence(NotifyStub& manager) {
  std::string order;
  for (const SystemdNotification& notification : manager.notifications()) {
    order += notification.text.substr(0, notification.text.find('=')) + " ";
  }
  return order;
}

TEST_CASE("the runner sends READY when COMMAND starts, and no STOPPING on a normal exit") {
  RedisServer server;
  for (const auto kind : {NotifyStub::Kind::path, NotifyStub::Kind::abstract}) {
    NotifyStub manager(kind);
    const TempDir dir;
    Run run = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("go"), "exit", "3"})
                  .env("NOTIFY_SOCKET", manager.address())
                  .start();
    REQUIRE(manager.wait_for_message("READY=1"));
    REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
    CHECK(manager.count("STATUS=holding the lock job") == 1);
    CHECK(manager.count("STOPPING") == 0);
    CHECK(!contains(proc_file(run.command(), "environ"), "NOTIFY_SOCKET"));
    touch(dir.file("go"));
    CHECK_EXIT(run.wait(), exit_with(3));
    CHECK(notification_sequence(manager) == "READY ");
    for (const SystemdNotification& notification : manager.notifications())
      CHECK(notification.sender == run.pid());
  }
}

TEST_CASE("a waiter sends STATUS and EXTEND_TIMEOUT_USEC, and READY only after acquiring") {
  RedisServer server;
  const TempDir dir;
  Run holder = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("go")}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  NotifyStub manager;
  Run waiter =
      redlock(server, {"-w", "60s", "job", "true"}).env("NOTIFY_SOCKET", manager.address()).start();
  REQUIRE(manager.wait_for_message("STATUS=waiting for the lock job"));
  CHECK(manager.count("EXTEND_TIMEOUT_USEC=20000000") > 0);
  CHECK(manager.count("READY") == 0);
  touch(dir.file("go"));
  CHECK_EXIT(holder.wait(), exit_with(0));
  CHECK_EXIT(waiter.wait(), exit_with(0));
  CHECK(manager.count("READY=1") == 1);
}

TEST_CASE("a run that does not acquire the lock sends STATUS but not READY") {
  RedisServer server;
  server.command({"SET", kJobKey, "another", "PX", "60000"});
  NotifyStub manager;
  CHECK_REFUSED(redlock(server, {"job", "true"}).env("NOTIFY_SOCKET", manager.address()).run());
  CHECK(manager.count("STATUS=") == 1);
  CHECK(manager.count("READY") == 0);
}

TEST_CASE("a forwarded TERM does not send STOPPING while COMMAND cleans up") {
  RedisServer server;
  const TempDir dir;
  NotifyStub manager;
  Run run = redlock(server, {"job", "sh", "-c",
                             "trap 'touch " + dir.file("term") + "; while [ ! -e " +
                                 dir.file("go") + " ]; do sleep 0.02; done; exit 4' TERM; touch " +
                                 dir.file("in") + "; while :; do sleep 0.02; done"})
                .env("NOTIFY_SOCKET", manager.address())
                .start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  run.signal(SIGTERM);
  REQUIRE(wait_until([&] { return exists(dir.file("term")); }));
  CHECK(manager.count("STOPPING") == 0);
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(4));
  CHECK(manager.count("STOPPING=1") == 0);
}

TEST_CASE("a lost lease sends STOPPING, extends the stop timeout and exits 122") {
  RedisServer server;
  NotifyStub manager;
  Run run = probe_job(server, {"--ttl", "2s"}, {"ignore", "15", "await", "/never"})
                .env("NOTIFY_SOCKET", manager.address())
                .start();
  REQUIRE(manager.wait_for_message("READY=1"));
  server.del(kJobKey);
  REQUIRE(manager.wait_for_message("STOPPING=1"));
  CHECK(manager.count("STATUS=lease lost") == 1);
  CHECK(manager.count("EXTEND_TIMEOUT_USEC=") == 1);
  // Must be an exit status: systemd treats termination by SIGTERM as success.
  CHECK_EXIT(run.wait(), exit_with(122));
}

TEST_CASE("watchdog pings stay on time while the server hangs and the lease is lost") {
  RedisServer server;
  NotifyStub manager;
  Run run = probe_job(server, {"--ttl", "3s", "-k", "1s"}, {"ignore", "15", "await", "/never"})
                .env("NOTIFY_SOCKET", manager.address())
                .env("WATCHDOG_USEC", "1000000")
                .start();
  REQUIRE(manager.wait_for_message("READY=1"));
  server.pause();
  // Read frequently, because notifications are timestamped when they are read.
  REQUIRE(wait_until([&] {
    manager.notifications();
    return run.ended();
  }));
  server.resume();
  CHECK_EXIT(run.wait(), exit_with(122));
  CHECK(manager.count("STOPPING=1") == 1);
  std::int64_t last = 0;
  std::int64_t longest = 0;
  for (const SystemdNotification& notification : manager.notifications()) {
    if (notification.text != "WATCHDOG=1") continue;
    if (last != 0) longest = std::max(longest, notification.at - last);
    last = notification.at;
  }
  // The outage lasts 2 s, with a ping at least every 0.5 s; the watchdog timeout is 1 s.
  CHECK(manager.count("WATCHDOG=1") >= 3);
  CHECK(longest < 1'000'000'000);
}

TEST_CASE("no watchdog pings are sent if WATCHDOG_PID is another process") {
  RedisServer server;
  NotifyStub manager;
  CHECK_EXIT(probe_job(server, {}, {"beat", "/dev/null", "a", "300"})
                 .env("NOTIFY_SOCKET", manager.address())
                 .env("WATCHDOG_USEC", "20000")
                 .env("WATCHDOG_PID", "1")
                 .run(),
             exit_with(0));
  CHECK(manager.count("READY=1") == 1);
  CHECK(manager.count("WATCHDOG") == 0);
}

TEST_CASE("a full or closed notification socket does not delay the run or change its status") {
  RedisServer server;
  NotifyStub manager;
  const UniqueFd filler(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  manager.address().copy(address.sun_path, sizeof address.sun_path - 1);
  while (::sendto(filler.get(), "x", 1, 0, reinterpret_cast<const sockaddr*>(&address),
                  sizeof address) == 1) {
  }
  const auto run = [&] {
    return redlock(server, {"job", "sh", "-c", "exit 9"})
        .env("NOTIFY_SOCKET", manager.address())
        .run();
  };
  const ProcessResult full = run();
  CHECK_EXIT(full, exit_with(9));
  CHECK(full.elapsed < milliseconds(5'000));
  CHECK(full.err == "");
  manager.close();
  const ProcessResult gone = run();
  CHECK_EXIT(gone, exit_with(9));
  CHECK(gone.err == "");
}

TEST_CASE("--notify child and off send no notifications; only child passes on NOTIFY_SOCKET") {
  RedisServer server;
  NotifyStub manager;
  const std::string script = "test -n \"$NOTIFY_SOCKET\"";
  const auto run = [&](const std::string& mode) {
    return redlock(server, {"--notify", mode, "job", "sh", "-c", script})
        .env("NOTIFY_SOCKET", manager.address())
        .env("WATCHDOG_USEC", "10000")
        .run();
  };
  CHECK_EXIT(run("child"), exit_with(0));
  CHECK_EXIT(run("off"), exit_with(1));
  CHECK(manager.notifications().empty());
}

TEST_CASE("socket activation passes descriptor 3, LISTEN_FDS and LISTEN_PID to COMMAND") {
  RedisServer server;
  const UniqueFd listener(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const std::vector<std::string> prefix{
      "sh", "-c", "export LISTEN_FDS=1 LISTEN_FDNAMES=web LISTEN_PID=$$; exec \"$@\"", "sh"};
  const std::string script =
      "test \"$LISTEN_PID/$LISTEN_FDS/$LISTEN_FDNAMES\" = $$/1/web && "
      "readlink /proc/self/fd/3 | grep -q ^socket:";
  NotifyStub manager;
  CHECK_EXIT(redlock(server, {"job", "sh", "-c", script})
                 .env("NOTIFY_SOCKET", manager.address())
                 .descriptor(3, listener.get())
                 .under(prefix)
                 .run(),
             exit_with(0));
  CHECK(manager.count("READY=1") == 1);
}

TEST_CASE("all journal messages have a priority prefix, and COMMAND's output is unchanged") {
  RedisServer server;
  const std::vector<std::string> prefix{
      "sh", "-c", "export JOURNAL_STREAM=$(stat -L -c %d:%i /proc/self/fd/2); exec \"$@\"", "sh"};
  const ProcessResult usage = redlock({"--no-such-option"}).under(prefix).run();
  CHECK(usage.termination == exit_with(64));
  CHECK(usage.err.starts_with("<3>"));
  CHECK(!contains(usage.err, "redlock-run: "));
  server.command({"SET", kJobKey, "another", "PX", "60000"});
  const ProcessResult held = redlock(server, {"job", "true"}).under(prefix).run();
  CHECK(held.err.starts_with("<4>job: " + phrase::kHeldBy));
  server.del(kJobKey);
  const ProcessResult ran =
      redlock(server, {"-v", "job", "sh", "-c", "echo its own >&2"}).under(prefix).run();
  CHECK(contains(ran.err, "<6>job: COMMAND started\n"));
  CHECK(contains(ran.err, "\nits own\n"));
  const ProcessResult piped =
      redlock(server, {"-v", "job", "true"}).env("JOURNAL_STREAM", "8:1").run();
  CHECK(piped.err.starts_with("redlock-run: job: "));
}

TEST_CASE("CI cancellation (INT, TERM, KILL) delivers each signal once and frees the lock") {
  RedisServer server;
  const TempDir dir;
  const std::string counts = dir.file("signals");
  const std::string log = dir.file("log");
  Run run = probe_job(server, {"--ttl", "2s"}, {"count", counts, "2,15", "beat-forever", log, "a"})
                .start();
  REQUIRE(wait_until([&] { return count(read_log(log), "beat") > 0; }));
  run.signal(SIGINT);
  REQUIRE(wait_until([&] { return read_file(counts) == "2\n"; }));
  run.signal(SIGTERM);
  REQUIRE(wait_until([&] { return read_file(counts) == "2\n15\n"; }));
  const std::vector<pid_t> tree = descendants_of(run.pid());
  run.signal(SIGKILL);
  for (const pid_t pid : tree) ::kill(pid, SIGKILL);
  CHECK_EXIT(run.wait(), killed_by(SIGKILL));
  CHECK_EXIT(redlock(server, {"-w", "20s", "job", "true"}).run(), exit_with(0));

  // If INT terminates COMMAND, the lock is released well before the CI runner escalates.
  Run quick = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("never")}).start();
  REQUIRE(wait_until([&] { return exists(dir.file("in")); }));
  const Stopwatch watch;
  quick.signal(SIGINT);
  CHECK_EXIT(quick.wait(), killed_by(SIGINT));
  CHECK(watch.elapsed() < milliseconds(1'000));
  CHECK(only_records_left(server));
}

}  // namespace
}  // namespace redlock::test
