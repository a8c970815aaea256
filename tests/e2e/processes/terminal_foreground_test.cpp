// On a terminal, COMMAND runs in the foreground and receives keyboard input.
#include <doctest/doctest.h>
#include <signal.h>

#include <utility>

#include "support/processes/process.h"
#include "support/processes/strace.h"
#include "support/processes/terminal.h"
#include "support/program/lock_run.h"

namespace redlock::test {
namespace {

TEST_CASE("on a terminal, COMMAND is in the runner's group and the guard in another session") {
  RedisServer server;
  const TempDir dir;
  const Terminal terminal;
  Run run = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("go")})
                .on_terminal(terminal.path())
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  const auto command = process_stat(run.command());
  const auto guard = process_stat(run.guard());
  REQUIRE((command && guard));
  CHECK(command->group == run.pid());
  CHECK(command->session == run.pid());
  CHECK(guard->session != run.pid());
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
}

TEST_CASE("Ctrl-C and Ctrl-\\ reach COMMAND exactly once, and its status is preserved") {
  const std::pair<std::string, int> keys[] = {{"\x03", SIGINT}, {"\x1c", SIGQUIT}};
  for (const auto& key : keys) {
    CAPTURE(key.second);
    RedisServer server;
    const TempDir dir;
    const Terminal terminal;
    const std::string signals = dir.file("signals");
    Run run = probe_job(server, {},
                        {"count", signals, "2,3", "touch", dir.file("in"), "await", dir.file("go"),
                         "exit", "7"})
                  .on_terminal(terminal.path())
                  .start();
    REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
    terminal.type(key.first);
    const std::string once = std::to_string(key.second) + "\n";
    CHECK(wait_until([&] { return !read_file(signals).empty(); }));
    (void)holds_for(milliseconds(100), [&] { return read_file(signals) == once; });
    CHECK(read_file(signals) == once);
    touch(dir.file("go"));
    CHECK_EXIT(run.wait(), exit_with(7));
    CHECK(only_records_left(server));
  }
}

TEST_CASE("Ctrl-C reaches COMMAND exactly once before the guard has reported its start") {
  RedisServer server;
  const TempDir dir;
  const Terminal terminal;
  const std::string signals = dir.file("signals");
  const Launch job = probe_job(
      server, {"--ttl", "60s"},
      {"count", signals, "2", "touch", dir.file("in"), "await", dir.file("go"), "exit", "7"});
  // Delays the guard's first message, which reports the start, and also the runner's first request.
  Run run = under_strace(job, dir.file("strace"),
                         {"-e", "trace=sendto", "-e", "inject=sendto:delay_enter=1000000:when=1"})
                .on_terminal(terminal.path())
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  terminal.type("\x03");
  REQUIRE(wait_until([&] { return !read_file(signals).empty(); }));
  (void)holds_for(milliseconds(1'500), [&] { return read_file(signals) == "2\n"; });
  CHECK(read_file(signals) == "2\n");
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(7));
}

TEST_CASE("if Ctrl-C kills COMMAND, the runner releases the lock and re-raises INT") {
  RedisServer server;
  const TempDir dir;
  const Terminal terminal;
  Run run = probe_job(server, {}, {"touch", dir.file("in"), "await", dir.file("never")})
                .on_terminal(terminal.path())
                .start();
  REQUIRE(wait_until([&dir] { return exists(dir.file("in")); }));
  terminal.type("\x03");
  CHECK_EXIT(run.wait(), killed_by(SIGINT));
  CHECK(only_records_left(server));
}

TEST_CASE("COMMAND reads terminal input, and the terminal modes are unchanged") {
  RedisServer server;
  const TempDir dir;
  const Terminal terminal;
  Run run = redlock(server, {"job", "sh", "-c", "read line; echo \"$line\" > " + dir.file("line")})
                .on_terminal(terminal.path())
                .start();
  REQUIRE(run.command() > 0);
  terminal.type("hello there\n");
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(read_file(dir.file("line")) == "hello there\n");
  CHECK(terminal.is_sane());
}

TEST_CASE("Ctrl-C while waiting terminates the runner with INT, and COMMAND never starts") {
  RedisServer server;
  const TempDir dir;
  const Terminal terminal;
  server.set_px(kJobKey, "holder", 60'000);
  server.reset_counters();
  Run run = redlock(server, {"-w", "60s", "job", "touch", dir.file("ran")})
                .on_terminal(terminal.path())
                .start();
  REQUIRE(wait_until([&server] { return server.script_calls() > 0; }));
  terminal.type("\x03");
  CHECK_EXIT(run.wait(), killed_by(SIGINT));
  CHECK(!exists(dir.file("ran")));
}

}  // namespace
}  // namespace redlock::test
