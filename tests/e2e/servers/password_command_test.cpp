// Password commands that are slow or combined with a password file, and passwords that expire.
#include <doctest/doctest.h>

#include <atomic>
#include <string>

#include "support/program/lock_run.h"
#include "support/servers/gateway.h"
#include "support/servers/quorum.h"
#include "support/servers/sentinel_group.h"

namespace redlock::test {
namespace {

TEST_CASE("between a password file and a password command, the higher precedence wins") {
  enum Source { config_file, environment, command_line };
  RedisServer server({.password = "right"});
  const TempDir dir;

  const auto run_with = [&](Source file_source, Source command_source) {
    const std::string file =
        dir.write("password", file_source > command_source ? "right" : "wrong");
    const std::string command = command_source > file_source ? "echo right" : "echo wrong";

    std::string config = "redis = redis://127.0.0.1:" + std::to_string(server.port()) + "\n";
    if (file_source == config_file) config += "password-file = " + file + "\n";
    if (command_source == config_file) config += "password-command = " + command + "\n";

    Launch job = redlock({"--config", dir.write("config", config)});
    if (file_source == environment) job.env("REDLOCK_RUN_PASSWORD_FILE", file);
    if (command_source == environment) job.env("REDLOCK_RUN_PASSWORD_COMMAND", command);
    if (file_source == command_line) job.args({"--password-file", file});
    if (command_source == command_line) job.args({"--password-command", command});
    return job.args({"job", "true"}).run();
  };

  for (const Source file : {config_file, environment, command_line}) {
    for (const Source command : {config_file, environment, command_line}) {
      CAPTURE(file);
      CAPTURE(command);
      CHECK_EXIT(run_with(file, command), exit_with(file == command ? 64 : 0));
    }
  }
}

TEST_CASE("an empty password file or password command does not override the other") {
  RedisServer server({.password = "pw"});
  const TempDir dir;
  const auto with_empty = [&server](const char* option) {
    return redlock(
        {"-r", "redis://127.0.0.1:" + std::to_string(server.port()), option, "", "job", "true"});
  };

  CHECK_EXIT(with_empty("--password-file").env("REDLOCK_RUN_PASSWORD_COMMAND", "echo pw").run(),
             exit_with(0));
  CHECK_EXIT(with_empty("--password-command")
                 .env("REDLOCK_RUN_PASSWORD_FILE", dir.write("pw", "pw"))
                 .run(),
             exit_with(0));
}

TEST_CASE("a password command may take longer than the TTL, and runs once for all servers") {
  Quorum quorum(3, [](std::size_t) { return RedisServer::Options{.password = "pw"}; });
  const TempDir dir;
  const std::string command = "echo >> " + dir.file("calls") + "; sleep 6; echo pw";
  Run status = redlock(quorum, {"--password-command", "sleep 6; echo pw", "--status", "x"}).start();
  CHECK_EXIT(redlock(quorum, {"--ttl", "3s", "--password-command", command, "job", "true"}).run(),
             exit_with(0));
  CHECK(read_file(dir.file("calls")) == "\n");
  CHECK_EXIT(status.wait(), exit_with(0));
}

TEST_CASE("a slow password command is not an outage, so a held lock is not retried") {
  RedisServer server({.password = "pw"});
  Run holder =
      redlock(server, kNoRenewal).args({"job", "sleep", "300"}).env("REDISCLI_AUTH", "pw").start();
  holder.run_until([&] { return server.exists(kJobKey); });

  server.reset_counters();
  const Launch slow = redlock(server, {"--password-command", "sleep 2.1; echo pw", "--once-for",
                                       "x", "--connect-timeout", "1m", "job", "true"});
  CHECK_EXIT(slow.run(), exit_with(75));
  // One attempt, and the notice of the skipped occurrence.
  CHECK(server.script_calls() == 2);
}

TEST_CASE("a password command may print more than a pipe holds") {
  RedisServer server({.password = "pw"});
  const auto run_with = [&](const char* command) {
    return redlock({"-r", "redis://127.0.0.1:" + std::to_string(server.port()), "--connect-timeout",
                    "5s", "--password-command", command, "job", "true"})
        .run();
  };
  CHECK_EXIT(run_with("echo pw; head -c 200000 /dev/zero"), exit_with(0));
  CHECK(contains(run_with("echo pw; head -c 200000 /dev/zero; exit 3").err, "with status 3"));
  for (const char* const command : {"head -c 200000 /dev/zero", "cat /dev/zero", "yes pw"})
    CHECK_MESSAGE(contains(run_with(command).err, "printed more than 64 KiB"), command);
}

TEST_CASE("the lease survives a slow password command during a reconnect") {
  RedisServer server({.password = "old"});
  const TempDir dir;
  dir.write("fetch", "echo old");
  Run run = probe_job(server, {"--ttl", "9s", "--password-command", "sh " + dir.file("fetch")},
                      {"touch", dir.file("in"), "await", dir.file("go")})
                .start();
  run.run_until([&] { return exists(dir.file("in")); });
  SUBCASE("the command hangs and the previous password is still valid") {
    dir.write("fetch", "sleep 60");
  }
  SUBCASE("the command outlasts the connection timeout and the password has changed") {
    dir.write("fetch", "sleep 2; echo new");
    server.command({"CONFIG", "SET", "requirepass", "new"});
  }
  server.disconnect_clients();
  server.reset_counters();
  run.run_until([&] { return server.script_calls() > 0; });
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(only_records_left(server));
}

TEST_CASE("NOAUTH on an open connection triggers authentication with a new token") {
  RedisServer server;
  const TempDir dir;
  dir.write("token", "1");
  std::atomic<int> valid = 1;
  std::atomic<int> presented = 0;
  const Gateway gateway(server.port(), [&](const Gateway::Command& command, bool) {
    if (command.front() != "AUTH") {
      return presented == valid ? command
                                : Gateway::failing_command("NOAUTH Authentication required.");
    }
    presented = std::stoi(command.back());
    return presented == valid ? Gateway::Command{"PING"}
                              : Gateway::failing_command("WRONGPASS expired");
  });
  Run run = redlock({"-r", gateway.url(), "--ttl", "6s", "--password-command",
                     "cat " + dir.file("token"), "job", probe(), "await", dir.file("go")})
                .start();
  // The first token expires before a renewal, the second before the release.
  for (int token = 2; token <= 3; ++token) {
    run.run_until([&] { return presented == valid && server.pttl(kJobKey) > 4'500; });
    dir.write("token", std::to_string(token));
    valid = token;
  }
  touch(dir.file("go"));
  CHECK_EXIT(run.wait(), exit_with(0));
  CHECK(only_records_left(server));
}

TEST_CASE("Sentinels that require a password get it from the password command") {
  const SentinelGroup group({.replicas = 1, .password = "pw", .sentinel_password = "pw"});
  const auto with = [&](const char* command) {
    return redlock({"-r", group.url(), "--password-command", command});
  };
  CHECK_EXIT(with("echo pw").args({"job", "true"}).run(), exit_with(0));
  CHECK_EXIT(with("echo wrong").args({"job", "true"}).run(), exit_with(77));
  const ProcessResult check = with("echo pw").args({"--check"}).run();
  CHECK_EXIT(check, exit_with(0));
  CHECK(!contains(check.out, "NOAUTH"));
}

}  // namespace
}  // namespace redlock::test
